// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// Format is a format of input. The zero value asks Generate to detect it.
type Format string

// The formats that Generate reads.
const (
	JSON    Format = "json"
	CSV     Format = "csv"
	Text    Format = "text"
	Avro    Format = "avro"
	Parquet Format = "parquet"
)

// headBytes is how much of the input determines its format and the structure of a table.
const headBytes = 1 << 20

var (
	// A log line may start with a bracket too, as in "[12:00] ready".
	jsonStart = lazyRegexp(`^(?:\x{feff}|[\s\x00\x1e])*` +
		`(?:\{|\[\s*(?:[\[\]{"]|(?:-?[0-9.eE+-]+|true|false|null)\s*(?:,\s*[^0-9]|(?:,[\s0-9.eE+-]+)*\]\s*(?:\n|$)))|$)`)
	xmlStart = lazyRegexp(`^(?:\x{feff}|\s)*<[?!A-Za-z]`)
)

// detectFormat chooses by the magic number in the raw bytes, then by the extension of the file, and
// otherwise by the start of its text.
func detectFormat(raw, head []byte, extension string) Format {
	switch {
	case bytes.HasPrefix(raw, []byte("Obj\x01")):
		return Avro
	case extension == ".avro" && len(head) == 0: // compressed as a whole, and not text
		return Avro
	case bytes.HasPrefix(raw, []byte("PAR1\x15")), extension == ".parquet" && bytes.HasPrefix(raw, []byte("PAR")):
		return Parquet
	}
	switch extension {
	case ".csv", ".tsv", ".tab", ".psv":
		return CSV
	case ".json", ".ndjson", ".jsonl":
		return JSON
	}
	if jsonStart().Match(head) || xmlStart().Match(head) { // reading XML as JSON explains what is wrong
		return JSON
	}
	for line := range bytes.Lines(head) {
		if line[0] == '{' && json.Valid(line) {
			return JSON
		}
	}
	if t := findTable(head, CSVOptions{}); extension != ".log" && t.convincing {
		return CSV
	}
	return Text
}

// scan calls add for each record that is not blank, until limit bytes have been read if that is
// positive. It sets s.partial if it stops early, and returns the layout of the stream.
func (s *sample) scan(r io.Reader, kind framing.Kind, limit int, add func(textstream.Record)) ([]byte, error) {
	scanner := textstream.NewScanner(r, framing.Splitter{Kind: kind, Limit: int(descriptor.MaxLineBytes.Max)})
	var header *framing.CSVLayout
	for size := 0; ; {
		records, err := scanner.Scan()
		if header == nil && kind.IsCSV() && len(records) > 0 {
			header = new(kind.CSV().ParseLayout(scanner.Layout()))
		}
		for _, record := range records {
			if record.Blank {
				continue
			}
			if s.partial = limit > 0 && size >= limit; s.partial {
				return scanner.Layout(), nil
			}
			size += len(record.Text)
			if header != nil && header.Repeats(bytes.TrimPrefix(record.Text, []byte("\ufeff"))) {
				s.reject(record.Line, "the row repeats the header")
			} else {
				add(record)
			}
		}
		if errors.Is(err, io.EOF) {
			return scanner.Layout(), nil
		} else if err != nil {
			return scanner.Layout(), err
		}
	}
}

// planText plans a program that makes a row of each line.
func (s *sample) planText(r io.Reader, p *program) error {
	lines := &shape{notTime: true}
	_, err := s.scan(r, framing.Text, p.SampleBytes, func(r textstream.Record) {
		switch {
		case r.TooLong:
			s.reject(r.Line, fmt.Sprintf("the line exceeds %d MiB", descriptor.MaxLineBytes.Max>>20))
		case !utf8.Valid(r.Text) || slices.Contains(r.Text, 0):
			s.reject(r.Line, "not UTF-8 text")
		default:
			lines.strings, lines.longest = lines.strings+1, max(lines.longest, len(r.Text))
		}
	})
	if err := s.finish(lines.strings, "line of text", err); err != nil {
		return err
	}
	s.note("the input is not JSON or CSV, so each line becomes the field `line`; --format overrides that")
	p.decode, p.longRecords = "TEXT", exceedsDefault(lines.longest)
	p.fields = []field{{name: "line", path: child(jsonpath.Path{}, "line"), shape: lines}}
	return nil
}

// finish returns an error if no record was valid, and otherwise notes what the program skips.
func (s *sample) finish(valid int, record string, err error) error {
	switch {
	case valid > 0:
	case err != nil:
		return err
	case s.malformed == 0:
		return errEmpty
	default:
		return errors.New("the input has no valid " + record)
	}
	if err != nil {
		s.note("the input cannot be read to its end, and the program will fail there too: %v", err)
	}
	if s.malformed > 0 {
		s.note("malformed records: %d; the program skips them with a warning", s.malformed)
	}
	return nil
}
