// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Output receives what a [Reader] reads. A row is a payload in the format of the table's DECODE clause.
// A Reader of [Connector.WithCapture] writes its rows to a [Table] instead.
//
// The methods copy their arguments, and block under backpressure. After a failure they do nothing, and
// Checkpoint returns the error. Only one goroutine may use an Output at a time, and only during Read.
//
// A source of changes that has lost its place in the log reads the table again:
//
//	out.BeginSnapshot()
//	for _, row := range rows {
//		out.Upsert(row)
//	}
//	out.EndSnapshot() // deletes all other keys
//	return out.Checkpoint(logPosition)
type Output struct {
	ctx     context.Context
	writer  chunkWriter
	request *SourceRequest
	err     error
	// rows counts the numbered entries, and checkpointRows is its value at the last checkpoint.
	rows, checkpointRows uint64
	cursor               []byte
	// inSnapshot is true between the bounds of a snapshot, and checkpointInSnapshot if it was at the last
	// checkpoint.
	inSnapshot, checkpointInSnapshot bool
	scratch                          []byte
	tables                           tableSet
}

// Insert adds a row. It is the same as Upsert, for a source whose rows never change.
func (o *Output) Insert(row []byte) { o.Upsert(row) }

// Upsert replaces the row with the same primary key, or adds one. A table without a key keeps both.
// A row above Environment.MaxPayload is subject to the table's ON MESSAGE ERROR.
func (o *Output) Upsert(row []byte) {
	switch limit := o.request.Environment.MaxPayload; {
	case len(o.tables.all) > 0:
		o.fail(errNoTable)
	case len(row) > limit:
		o.addInvalid(fmt.Sprintf("the row has %d bytes, the limit is %d", len(row), limit))
	case string(row) == descriptor.BeginSnapshot || string(row) == descriptor.EndSnapshot:
		o.addInvalid("the row is a reserved payload")
	default:
		o.addNumbered(rowEntry, row)
	}
}

// Delete removes a row. key is a JSON object with at least the columns of the primary key, such as {"id":7},
// whatever the format of the rows. In a table without a key, the delete is subject to ON MESSAGE ERROR.
func (o *Output) Delete(key []byte) {
	members, isObject := bytes.CutPrefix(bytes.TrimSpace(key), []byte("{"))
	switch {
	case !o.checkTable():
	case !isObject:
		o.fail(errors.New("the key of a delete is not a JSON object"))
	case !o.request.Changes:
		o.addInvalid("a delete needs a table with a PRIMARY KEY")
	default:
		o.scratch = append(append(o.scratch[:0], descriptor.DeletePrefix...), members...)
		o.Upsert(o.scratch)
	}
}

// BeginSnapshot announces all current rows of the source. Queries wait until EndSnapshot. A snapshot may
// contain checkpoints, and Read continues it from their cursors without calling BeginSnapshot. Calling it
// again starts the snapshot over.
func (o *Output) BeginSnapshot() {
	// A crash could otherwise repeat the end of the last snapshot after this beginning, and empty the table.
	if o.checkpointInSnapshot && !o.inSnapshot {
		o.fail(errors.New("a snapshot began before the checkpoint that must follow the last one"))
	}
	if o.checkTable() {
		o.inSnapshot = true
		o.addNumbered(beginEntry, nil)
	}
}

// EndSnapshot deletes the rows of a table with a key that were not written since BeginSnapshot. A table
// without a key keeps its rows.
func (o *Output) EndSnapshot() {
	if !o.inSnapshot {
		o.fail(errors.New("a snapshot ended that had not begun"))
	}
	if o.checkTable() {
		o.inSnapshot = false
		o.addNumbered(endEntry, nil)
	}
}

// Checkpoint records that cursor is the place after the rows so far, and passes those rows on. The host
// stores it once they are durable. It is cheap enough to call after each row.
//
// It returns an error if the source is being closed, if cursor exceeds [MaxCursorBytes], or if an earlier
// call has failed. Read should return that error. Each table beyond 125 takes 8 bytes off that limit.
func (o *Output) Checkpoint(cursor []byte) error {
	if limit := cursorLimit(len(o.tables.followers)); len(cursor) > limit {
		o.fail(fmt.Errorf("a cursor has %d bytes, the limit is %d", len(cursor), limit))
	}
	if o.rows > o.checkpointRows || o.tables.changed || !bytes.Equal(cursor, o.cursor) {
		if o.tables.changed {
			o.checkpointTables()
		}
		o.cursor = append(o.cursor[:0], cursor...)
		o.checkpointRows, o.checkpointInSnapshot = o.rows, o.inSnapshot
		o.add(checkpointEntry, cursor)
		o.flush()
	} else {
		o.writer.queue.heartbeats.Add(1)
	}
	if o.err != nil {
		return o.err
	}
	return o.ctx.Err()
}

var errNoTable = errors.New("a Reader of WithCapture must write to Output.Table")

// checkTable fails the source and returns false if its table has a key, but would keep deleted rows.
func (o *Output) checkTable() bool {
	if len(o.tables.all) > 0 {
		o.fail(errNoTable)
		return false
	}
	if o.request.Ordered && !o.request.Changes {
		o.fail(errors.New("a table with DECODE DEBEZIUM, or a column __deleted or __op, takes no deletes and snapshots"))
		return false
	}
	return true
}

func (o *Output) fail(err error) { o.err = cmp.Or(o.err, err) }

func (o *Output) addInvalid(reason string) { o.addNumbered(invalidEntry, []byte(reason)) }

func (o *Output) addNumbered(kind entryKind, data []byte) {
	o.rows++
	o.add(kind, data)
}

// add appends an entry, unless the source has failed.
func (o *Output) add(kind entryKind, data []byte) {
	if o.err == nil && !o.writer.fits(kind, len(data)) {
		o.err = o.writer.extend(o.ctx, len(data))
	}
	if o.err == nil {
		o.writer.add(kind, data)
	}
}

// flush passes on the entries so far, unless the source has failed.
func (o *Output) flush() {
	if o.err == nil {
		o.writer.publish()
	}
}

// readAll calls r.Read until it fails or o.ctx ends, and returns the reason.
func (o *Output) readAll(r Reader) error {
	var idle idleBackoff
	caughtUp := false
	for o.ctx.Err() == nil && idle.wait(o.ctx) {
		before, cursor := o.rows, bytes.Clone(o.cursor)
		err := r.Read(o.ctx, cursor, o)
		if o.rows > o.checkpointRows && (err == nil || errors.Is(err, io.EOF)) {
			o.fail(errors.New("the reader returned without a checkpoint after its last row"))
		}
		if o.err != nil || err != nil {
			return cmp.Or(o.err, err)
		}
		o.lookUpTables()
		if o.writer.entries > int(o.writer.chunk.published.Load()) { // reports need no checkpoint
			o.flush()
		}
		if o.rows > before {
			idle, caughtUp = idleBackoff{}, false
			continue
		}
		idle.emptyReads++
		o.writer.queue.heartbeats.Add(1)
		if !caughtUp {
			caughtUp = true
			o.add(caughtUpEntry, nil)
			o.flush()
		}
	}
	return o.ctx.Err()
}
