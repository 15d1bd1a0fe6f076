// SPDX-License-Identifier: Apache-2.0

// Package observe turns what the node knows about itself into Prometheus metrics and slog lines. Metrics are read when they are
// scraped, from the counters that the data plane keeps anyway, so the record path pays nothing for them. Labels never hold a branch
// key.
package observe

// Metric is one metric of the table below.
type Metric int

// The metrics.
const (
	MessagesTotal Metric = iota
	BatchesTotal
	RelayBufferLen
	BranchInstances
	BranchEvictionsTotal
	RejectedTotal
	SourceLag
	SourceGapsTotal
	SourceLostRecordsTotal
	StateKeys
	StateBytes
	LateTotal
	DuplicatesTotal
	WatermarkLagSeconds
	ConnectorRestartsTotal
	ConnectorMemoryBytes
	ConnectorInfo
	GuestRestartsTotal
	GuestErrorsTotal
	GuestInstances
	LinkBytesTotal
	LinkFailuresTotal
	GuestMemoryBytes
	KeyMemoryBytes
	KeyBudgetBytes
	RowMemoryBytes
	RowBudgetBytes
	RaftAppliedIndex
	RaftRole
	DomainsUnderreplicated
	CheckpointSeconds
	CheckpointFailuresTotal
	GuestStateBytes
	StateVerifiedBytesTotal
	StateVerificationsTotal
	StateRepairsTotal
	ClusterNodes
	EndpointRequestsTotal
	BytesTotal
	MessagesPerBatch
	EdgeMessagesTotal
	DeliveryLatencySeconds
	RelayCapacity
	RelayChannels
	RelayChannelUnacknowledged
	PendingChanges
	OperatorFailing
	SkippedTotal
	Unacknowledged
	RedeliveredTotal
	QuiescedTotal
	ClientStreams
	ClientBatchesTotal
	Subscriptions
	SubscriptionLostTotal
	MemoryCapacityBytes
	MemoryHeldBytes
	MemoryPipelineBytes
	MemoryWaiting
	MemoryRefusedTotal
	MemoryCancelledTotal
	PostgresConnections
	PostgresStatementsTotal
	PostgresRowsSentTotal
	PostgresErrorsTotal
	DomainRunning
	DomainFailed
	Incomplete
	Epoch
	EpochAgeSeconds
	EpochLoading
	EpochStalled
	ViewLagSeconds
	Workers
	WorkerTasksTotal
	LinkConnections
	LinkStreams
	LinkStreamsTotal
	LinkStreamSecondsTotal
	RaftLastIndex
	RaftSnapshotIndex
	RaftPurgedIndex
	RaftRetainedBytes
	RaftTerm
	ReplicationPending
	Ready
	QuiesceBufferedRecords
	QuiesceBufferedBytes
	RelayChannelBatchesTotal
	RelayChannelAdmissionSeconds
	RelayChannelWaitSeconds
	RelayChannelOldestSeconds
	WorkersRunning
	WorkerTasksPending
	WorkerTasksAdmittedTotal
	WorkerTasksRejectedTotal
	WorkerQueueSecondsTotal
	WorkerBusySecondsTotal
	RaftUnappliedEntries
	RaftSnapshots
	RaftSnapshotReaders
	ReplicationLagSeconds
	ReplicationSeconds
	StagingBytes
	StagingArchives
	StagingLimitBytes
	StagingDiskFreeBytes
	StagingReclaimedBytesTotal
	StagingSweepsTotal
	RestoredKeysTotal
	BackupAgeSeconds
	RestorePointBytes
	metricCount
)
