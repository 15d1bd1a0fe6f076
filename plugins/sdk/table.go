// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"errors"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// WithCapture is like [Connector.WithReader] for a source that follows the tables of a database. One Reader
// feeds all SQL tables that have the same client and options, and writes to [Output.Table]. If c has
// Describe, the connector also supports LIKE SOURCE and CREATE MIRROR.
//
// It adds the traits, and the options "table", "snapshot" and "tables", to a copy of the descriptor.
// Reading again from a cursor may give other rows, but must end with the same row for each key.
func (c Connector) WithCapture(newReader func() Reader) Connector {
	c = c.WithReader(ReplayVaries, newReader)
	d := &c.Descriptor
	d.Source.Sequence = offsetColumn
	d.Source.Options = append(slices.Clip(d.Source.Options),
		descriptor.Option{Name: descriptor.TableOption, Type: descriptor.TypeString, Help: "the table to follow"},
		descriptor.Option{Name: descriptor.SnapshotOption, Type: descriptor.TypeBool, Help: "also read the existing rows"},
		descriptor.Option{Name: descriptor.TablesOption, Type: descriptor.TypeString, Help: "set by the SQL compiler"})

	d.Traits.Captures, d.Traits.Describes = true, c.Describe != nil
	d.Rules = copyOrNew(d.Rules)
	d.Rules.Source = append(slices.Clip(d.Rules.Source), descriptor.Rule{
		Require: []descriptor.Condition{{Key: descriptor.TablesOption}},
		Message: "this source feeds only SQL tables that have a key and no DECODE",
		Hint:    "write CREATE TABLE name (LIKE SOURCE) FROM PLUGIN client SNAPSHOT TABLE 'name', or CREATE MIRROR",
	})
	c.Source = func() Source {
		return &readerSource{reader: newReader(), capture: new(captureReports), describe: c.Describe}
	}
	return c
}

// Tables returns the tables that the source follows. They do not change while it is open. It is empty
// without [Connector.WithCapture].
func (o *Output) Tables() []*Table { return slices.Clone(o.tables.all) }

// Table returns a table by its descriptor.SourceTable.Source. If the source does not follow it, the result
// discards all that is written to it.
func (o *Output) Table(name string) *Table {
	if len(o.tables.all) == 0 {
		o.fail(errors.New("Output.Table needs a connector from WithCapture"))
	}
	if t := o.tables.byName[name]; t != nil {
		return t
	}
	return &Table{out: o, name: name}
}

// Table is the part of an [Output] for one table of a database. A row is a JSON object whose members are
// named like the columns. A missing member is null, a timestamp is RFC 3339 text, and a BLOB is base64.
// A text column takes any other value as its JSON.
//
// The SDK stores with each checkpoint how far the snapshot of each table is. It is needed, running or
// complete. A table needs one when it is new, has got a column or was reset. Queries of the table wait
// until it is complete. So each Read starts like this:
//
//	for _, t := range out.Tables() {
//		if t.NeedsSnapshot() {
//			t.BeginSnapshot()
//			for _, row := range allRows(t.Name()) {
//				t.Upsert(row)
//			}
//			t.EndSnapshot()
//		}
//	}
//
// It then writes the changes that follow its cursor, which must not be later than the snapshots.
type Table struct {
	out  *Output
	name string
	// followers has the SQL tables that follow this one. Most have only one.
	followers []*follower
	unread    string
	// missing means that Describe has omitted the table; see missingTables.
	missing bool
}

// Name returns the name that the user or Describe has given the table.
func (t *Table) Name() string { return t.name }

// Columns returns the columns that are read. Two SQL tables may each have one of the same name.
func (t *Table) Columns() (columns []descriptor.CapturedColumn) {
	for _, f := range t.followers {
		columns = append(columns, f.Columns...)
	}
	return columns
}

// Insert adds a row. It is the same as Upsert.
func (t *Table) Insert(row []byte) { t.Upsert(row) }

// Upsert replaces the row with the same primary key, or adds one. A row that is no JSON object, or is above
// Environment.MaxPayload, is subject to the table's ON MESSAGE ERROR.
func (t *Table) Upsert(row []byte) { t.write(descriptor.OpUpsert, row) }

