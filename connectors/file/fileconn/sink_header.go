// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// maxHeaderBytes bounds the search for the header of an existing file.
const maxHeaderBytes = 16 << 20

// headerMismatch is the error for a file whose header describes other rows than the sink's.
type headerMismatch struct{ problem string }

func (e headerMismatch) Error() string {
	return e.problem + "; move the file away or write to another path"
}

// checkHeader returns a definitive headerMismatch unless the file starts with a header that describes
// this sink's rows, or has no content yet.
func (s *sink) checkHeader(size int64) (empty bool, err error) {
	if len(s.framer.Header) == 0 || size == 0 || s.tornFrom(size) == 0 {
		return size == 0, nil
	}
	if s.framer.Kind == framing.Avro {
		// The bytes include the compression codec and the sync marker, which new blocks must share.
		if s.format == nil && !startsLike(s.file, s.framer.Header) {
			return false, sdk.Definitive(headerMismatch{"the file was written with another Avro schema or by another program"})
		}
		layout, err := s.readLayout(framing.Avro, size)
		if err == nil && layout != nil && !bytes.Equal(layout, s.request.Format.Layout) {
			err = sdk.Definitive(headerMismatch{"the file was written with another Avro schema"})
		}
		return layout == nil, err
	}
	if s.format == nil && size >= int64(len(s.framer.Header)) && startsLike(s.file, s.framer.Header) {
		return false, nil // the usual case needs no scanner, which matters with many partitions
	}
	dialect := s.framer.Kind.CSV()
	dialect.SkipRows = 0 // output has no title rows
	layout, err := s.readLayout(dialect.Kind(), size)
	if err != nil || layout == nil {
		return true, err
	}
	found, want := dialect.ParseLayout(layout), dialect.ParseLayout(s.request.Format.Layout)
	sameName := func(a, b string) bool { return framing.FoldName(a) == framing.FoldName(b) }
	if found.Delimiter != want.Delimiter || found.Charset != want.Charset ||
		!slices.EqualFunc(found.Names, want.Names, sameName) {
		return false, sdk.Definitive(headerMismatch{fmt.Sprintf(
			"the file does not start with this emitter's header, %.200q, so appended rows would be misread",
			s.request.Format.Layout)})
	}
	return false, nil
}

// readLayout returns the layout at the start of the file, or nil if it has only blank lines.
func (s *sink) readLayout(kind framing.Kind, size int64) ([]byte, error) {
	scanner := textstream.NewScanner(io.NewSectionReader(s.file, 0, size), framing.Splitter{Kind: kind, Limit: maxHeaderBytes})
	for {
		_, err := scanner.Scan()
		if layout := scanner.Layout(); layout != nil || err == io.EOF {
			return layout, nil
		} else if err != nil {
			return nil, fmt.Errorf("its header cannot be read: %w", err)
		}
	}
}

// writeHeader writes the header, if the format has one, to a file without content.
func (s *sink) writeHeader() error {
	if len(s.framer.Header) == 0 || s.size > 0 && !s.blank {
		return nil
	}
	end, err := s.writeBlock(s.framer.Header, s.size)
	if err == nil {
		if err = unix.Fdatasync(int(s.file.Fd())); err != nil {
			err = s.wrap(err)
		}
	}
	if err != nil {
		return errors.Join(err, s.truncateBack(s.size+s.unsynced))
	}
	s.size, s.unsynced, s.blank = end, 0, false
	s.intent.clear()
	return nil
}

// keptHeader fails a publication that ends at end if copytruncate emptied the file meanwhile. The
// rows would precede the next header, so they are removed and written again.
func (s *sink) keptHeader(end int64) error {
	if len(s.framer.Header) == 0 {
		return nil
	}
	if info, err := s.file.Stat(); err == nil && info.Size() < end && info.Size() <= s.unsynced {
		s.size = 0
		return fmt.Errorf("%s was truncated while rows were written to it", s.path)
	}
	return nil
}

// repairRecords is repairLines for framings in which a newline does not prove the end of a record.
// It removes the partial record of a killed sink.
func (s *sink) repairRecords(size int64) (int64, error) {
	from, kind := s.tornFrom(size), s.framer.Kind
	end, err := size, error(nil)
	switch {
	case from < size && kind == framing.Avro:
		end = from // the blocks of that publication were not acknowledged
	case from < size:
		end, err = s.lastRecordEnd(from, size)
	case kind.IsCSV():
		return s.repairLines(size)
	default:
		return size, s.checkLastRecord(size)
	}
	if err != nil || end == size {
		return size, err
	}
	if err := s.truncate(end); err != nil {
		return size, err
	}
	return end, s.file.Sync()
}

// checkLastRecord rejects a binary file that ends inside a record, because all that is appended to
// it would be unreadable. Length prefixes can only be followed from the start, so a large file of
// those is trusted.
func (s *sink) checkLastRecord(size int64) (err error) {
	whole := true
	if s.framer.Kind == framing.Avro && size > 0 {
		sync := s.framer.Sync()
		whole = startsLike(io.NewSectionReader(s.file, size-int64(len(sync)), size), sync)
	} else if size <= maxMemberBytes {
		var end int64
		end, err = s.lastRecordEnd(0, size)
		whole = end == size
	}
	if err == nil && !whole {
		err = sdk.Definitive(errors.New("the file ends inside a record, so appended ones would be unreadable; move it away"))
	}
	return err
}

// lastRecordEnd returns the end of the last whole CSV row or delimited record in [from, size). One
// starts at from.
func (s *sink) lastRecordEnd(from, size int64) (end int64, err error) {
	split, quoted := framing.Splitter{Kind: framing.Delimited}, false // with no limit it buffers nothing
	if end = from; s.framer.Kind == framing.CBOR {
		split.Kind = framing.CBOR
	}
	for buf := make([]byte, chunk); from < size; {
		data := buf[:min(chunk, size-from)]
		if _, err := s.file.ReadAt(data, from); err != nil {
			return end, err
		}
		if s.framer.Kind.IsCSV() {
			for i, c := range data {
				if quoted = quoted != (c == '"'); c == newline && !quoted {
					end = from + int64(i) + 1
				}
			}
			from += int64(len(data))
			continue
		}
		start := from
		for n, r := split.Next(data, framing.More); n > 0; n, r = split.Next(data, framing.More) {
			if data, from = data[n:], from+int64(n); r != nil {
				end = from
			}
		}
		if from == start { // the file ends inside a length
			break
		}
	}
	return end, nil
}
