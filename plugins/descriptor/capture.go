// SPDX-License-Identifier: Apache-2.0

package descriptor

// CaptureStatus describes a source that reads the log of a database.
type CaptureStatus struct {
	// RetainedBytes is the size of the log that the server keeps for the source, or -1 if it is unknown.
	RetainedBytes int64
	Snapshots     []SnapshotProgress
	// CatalogHash is a short text that changes whenever the Catalog of the source does. Mirrors are then
	// refreshed. It is empty while it is unknown.
	CatalogHash string `json:",omitempty"`
	// LogPosition is a place in the server's log before which all changes are acknowledged, or 0.
	LogPosition uint64 `json:",omitempty"`
}

// SnapshotProgress reports how many of the existing rows of a table have been read.
type SnapshotProgress struct {
	Table string
	State string
	// Rows counts the acknowledged rows. EstimatedRows is the size of the table, or 0 if it is unknown.
	Rows, EstimatedRows uint64
	// Detail is the reason for SnapshotWaiting.
	Detail string
}

// The values of SnapshotProgress.State.
const (
	SnapshotWaiting  = "waiting"
	SnapshotRunning  = "running"
	SnapshotComplete = "complete"
)

// MaxSnapshots is the number of tables that a CaptureStatus can list.
const MaxSnapshots = 1000

// DeletePrefix starts the payload of a delete, which is a JSON object with the fields of a key. A source may
// send it only if sdk.SourceRequest.Changes is set.
const DeletePrefix = `{"__deleted":true,`

// The payloads that enclose a snapshot. At its end, a table deletes the rows that were not written since its
// beginning. A source may send them only if sdk.SourceRequest.Changes is set.
const (
	BeginSnapshot = "\xff\x00nervix begin snapshot"
	EndSnapshot   = "\xff\x00nervix end snapshot"
)
