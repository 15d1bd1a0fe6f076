// SPDX-License-Identifier: Apache-2.0

package observe

var (
	objectLabels      = []string{"domain", "kind", "name", "node"}
	workerLabels      = []string{"class", "domain", "node"}
	replicationLabels = []string{"domain", "node", "kind"}
)

type definition struct {
	name, help string
	counter    bool
	labels     []string
}

var definitions = [metricCount]definition{
	MessagesTotal: {
		"nervix_messages_total", "Rows that entered or left an operator.", true,
		append(objectLabels[:4:4], "direction"),
	},
	BatchesTotal: {
		"nervix_batches_total", "Record batches that entered or left an operator.", true,
		append(objectLabels[:4:4], "direction"),
	},
	RelayBufferLen: {
		"nervix_relay_buffer_len", "Batches in a relay's buffer that some consumer has not started.",
		false, objectLabels,
	},
	BranchInstances: {"nervix_branch_instances", "Live branches.", false, objectLabels},
	BranchEvictionsTotal: {
		"nervix_branch_evictions_total", "Evicted branches, by reason (ttl, lru).", true,
		append(objectLabels[:4:4], "reason"),
	},
	RejectedTotal: {
		"nervix_rejected_total", "Rows that an operator rejected, by reason.", true,
		append(objectLabels[:4:4], "reason"),
	},
	ConnectorRestartsTotal: {
		"nervix_connector_restarts_total", "Restarts of a connector process.", true, []string{"kind", "node"},
	},
	ConnectorMemoryBytes: {
		"nervix_connector_memory_bytes", "Resident memory of a connector process, without what it shares with others.",
		false, []string{"domain", "kind", "node"},
	},
	ConnectorInfo: {
		"nervix_connector_info", "1 for each version of a connector that a node runs, or has installed and does not use.",
		false, []string{"kind", "node", "version"},
	},
	GuestRestartsTotal: {
		"nervix_guest_restarts_total", "Guest instances that were discarded after a failure.", true, objectLabels,
	},
	GuestErrorsTotal: {
		"nervix_guest_errors_total", "Runtime errors of a WASM processor.", true, objectLabels,
	},
	LinkBytesTotal: {
		"nervix_link_bytes_total",
		"Bytes exchanged with other nodes, by class (ctl, relay, bulk) and direction (in, out).",
		true, []string{"class", "direction"},
	},
	LinkFailuresTotal: {
		"nervix_link_failures_total",
		"Failures of links to other nodes, by reason (resolution, setup, refused, lost, quota, operation).",
		true, []string{"class", "reason"},
	},
	KeyMemoryBytes: {
		"nervix_key_memory_bytes", "Estimated memory of the branch keys of all domains on a node.", false,
		[]string{"node"},
	},
	KeyBudgetBytes: {
		"nervix_key_budget_bytes", "Memory budget for branch keys.", false, []string{"node"},
	},
	RowMemoryBytes: {
		"nervix_row_memory_bytes", "Memory held by the rows of running domains.", false, []string{"node"},
	},
	RaftAppliedIndex: {
		"nervix_raft_applied_index", "Index of the last Raft entry that this node has applied.", false, nil,
	},
	DomainsUnderreplicated: {
		"nervix_domains_underreplicated", "Domains with fewer complete replicas than required.", false, nil,
	},
	RaftRole: {
		"nervix_raft_role", "1 for the role of a node: leader, follower, learner or worker.", false, []string{"node", "role"},
	},
	RowBudgetBytes: {
		"nervix_row_budget_bytes", "Row memory beyond which a node applies backpressure.", false, []string{"node"},
	},
	GuestInstances: {
		"nervix_guest_instances", "Live guest instances of a node.", false, []string{"node"},
	},
	CheckpointSeconds: {
		"nervix_checkpoint_seconds",
		"Duration of the completed stages of checkpoints (snapshot, persistence).",
		false, append(objectLabels[:4:4], "stage"),
	},
	CheckpointFailuresTotal: {
		"nervix_checkpoint_failures_total",
		"Failed checkpoints, by stage (authority, snapshot, persistence, replication).",
		true, append(objectLabels[:4:4], "stage"),
	},
	ClusterNodes: {
		"nervix_cluster_nodes", "Nodes of the cluster as this one sees them, by state (up, unavailable, joining).",
		false, []string{"state"},
	},
	StateKeys: {"nervix_state_keys", "Entries in the keyed state of an operator.", false, objectLabels},
	StateBytes: {
		"nervix_state_bytes", "Bytes of keys and values in the keyed state of an operator, in memory or spilled.", false,
		objectLabels,
	},
	LateTotal:       {"nervix_late_total", "Rows that arrived too late for their window.", true, objectLabels},
	DuplicatesTotal: {"nervix_duplicates_total", "Rows that a deduplicator dropped.", true, objectLabels},
	WatermarkLagSeconds: {
		"nervix_watermark_lag_seconds", "Domain time minus the watermark of a window processor.", false, objectLabels,
	},
	SourceLag: {
		"nervix_source_lag_records", "Records that a source holds and that are not acknowledged yet.", false,
		objectLabels,
	},
	SourceGapsTotal: {
		"nervix_source_gaps_total", "Times that a source found input lost before it was read.", true, objectLabels,
	},
	SourceLostRecordsTotal: {
		"nervix_source_lost_records_total", "Records missing in the gaps of a source, where their number is known.", true,
		objectLabels,
	},
	EndpointRequestsTotal: {
		"nervix_endpoint_requests_total",
		"Requests to an endpoint, by the node that received them and the HTTP status of the response.", true,
		[]string{"domain", "name", "node", "status"},
	},
	StateVerifiedBytesTotal: {
		"nervix_state_verified_bytes_total", "Bytes of stored state that were read to verify their checksums.", true,
		[]string{"node"},
	},
	StateVerificationsTotal: {
		"nervix_state_verifications_total", "Passes that found all stored state of a node intact.", true,
		[]string{"node"},
	},
	StateRepairsTotal: {
		"nervix_state_repairs_total", "Times that a node discarded damaged state to copy it from other nodes.", true,
		[]string{"node"},
	},
	GuestStateBytes: {
		"nervix_guest_state_bytes", "Saved guest state in the store of a node, including evicted branches.", false,
		[]string{"node"},
	},
	GuestMemoryBytes: {
		"nervix_guest_memory_bytes", "Linear memory of all guest instances of a node.", false, []string{"node"},
	},
	BytesTotal: {
		"nervix_bytes_total", "Bytes of the Arrow columns that entered a relay.",
		true, objectLabels,
	},
	MessagesPerBatch: {
		"nervix_messages_per_batch",
		"Rows in each batch that entered a relay. The bounds are the powers of 4 up to 65,536.",
		false, objectLabels,
	},
	EdgeMessagesTotal: {
		"nervix_edge_messages_total",
		"Rows that an operator took from a relay or sent to one. The relay of a source or sink is -.",
		true, append(objectLabels[:4:4], "direction", "relay"),
	},
	DeliveryLatencySeconds: {
		"nervix_delivery_latency_seconds",
		"Domain time from the event time of rows, or else their arrival, until an emitter took them. " +
			"The first row of a batch stands for all. The bounds run from 1 ms to 30 s.",
		false, objectLabels,
	},
	RelayCapacity: {
		"nervix_relay_capacity",
		"Batches that a relay buffers before it applies backpressure.",
		false, objectLabels,
	},
	PendingChanges: {
		"nervix_pending_changes", "Changes of keyed rows that an emitter could not write, and keeps retrying.",
		false, objectLabels,
	},
	OperatorFailing: {
		"nervix_operator_failing",
		"1 while a source is blocked or unreachable, a sink fails, or the results of an operator keep failing.",
		false, objectLabels,
	},
	SkippedTotal: {
		"nervix_skipped_total", "Failed rows that ON MESSAGE ERROR WARN skipped.",
		true, objectLabels,
	},
	Unacknowledged: {
		"nervix_unacknowledged_records", "Payloads that an ingestor has read and that are in flight.",
		false, objectLabels,
	},
	RedeliveredTotal: {
		"nervix_redelivered_total", "Payloads that a source delivered again after they failed.",
		true, objectLabels,
	},
	QuiescedTotal: {
		"nervix_quiesced_total",
		"Payloads that arrived while an ingestor was paused, by outcome (buffered, dropped, refused).",
		true, append(objectLabels[:4:4], "outcome"),
	},
	ClientStreams: {
		"nervix_client_streams",
		"Producers of an ingestor FROM CLIENT, or consumers of an emitter TO CLIENT.",
		false, objectLabels,
	},
	ClientBatchesTotal: {
		"nervix_client_batches_total",
		"Batches of producers (done, refused, failed) and deliveries to consumers " +
			"(acked, nacked, rejected, timed_out, revoked), by outcome. " +
			"The cause is the error code of a producer's batch, or -.",
		true, append(objectLabels[:4:4], "outcome", "cause"),
	},
	Subscriptions: {
		"nervix_subscriptions", "Open subscriptions to the relays of a node.",
		false, []string{"node"},
	},
	SubscriptionLostTotal: {
		"nervix_subscription_lost_total", "Rows that subscriptions skipped.",
		true, []string{"node"},
	},
	MemoryCapacityBytes: {
		"nervix_memory_capacity_bytes", "Memory that all clients of a node may hold together.",
		false, []string{"node"},
	},
	MemoryHeldBytes: {
		"nervix_memory_held_bytes", "Memory that the clients of a domain hold. Those without one count under -.",
		false, []string{"domain", "node"},
	},
	MemoryPipelineBytes: {
		"nervix_memory_pipeline_bytes", "Memory of pipelines and definitions, which reduces the capacity for clients.",
		false, []string{"node"},
	},
	MemoryWaiting: {
		"nervix_memory_waiting", "Statements and requests that wait for memory.",
		false, []string{"node"},
	},
	MemoryRefusedTotal: {
		"nervix_memory_refused_total", "Statements and requests that failed because they got no memory.",
		true, []string{"node"},
	},
	MemoryCancelledTotal: {
		"nervix_memory_cancelled_total", "Statements that were cancelled because the heap was nearly full.",
		true, []string{"node"},
	},
	PostgresConnections: {
		"nervix_postgres_connections", "Clients that are logged in on the PostgreSQL port.",
		false, []string{"node"},
	},
	PostgresStatementsTotal: {
		"nervix_postgres_statements_total", "Statements that were started on the PostgreSQL port.",
		true, []string{"node"},
	},
	PostgresRowsSentTotal: {
		"nervix_postgres_rows_sent_total", "Rows of the results that have ended on the PostgreSQL port.",
		true, []string{"node"},
	},
	PostgresErrorsTotal: {
		"nervix_postgres_errors_total", "Errors sent on the PostgreSQL port, including failed logins.",
		true, []string{"node", "sqlstate"},
	},
	DomainRunning: {
		"nervix_domain_running", "1 if a domain is started, and 0 if it is stopped.",
		false, []string{"domain"},
	},
	Incomplete: {
		"nervix_incomplete", "Losses of an incomplete table, view or emitter. The origin had the first of them.",
		false, []string{"domain", "kind", "name", "origin"},
	},
	Epoch: {
		"nervix_epoch", "The epoch that queries of a view read.",
		false, objectLabels,
	},
	EpochAgeSeconds: {
		"nervix_epoch_age_seconds", "How long changes have waited for the next epoch of a view.",
		false, objectLabels,
	},
	ViewLagSeconds: {
		"nervix_view_lag_seconds", "How long a view has lagged behind its tables, or 0 if it is current.",
		false, objectLabels,
	},
	EpochLoading: {
		"nervix_epoch_loading", "1 while queries of a view wait for a snapshot or replay.",
		false, objectLabels,
	},
	EpochStalled: {
		"nervix_epoch_stalled", "1 if a view is held at its last epoch by a fault, or for over a minute.",
		false, objectLabels,
	},
	DomainFailed: {
		"nervix_domain_failed", "1 if a failure has stopped a domain on this node.",
		false, []string{"domain", "node"},
	},
	Workers: {
		"nervix_workers", "Workers by class: data (those of a domain) or login (password checks, with the domain -).",
		false, workerLabels,
	},
	WorkerTasksTotal: {
		"nervix_worker_tasks_total", "Tasks that workers have completed.",
		true, workerLabels,
	},
	LinkConnections: {
		"nervix_link_connections", "Open connections to other nodes.",
		false, []string{"class"},
	},
	LinkStreams: {
		"nervix_link_streams", "Open streams to and from other nodes.",
		false, []string{"class", "direction", "operation"},
	},
	LinkStreamsTotal: {
		"nervix_link_streams_total",
		"Closed streams to and from other nodes, by outcome (ok, deadline, canceled, reset, unsupported, lost).",
		true, []string{"class", "direction", "operation", "outcome"},
	},
	LinkStreamSecondsTotal: {
		"nervix_link_stream_seconds_total", "Time for which the closed streams were open.",
		true, []string{"class", "direction", "operation"},
	},
	RaftLastIndex: {
		"nervix_raft_last_index", "Index of the last Raft entry on this node's disk.",
		false, nil,
	},
	RaftSnapshotIndex: {
		"nervix_raft_snapshot_index",
		"Index of the last Raft entry in the latest snapshot, or -1.",
		false, nil,
	},
	RaftPurgedIndex: {
		"nervix_raft_purged_index",
		"Index of the last Raft entry that was removed from the log, or -1.",
		false, nil,
	},
	RaftRetainedBytes: {
		"nervix_raft_retained_bytes",
		"Size of the commands that were applied since the latest snapshot.",
		false, nil,
	},
	RaftTerm: {
		"nervix_raft_term", "The Raft term. It increases with each election.",
		false, nil,
	},
	RelayChannels: {
		"nervix_relay_channels", "Channels of a relay between shards, by direction (in, out) and state (idle, busy, broken).",
		false, []string{"domain", "kind", "name", "node", "direction", "state"},
	},
	RelayChannelUnacknowledged: {
		"nervix_relay_channel_unacknowledged_batches",
		"Batches that have crossed a relay's channels and wait for acknowledgements.",
		false, []string{"domain", "kind", "name", "node", "direction"},
	},
	ReplicationPending: {
		"nervix_replication_pending_writes",
		"Writes of state that wait for a replica, by kind (checkpoint, keyed, positions).",
		false, replicationLabels,
	},
	Ready: {
		"nervix_ready", "1 if a check of /readyz passes.",
		false, []string{"check"},
	},
	QuiesceBufferedRecords: {
		"nervix_quiesce_buffered_records", "Payloads that a paused ingestor has buffered and not read yet.",
		false, objectLabels,
	},
	QuiesceBufferedBytes: {
		"nervix_quiesce_buffered_bytes", "Size of the payloads that a paused ingestor has buffered.",
		false, objectLabels,
	},
	RelayChannelBatchesTotal: {
		"nervix_relay_channel_batches_total", "Batches that a relay has sent to other nodes. None is sent twice.",
		true, objectLabels,
	},
	RelayChannelAdmissionSeconds: {
		"nervix_relay_channel_admission_seconds",
		"Time from sending batches until another node granted the next send, by outcome (admitted, failed).",
		false, append(objectLabels[:4:4], "outcome"),
	},
	RelayChannelWaitSeconds: {
		"nervix_relay_channel_wait_seconds",
		"Time for which a relay has been waiting for another node to admit batches, or 0.",
		false, objectLabels,
	},
	RelayChannelOldestSeconds: {
		"nervix_relay_channel_unacknowledged_seconds",
		"Age of the oldest batch that a relay has sent to another node and that is unacknowledged, or 0.",
		false, objectLabels,
	},
	WorkersRunning: {
		"nervix_workers_running", "Workers that are not idle.",
		false, workerLabels,
	},
	WorkerTasksPending: {
		"nervix_worker_tasks_pending", "Tasks that are queued or running.",
		false, workerLabels,
	},
	WorkerTasksAdmittedTotal: {
		"nervix_worker_tasks_admitted_total", "Tasks that were queued.",
		true, workerLabels,
	},
	WorkerTasksRejectedTotal: {
		"nervix_worker_tasks_rejected_total",
		"Tasks that found the queue full or timed out in it. The class data applies backpressure instead.",
		true, workerLabels,
	},
	WorkerQueueSecondsTotal: {
		"nervix_worker_queue_seconds_total",
		"Time that tasks have spent queued. For the class data, it is estimated from one task in 64.",
		true, workerLabels,
	},
	WorkerBusySecondsTotal: {
		"nervix_worker_busy_seconds_total", "Time for which workers were not idle.",
		true, workerLabels,
	},
	RaftUnappliedEntries: {
		"nervix_raft_unapplied_entries", "Raft entries on this node's disk that it has not applied.",
		false, nil,
	},
	RaftSnapshots: {
		"nervix_raft_snapshots",
		"Raft snapshots on disk, by state: current, pinned (older, and being sent), incomplete, unreferenced.",
		false, []string{"state"},
	},
	RaftSnapshotReaders: {
		"nervix_raft_snapshot_readers", "Transfers of Raft snapshots to other nodes.",
		false, nil,
	},
	ReplicationLagSeconds: {
		"nervix_replication_lag_seconds", "Age of the oldest write of state that waits for a replica, or 0.",
		false, replicationLabels,
	},
	ReplicationSeconds: {
		"nervix_replication_seconds", "Time from the owner's fsync of a write until the replicas confirmed it.",
		false, replicationLabels,
	},
	BackupAgeSeconds: {
		"nervix_backup_age_seconds", "Time since the newest stored backup of a domain began. Absent until there is one.",
		false, []string{"domain"},
	},
	StagingBytes: {
		"nervix_staging_bytes", "Size of the archives that a node has staged, by operation (backup, restore).",
		false, []string{"operation"},
	},
	StagingArchives: {
		"nervix_staging_archives", "Staged archives, including backups that can still be downloaded.",
		false, []string{"operation"},
	},
	StagingLimitBytes: {
		"nervix_staging_limit_bytes", "Size that the staged archives can reach with the present free disk space.",
		false, nil,
	},
	StagingDiskFreeBytes: {
		"nervix_staging_disk_free_bytes", "Free space on the disk that holds staged archives.",
		false, nil,
	},
	StagingReclaimedBytesTotal: {
		"nervix_staging_reclaimed_bytes_total", "Size of the staged archives that were removed.",
		true, nil,
	},
	RestorePointBytes: {
		"nervix_restore_point_bytes", "Disk space that the restore points of this node take beyond its live state.",
		false, nil,
	},
	StagingSweepsTotal: {
		"nervix_staging_sweeps_total", "Scans for expired and abandoned archives.",
		true, nil,
	},
	RestoredKeysTotal: {
		"nervix_restored_keys_total",
		"Positions, checkpoints and entries of keyed state that restores have written.",
		true, nil,
	},
}
