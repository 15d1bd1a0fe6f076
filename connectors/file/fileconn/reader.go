// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/hivepath"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// reader turns the records of one file into deliveries. It holds no buffer, because the files of a
// glob share one.
type reader struct {
	name string // below the root
	path string // metadata.path
	// finite reports that reading stops at the end of the file, whose last record may be half written.
	finite bool
	// last is the position of the last delivery.
	last position
	// counted is the offset before which everything blank has been counted.
	counted int64
	encoded [positionBytes]byte
	// layout is the file's CSV header or Avro schema, once it has been read.
	layout []byte
	// layouts adds the key=value directories of path to layout.
	layouts hivepath.Layouts
	// caughtUp reports that the host knows that no row follows the last one.
	caughtUp bool
}

// fill adds the available records to b. It returns io.EOF at the end of the file.
func (r *reader) fill(from *lines, b *sdk.Batch) error {
	if f, ok := from.f.(*input); ok && r.finite && !from.tail && !hostChecksEnd(from.split.Kind) {
		return r.fillFinite(from, f, b)
	}
	return r.fillAll(from, b)
}

func (r *reader) fillAll(from *lines, b *sdk.Batch) error {
	for !b.Full() {
		if r.block(from, b); b.Full() {
			break
		}
		l, err := from.next()
		if err != nil {
			return err
		}
		r.add(from, l, b)
	}
	return nil
}

// block delivers the ordinary lines in the buffer in bulk and leaves all others to from.next.
func (r *reader) block(from *lines, b *sdk.Batch) {
	var added sdk.Lines
	r.useLayout(from, b)
	switch text := from.ahead(); {
	case len(text) == 0:
	case from.split.Kind.IsJSON():
		added = b.AppendLinesWhile(text, from.split.Limit, positionBytes, framing.LooksWhole)
	case from.split.Kind.IsCSV():
		added = b.AppendLinesWhile(text, from.split.Limit, positionBytes, from.split.Ordinary())
	default:
		added = b.AppendLines(text, from.split.Limit, positionBytes)
	}
	if len(added.Ends) == 0 {
		return
	}
	added.SetText(metaPath, r.path)
	numbers, offsets := added.Int64s(metaLine), added.Int64s(metaOffset)
	at, start := &r.last, from.at
	at.checked, at.line, r.caughtUp = true, from.split.Line(), false
	at.end = start
	for i, check := range from.advanceLines(added.Ends) {
		at.start, at.end, at.line, at.check = at.end, start+int64(added.Ends[i]), at.line+1, check
		at.put((*[positionBytes]byte)(added.Positions[i*positionBytes:]))
		numbers[i], offsets[i] = at.line, at.start
	}
	from.resume(at.line)
}

// add delivers, skips or withholds the record that from returned last.
func (r *reader) add(from *lines, l line, b *sdk.Batch) {
	unfinished := l.unended && r.finite
	r.useLayout(from, b)
	switch {
	case l.blank():
		if l.place.start >= r.counted {
			b.Skip(1)
			r.counted = l.place.end
		}
		return
	case l.tooLong, l.truncated:
		why := fmt.Sprintf("the record in line %d at offset %d is longer than max_line_bytes (%d)",
			l.first, l.place.start, from.split.Limit)
		if l.truncated {
			why = fmt.Sprintf("record %d at offset %d is shorter than its length prefix", l.first, l.place.start)
		}
		if unfinished {
			b.Unread(r.name, why+" and is unfinished; the position stays before it")
			b.Incomplete()
			return
		}
		b.AppendInvalid(l.text, r.pass(from, l.place.start), why)
	case l.continued:
		why := fmt.Sprintf("line %d had no newline when it was delivered, and more text has been appended to it "+
			"at offset %d; read a growing file with FOLLOW", l.first, l.place.start)
		b.AppendInvalid(l.text, r.pass(from, l.place.start), why)
	case unfinished && hostChecksEnd(from.split.Kind):
		b.AppendUnfinished(l.text, r.pass(from, l.place.start))
	default:
		b.Append(l.text, r.pass(from, l.place.start))
	}
	r.metadata(b, l.first)
}

// pass advances past the record that from returned last and returns its encoded position.
func (r *reader) pass(from *lines, start int64) []byte {
	r.last.start, r.last.end, r.last.line = start, from.at, from.split.Line()
	r.last.check, r.last.checked = from.check, true
	return r.last.put(&r.encoded)
}

func (r *reader) metadata(b *sdk.Batch, line int64) {
	r.caughtUp = false
	b.SetText(metaPath, r.path)
	b.SetInt64(metaLine, line)
	b.SetInt64(metaOffset, r.last.start)
}

// repeat redelivers the record at a position. The position decides where the record ends, because
// a last line may have grown since.
func (r *reader) repeat(f io.ReaderAt, at position, from *lines, b *sdk.Batch) error {
	var l line
	err := from.seek(io.NewSectionReader(f, 0, at.end+1), position{place: place{end: at.start, line: at.line - 1}})
	if err == nil {
		from.split.SetLayout(r.layout) // it tells the splitter that no header follows
		from.split.Replay(at.end - at.start)
		l, err = from.next()
		// Only the record's last line number is stored, so count back from that.
		l.first, l.place.line = at.line-(l.place.line-l.first), at.line
		from.resume(at.line)
	}
	if err == io.EOF || err == nil && (l.place != at.place || from.check != at.check) {
		err = errRewritten
	}
	if err != nil {
		return fmt.Errorf("%s: line %d at offset %d is gone: %w", r.path, at.line, at.start, err)
	}
	again := reader{path: r.path, last: at}
	again.add(from, l, b)
	return nil
}

// whole delivers a file as one payload, unless it was delivered already. It reads only enough of an
// oversized file to detect that.
func (r *reader) whole(f *input, limit int, b *sdk.Batch) error {
	text, err := io.ReadAll(io.NewSectionReader(f, 0, int64(limit+len(bom)+1)))
	at := position{place{0, int64(len(text)), 1}, ^crc32.Checksum(text, castagnoli), true, r.last.partition}
	if err != nil || f.damage() != nil || len(text) == 0 || at == r.last {
		return err
	}
	if layout := r.layouts.Of(r.path, nil); layout != nil || b.HasLayout() {
		b.UseLayout(layout)
	}
	binary := f.framing.Binary()
	if !binary {
		text = bytes.TrimPrefix(text, bom)
	}
	switch {
	case len(text) > limit:
		b.AppendError(at.put(&r.encoded), fmt.Sprintf(
			"the file is longer than max_line_bytes (%d), which limits WHOLE; raise it, or write one record per line",
			limit))
	case !binary && len(bytes.TrimSpace(text)) == 0:
		b.Skip(1)
		return nil
	default:
		b.Append(text, at.put(&r.encoded))
	}
	r.last = at
	r.metadata(b, 1)
	return nil
}

// repeatWhole is repeat for a file that is one payload.
func (r *reader) repeatWhole(f *input, at position, limit int, b *sdk.Batch) error {
	again := reader{path: r.path, last: position{partition: at.partition}}
	err := again.whole(f, limit, b)
	if err == nil && again.last != at {
		err = errRewritten
	}
	if err != nil {
		return fmt.Errorf("%s cannot be read again: %w", r.path, err)
	}
	return nil
}

// oversizedArray reports whether f is too long for one payload but can be divided by split.
func oversizedArray(f *input, split *framing.Splitter) bool {
	if !split.Kind.Divides() {
		return false
	}
	limit := split.Limit
	if startsLike(f, bom) {
		limit += len(bom)
	}
	return !endsAt(f, int64(limit))
}
