// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"encoding/json"
	"strconv"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// tablesPerBatch is the number of tables for which batches of the usual size suffice.
const tablesPerBatch = 16

// tableReport is the JSON of an entry that tells the host about a capture. Its kind says which fields are set.
type tableReport struct {
	// Number is that of a follower. State and Rows are the progress of its snapshot.
	Number int
	State  string
	Rows   uint64
	Unread string

	CatalogHash string
	LogPosition uint64
}

func (o *Output) reportProgress(f *follower) {
	o.report(progressEntry, tableReport{Number: f.number, State: shownStates[f.snapshot], Rows: f.snapshotRows})
}

func (o *Output) report(kind entryKind, r tableReport) {
	text, _ := json.Marshal(r) // none of its types can fail
	o.add(kind, text)
}

// captureReports passes the reports of an Output to the host, in the order of its rows.
type captureReports struct {
	// status has a snapshot for each follower. due means that the host has an older one.
	status descriptor.CaptureStatus
	due    bool
	// marks has the log positions whose rows are not acknowledged yet, oldest first.
	marks []logMark
}

// logMark is a place in the log of a database, and the number of the first entry after it.
type logMark struct{ position, rows uint64 }

func (c *captureReports) open(tables []descriptor.CapturedTable) {
	c.status.RetainedBytes = -1
	for _, t := range tables {
		c.status.Snapshots = append(c.status.Snapshots, descriptor.SnapshotProgress{Table: t.Source})
	}
}

// apply takes a report that follows some numbered entries.
func (c *captureReports) apply(b *Batch, kind entryKind, data []byte, rows uint64) {
	var r tableReport
	_ = json.Unmarshal(data, &r) // Output.report wrote it
	switch kind {
	case progressEntry:
		progress := &c.status.Snapshots[r.Number-1]
		progress.State, progress.Rows, c.due = r.State, r.Rows, true
		b.Loading(r.Number, r.State != descriptor.SnapshotComplete)
	case unreadEntry:
		name := descriptor.SuspendedTable(c.status.Snapshots[r.Number-1].Table)
		b.Unread(name, r.Unread)
		if r.Unread != "" {
			b.Gap(name+": "+r.Unread+errorTable(r.Number, len(c.status.Snapshots)), 0)
		}
	case catalogEntry:
		c.status.CatalogHash, c.due = r.CatalogHash, true
	default:
		c.marks = append(c.marks, logMark{r.LogPosition, rows})
	}
}

// errorTable returns the end of a reason that concerns one of some tables.
func errorTable(number, tables int) string {
	if tables == 1 {
		return ""
	}
	return descriptor.ErrorTable + strconv.Itoa(number)
}

// finish follows the last entry of a batch. acknowledged is the number of durable entries.
func (c *captureReports) finish(b *Batch, acknowledged uint64) {
	b.Scale(1 + len(c.status.Snapshots)/tablesPerBatch)
	for len(c.marks) > 0 && c.marks[0].rows <= acknowledged {
		c.status.LogPosition, c.marks, c.due = c.marks[0].position, c.marks[1:], true
	}
	if c.due {
		c.due = false
		b.Capture(c.status)
	}
}
