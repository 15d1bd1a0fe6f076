// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/sha256"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// source reads one CSV file. Each row becomes a JSON object of strings keyed by column name.
// Empty cells are omitted.
type source struct {
	file   *os.File
	comma  rune
	null   string
	header []string
	rows   *rows
}

// rows reads records starting at an offset. csv.Reader reports positions relative to that start.
type rows struct {
	csv      *csv.Reader
	from     int64 // offset of the first byte
	fromLine int64 // line of the first byte
}

func (s *source) rowsAt(offset, line int64) *rows {
	r := csv.NewReader(io.NewSectionReader(s.file, offset, math.MaxInt64-offset))
	r.Comma, r.TrimLeadingSpace = s.comma, s.comma != '\t'
	r.FieldsPerRecord = -1 // checked in add, so that a wrong width fails only that row
	return &rows{csv: r, from: offset, fromLine: line}
}

// next returns a record and its position. Reading can continue after a *csv.ParseError.
func (r *rows) next() ([]string, place, error) {
	p := place{start: r.from + r.csv.InputOffset()}
	cells, err := r.csv.Read()
	p.end = r.from + r.csv.InputOffset()
	var parse *csv.ParseError
	switch {
	case errors.As(err, &parse):
		p.line = r.fromLine + int64(parse.StartLine) - 1
	case err == nil:
		line, _ := r.csv.FieldPos(0)
		p.line = r.fromLine + int64(line) - 1
	}
	return cells, p, err
}

// Open reads the header and seeks to the row after the position.
func (s *source) Open(_ context.Context, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	var none sdk.SourceOpened
	f, abs, err := openBelow(r.Client, r.Options, r.Environment, os.O_RDONLY)
	if err != nil {
		return none, err
	}
	s.file, s.null = f, r.Options["null"]
	separator := []rune(r.Options["separator"])
	if len(separator) > 1 {
		return none, sdk.Definitive(errors.New("'separator' must be one character"))
	}
	after, err := s.readHeader(separator)
	if err != nil {
		return none, sdk.Definitive(fmt.Errorf("%s has no readable header: %w", abs, err))
	}

	// Treat the file as unchanged if the header and the bytes before the position match.
	sum := sha256.Sum256([]byte(strings.Join(s.header, "\x00")))
	opened := sdk.SourceOpened{Identity: sum[:], Constants: map[string]string{"path": abs}}
	if len(r.Identity) > 0 {
		before, ok := parsePlace(r.Position, f)
		if ok && string(r.Identity) == string(opened.Identity) && before.end >= after.end {
			after = before
		} else {
			opened.Restarted, opened.Detail = true, abs+": the header or earlier rows changed; restarting from the first row"
		}
	}
	// A record may span lines, so count its newlines.
	s.rows = s.rowsAt(after.end, after.line+int64(strings.Count(s.text(after), "\n")))
	return opened, nil
}

// text returns the raw record, without the empty lines before it.
func (s *source) text(at place) string {
	b := make([]byte, at.end-at.start)
	n, _ := s.file.ReadAt(b, at.start)
	return strings.TrimLeft(string(b[:n]), "\r\n")
}

// Read fills the batch. It returns io.EOF at the end of the file: everything was delivered.
func (s *source) Read(ctx context.Context, b *sdk.Batch) error {
	for !b.Full() && ctx.Err() == nil {
		cells, at, err := s.rows.next()
		var parse *csv.ParseError
		if err != nil && !errors.As(err, &parse) {
			return err // io.EOF too
		}
		switch {
		case err == nil && strings.TrimSpace(strings.Join(cells, "")) == "":
			b.Skip(1)
		case (errors.Is(err, csv.ErrQuote) || len(cells) < len(s.header)) && !strings.HasSuffix(s.text(at), "\n"):
			b.Unread(s.file.Name(), fmt.Sprintf("line %d is unfinished; the position stays before it", at.line))
			return io.EOF
		default:
			s.add(b, cells, at, err)
		}
	}
	return nil
}

// add appends one delivery: a payload, or the reason why there is none. The reason never quotes the row; the host adds line and offset.
func (s *source) add(b *sdk.Batch, cells []string, at place, err error) {
	switch {
	case err != nil:
		b.AppendError(at.bytes(s.file), "invalid CSV: quotes do not match")
	case len(cells) != len(s.header):
		b.AppendError(at.bytes(s.file), fmt.Sprintf("%d cells; the header has %d", len(cells), len(s.header)))
	case slices.ContainsFunc(cells, notUTF8):
		b.AppendError(at.bytes(s.file), "a cell is not UTF-8; save the file as CSV in UTF-8")
	default:
		b.Append(s.object(cells), at.bytes(s.file))
	}
	b.SetInt64(metaLine, at.line)
	b.SetInt64(metaOffset, at.start)
}

func (s *source) object(cells []string) []byte {
	o := make(map[string]string, len(cells))
	for i, name := range s.header {
		if cells[i] != "" && cells[i] != s.null {
			o[name] = cells[i]
		}
	}
	b, _ := json.Marshal(o) // encoding strings cannot fail
	return b
}

// Reject reads the row at a position again: the same payload, position and metadata as the first time.
func (s *source) Reject(_ context.Context, position []byte, b *sdk.Batch) error {
	p, ok := parsePlace(position, s.file)
	if !ok {
		return errors.New("the rejected position does not belong to this file")
	}
	cells, at, err := s.rowsAt(p.start, p.line).next()
	var parse *csv.ParseError
	if err != nil && !errors.As(err, &parse) {
		return err
	}
	if at.end != p.end {
		return errors.New("the file was changed: the row at this position has another length")
	}
	s.add(b, cells, p, err)
	return nil
}

// Close is called once, also after an Open that failed.
func (s *source) Close() error {
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}
