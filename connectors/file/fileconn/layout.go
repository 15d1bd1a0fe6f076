// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"io"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// seek positions l after r.last. A position does not store the file's CSV header or Avro schema, so
// the first seek into a file reads that layout from its start.
func (r *reader) seek(l *lines, f *input) error {
	if r.last.end == 0 {
		r.layout = nil
	}
	if l.split.SetLayout(r.layout); r.last.end == 0 || !l.split.NeedsLayout() {
		return l.seek(f, r.last)
	}
	if err := l.seek(f, position{}); err != nil {
		return err
	}
	first, err := l.next()
	if err = unlessShort(err); err != nil {
		return err
	}
	// The position precedes the first row if SKIP ROWS or HEADER were added after it was stored.
	inPreamble := first.place.start > r.last.end || first.place.end == 0
	r.layout = l.split.Layout()
	if err := l.seek(f, r.last); err != nil || !inPreamble {
		return err
	}
	r.layout = nil
	l.split.SetLayout(nil)
	return l.seek(f, position{})
}

// useLayout selects the layout of the file for the rows that are added next.
func (r *reader) useLayout(from *lines, b *sdk.Batch) {
	r.layout = from.split.Layout()
	layout := r.layouts.Of(r.path, r.layout)
	if layout != nil || b.HasLayout() {
		b.UseLayout(layout)
	}
}

// hostChecksEnd reports whether the host can tell a half-written last record from a whole one.
func hostChecksEnd(kind framing.Kind) bool { return kind.IsJSON() || kind == framing.Lines }

// fillFinite is fill for formats in which half a record looks like a whole one. The last record needs
// no newline, unless the file is still being written.
func (r *reader) fillFinite(from *lines, f *input, b *sdk.Batch) error {
	from.tail = true
	err := r.fillAll(from, b)
	if from.tail = false; err != io.EOF || from.from == from.to && !from.split.Skipping() {
		return err
	}
	if beingWritten(f.raw) || !endsAt(f, from.readTo()) {
		b.UnreadHarmless(r.name, "the last record is unfinished, and the file is being written; "+
			"the position stays before it, and the next START reads it again")
		return io.EOF
	}
	if f.damage() != nil { // the caller reports it
		return io.EOF
	}
	return r.fillAll(from, b)
}