// Delete removes a row. key is a JSON object with at least the columns of the primary key.
func (t *Table) Delete(key []byte) { t.write(descriptor.OpDelete, key) }

func (t *Table) write(op int, row []byte) {
	if len(t.followers) == 0 {
		return
	}
	o := t.out
	members, err := o.tables.parser.parse(row)
	for _, f := range t.followers {
		if err != nil {
			o.addInvalidChange(f, err.Error())
			continue
		}
		op := op
		if op == descriptor.OpUpsert && f.snapshot == snapshotRunning {
			op = descriptor.OpRead
			o.countSnapshotRow(f)
		}
		o.scratch = f.appendChange(o.scratch[:0], op, members)
		if limit := o.request.Environment.MaxPayload; len(o.scratch) > limit {
			o.addInvalidChange(f, fmt.Sprintf("the row has %d bytes, the limit is %d", len(o.scratch), limit))
		} else {
			o.addNumbered(rowEntry, o.scratch)
		}
	}
}

// NeedsSnapshot reports whether the table waits for EndSnapshot.
func (t *Table) NeedsSnapshot() bool {
	return slices.ContainsFunc(t.followers, func(f *follower) bool { return f.snapshot != snapshotComplete })
}

// InSnapshot reports whether a snapshot has begun and not ended, as of the cursor that Read has got. A
// reader whose cursor has its place in the table may continue there. Any other calls BeginSnapshot again.
func (t *Table) InSnapshot() bool {
	return len(t.followers) > 0 &&
		!slices.ContainsFunc(t.followers, func(f *follower) bool { return f.snapshot != snapshotRunning })
}

// RequestSnapshot makes the table need a new snapshot. Call it if changes may have been missed, as when the
// database no longer knows the cursor.
func (t *Table) RequestSnapshot() {
	for _, f := range t.followers {
		t.out.setSnapshot(f, snapshotNeeded)
	}
}

// BeginSnapshot announces all current rows of the table. Changes of any table may come between them.
func (t *Table) BeginSnapshot() {
	for _, f := range t.followers {
		t.out.abandonSnapshot(f)
		t.out.setSnapshot(f, snapshotRunning)
		t.out.addControl(f.number, descriptor.OpBeginSnapshot)
	}
}

// EndSnapshot deletes the rows that were not written since BeginSnapshot.
func (t *Table) EndSnapshot() {
	for _, f := range t.followers {
		if f.snapshot != snapshotRunning {
			t.out.fail(fmt.Errorf("a snapshot of %s ended that had not begun", t.name))
		}
		t.out.addControl(f.number, descriptor.OpEndSnapshot)
		t.out.setSnapshot(f, snapshotComplete)
	}
}

// ReportUnread shows users why the changes of the table cannot be read, until a call with an empty reason. The
// table is marked as incomplete until it has had another snapshot.
func (t *Table) ReportUnread(reason string) {
	if reason == t.unread {
		return
	}
	t.unread = reason
	for _, f := range t.followers {
		t.out.report(unreadEntry, tableReport{Number: f.number, Unread: reason})
	}
}

// SetLogPosition reports that all changes before a place in the database's log are written. A connector with
// the trait Checksums needs it, so that VERIFY MIRROR can wait for descriptor.ChecksumPage.LogPosition. A
// few calls in a second are enough.
func (o *Output) SetLogPosition(position uint64) {
	if position != o.tables.logPosition && len(o.tables.all) > 0 {
		o.tables.logPosition = position
		o.report(logPositionEntry, tableReport{LogPosition: position})
	}
}

// SetCatalogHash sets descriptor.CaptureStatus.CatalogHash. A mirror calls Describe whenever it changes.
// Without one, it does so every five seconds.
func (o *Output) SetCatalogHash(hash string) {
	if hash != o.tables.catalogHash && len(o.tables.all) > 0 {
		o.tables.catalogHash = hash
		o.report(catalogEntry, tableReport{CatalogHash: hash})
	}
}
