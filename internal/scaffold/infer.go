// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/print"
)

const (
	// minFileSample is the least amount of text that is examined of a file, in bytes.
	minFileSample = 64 << 10
	// maxParquetFiles bounds the sample of Parquet files, each of which takes a process.
	maxParquetFiles = 32
)

var errEmpty = errors.New("the input is empty")

// A Table is what Infer has learned about the files behind a quoted path in SQL.
type Table struct {
	// Partial reports that some of the input was not examined, and may not fit the columns.
	Partial bool
	// SkippedFiles counts the files that were not examined at all.
	SkippedFiles int
	// Malformed counts the examined records that no choice of columns could read.
	Malformed int
	// Notes tell the user what the table leaves out or guesses.
	Notes []string

	empty   bool // no file has a record or a header
	format  Format
	program program
	json    sample // of all files
	// headers has the keys of the columns of each examined CSV file, without consecutive duplicates.
	headers [][]string
	// totals has the labels of the rows of totals, by the key of their column.
	totals map[string][]string
	// hasUTF8 and hasOtherEncoding report what the CSV files have besides ASCII.
	hasUTF8, hasOtherEncoding bool
}

// Infer finds the columns of the files that a path or glob matches. All names are relative to root.
// It examines about sampleBytes of text, spread over the files, or everything if that is 0.
func Infer(root, path string, files []string, sampleBytes int, csv CSVOptions) (*Table, error) {
	t := &Table{}
	t.json.note = func(string, ...any) {} // the run reports malformed records
	o := Options{Root: root, CSVOptions: csv}
	most := len(files)
	if sampleBytes > 0 {
		most = min(most, max(1, sampleBytes/minFileSample))
		o.SampleBytes = sampleBytes / max(1, most)
	}
	for i, step := 0, 1; i < len(files); i += step {
		o.Input = files[i]
		if err := t.addFile(o); err != nil && !errors.Is(err, errEmpty) {
			return nil, fmt.Errorf("%s: %w", files[i], err)
		}
		if t.format == Parquet && sampleBytes > 0 {
			most = min(most, maxParquetFiles)
		}
		// The last file is always examined, because it tends to have the newest columns.
		step = max(1, min(len(files)/most, len(files)-1-i))
		t.Partial = t.Partial || step > 1
		t.SkippedFiles += step - 1
	}
	onlyEmptyArrays := t.json.root.arrays == t.json.root.values() && t.json.root.element == nil
	if t.format == "" || t.format == JSON && onlyEmptyArrays {
		t.format, t.empty = JSON, true
		t.program.Each = t.json.guessEach(true)
		t.AddColumn("value")
	} else if t.format == JSON {
		if err := t.addJSONFields(); err != nil {
			return nil, err
		}
	}
	t.addPartitions(files)
	assignNames(t.program.fields)
	t.noteTotals()
	t.program.Root, t.program.Input = root, path
	return t, nil
}

// TextNote explains why a column that resembles numbers or dates is a VARCHAR. It is empty for any other.
func (t *Table) TextNote(column string) string {
	for _, f := range t.program.fields {
		if strings.EqualFold(f.columnName(), column) {
			return t.textNote(f)
		}
	}
	return ""
}

// TextNotes returns the TextNote of each needed column that has one. needed is nil for all columns.
func (t *Table) TextNotes(needed func(column string) bool) (notes []string) {
	for _, f := range t.program.fields {
		if needed != nil && !needed(f.columnName()) {
			continue
		}
		if note := t.textNote(f); note != "" {
			notes = append(notes, note)
		}
	}
	return notes
}

// LacksOffsets reports whether a column of a text file has times without an offset from UTC.
func (t *Table) LacksOffsets(column string) bool {
	return slices.ContainsFunc(t.program.fields, func(f field) bool {
		naive := f.format != "" && !strings.Contains(f.format, "z") || f.shape != nil && f.shape.holdsLocalTimes()
		return naive && f.castTo != sqlDate && strings.EqualFold(f.columnName(), column)
	})
}

func (t *Table) textNote(f field) string {
	if f.serialDates && f.columnType() == "I64" {
		return fmt.Sprintf("%q is a BIGINT; if it has the serial dates of a spreadsheet, use DATE '1899-12-30' + %s",
			f.columnName(), print.SQLName(f.columnName()))
	}
	if f.shape == nil || f.columnType() != "STRING" {
		return ""
	}
	csv, name := t.program.csv, print.SQLName(f.columnName())
	reason := cmp.Or(f.spellings.explain(name, csv), f.textReason)
	switch {
	case reason != "":
		return fmt.Sprintf("%q is a VARCHAR and compares as text, because %s", f.columnName(), reason)
	case f.padded && !csv.trim:
		return fmt.Sprintf("%q has spaces around its values; remove them with trim(%s)", f.columnName(), name)
	}
	return ""
}

func (t *Table) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(t.Notes, text) {
		t.Notes = append(t.Notes, text)
	}
}

func (t *Table) addFile(o Options) error {
	file, err := os.Open(filepath.Join(o.Root, o.Input))
	if err != nil {
		return err
	}
	defer file.Close()
	o.ParquetColumns = func() ([]Column, error) { return ParquetColumns(file) }
	r, head, format := sniff(file, o)
	if info, err := file.Stat(); err != nil || info.Size() == 0 {
		return cmp.Or(err, errEmpty)
	}
	if t.format != "" && t.format != format {
		return fmt.Errorf("it is %s, but earlier files are %s", format, t.format)
	}
	s, p := &sample{note: t.json.note}, program{Options: o, forSQL: true}
	switch format {
	case Avro:
		s.note = t.note
		err = s.planAvro(r, &p)
	case Parquet:
		s.note = t.note
		err = s.planParquet(&p)
	case CSV:
		err = s.planCSV(head, r, &p)
	case Text:
		err = s.planText(r, &p)
		t.note("the input is not JSON or CSV, so each line is a row with the column `line`")
	default:
		s, p.Each = &t.json, t.program.Each
		s.malformed = 0
		err = s.read(r, &p.Options)
		err = s.finish(s.root.values(), "JSON record", err)
	}
	if err != nil {
		return err
	}
	t.format, t.program.Each = format, p.Each
	t.Partial = t.Partial || s.partial
	t.Malformed += s.malformed
	t.program.longRecords = t.program.longRecords || p.longRecords
	t.merge(p.fields)
	if format == CSV {
		t.addHeader(p.fields)
		if s.partial {
			p.csv.examineEnd(file)
		}
	}
	return t.addDialect(p.csv, o.CSVOptions)
}

func (t *Table) addHeader(fields []field) {
	var keys []string
	for _, f := range fields {
		keys = append(keys, f.key())
	}
	if len(t.headers) == 0 || !slices.Equal(keys, t.headers[len(t.headers)-1]) {
		t.headers = append(t.headers, keys)
	}
}

// addJSONFields makes a field of each top-level key. The rows are the records, or the elements of
// records that are arrays.
func (t *Table) addJSONFields() (err error) {
	p, rows := &t.program, &t.json.root
	switch {
	case t.json.salvaged:
		return errors.New("an element of the top-level array is not valid JSON: " + t.json.arrayError)
	case p.Each != nil:
		t.note("the document is too large for one row, so the rows are the elements of '%s'", p.Each)
	default:
		p.Each = t.json.guessEach(true)
	}
	if p.Each != nil {
		rows, _, err = t.json.elementsAt(*p.Each)
		if err != nil {
			return err
		}
	}
	p.longRecords = exceedsDefault(rows.longest)
	if !rows.mostlyObjects() || rows.untracked || len(rows.members) == 0 {
		t.note("the records are not objects with a fixed set of keys, so each is the column `value`")
		t.merge([]field{{shape: rows}})
		return nil
	}
	t.merge(flatten(nil, field{shape: rows}, 1))
	for i, f := range p.fields {
		if f.shape.arrays+f.shape.objects == 0 {
			p.fields[i].spellings = f.shape.spellings
		}
		switch s := f.shape; {
		case s.mixed():
			p.fields[i].spellings.addUnquoted(s)
			p.fields[i].textReason = "its values have several types"
		case s.holdsLocalTimes() && s.longest == len(`"2006-01-02"`):
			// The format rejects a time of day beyond the sample, which a cast would drop.
			s.notTime = false
			p.fields[i].format, p.fields[i].castTo = "%Y-%m-%d", sqlDate
		}
	}
	return nil
}

// addPartitions adds the key=value directories of text files. The other formats have done so.
func (t *Table) addPartitions(files []string) {
	if t.format != JSON && t.format != CSV {
		return
	}
	own := slices.Clone(t.program.fields)
	assignNames(own)
	s := sample{note: t.note}
	for i, file := range files {
		if i > 0 && filepath.Dir(file) == filepath.Dir(files[i-1]) {
			continue
		}
		p := program{Options: Options{Input: file}, csv: t.program.csv, fields: slices.Clip(own), forSQL: true}
		s.addPartitionFields(&p)
		t.merge(p.fields[len(own):])
	}
}

// merge adds the fields of one file. A field that is already known gets a type that holds both.
func (t *Table) merge(fields []field) {
	known := map[string]int{}
	for i, f := range t.program.fields {
		known[f.path.String()] = i
	}
	for _, f := range fields {
		if i, ok := known[f.path.String()]; ok {
			if first := t.program.fields[i].column; first != nil && f.column != nil && first.Composite != f.column.Composite {
				t.note("the files differ in the type of %q; it is read as %s, without any other members", first.Name, first.Type)
			}
			t.program.fields[i].widen(f)
			continue
		}
		f.name, f.optional = "", t.format != Text
		t.program.fields = append(t.program.fields, f)
	}
}

// widerTypes lists types that hold those before them, as far as files of one table differ in practice.
var widerTypes = []string{"I8", "I16", "I32", "I64", "F32", "F64", "STRING"}

// widen makes f hold the values of another file too. Their shapes must be scalars.
func (f *field) widen(other field) {
	f.textReason = cmp.Or(f.textReason, other.textReason)
	f.spellings.merge(other.spellings)
	switch {
	case other.column != nil && other.column.nullPartition:
		return
	case f.column != nil && f.column.nullPartition:
		f.column, f.castTo = other.column, other.castTo
		return
	case f.untyped():
		f.castTo = other.castTo
	case other.untyped(), f.castTo == other.castTo:
	case f.castTo != "" && other.castTo != "":
		f.castTo = sqlTimestamp
	default:
		f.castTo = ""
	}
	if f.column != nil {
		if f.column.SQLType != other.column.SQLType {
			f.column.SQLType = ""
		}
		f.column.Type = widerDecimal(f.column.Type, other.column.Type)
		rank := slices.Index(widerTypes, f.column.Type)
		if rank >= 0 && rank < slices.Index(widerTypes, other.column.Type) {
			f.column = other.column
		}
		return
	}
	a, b := f.shape, other.shape
	switch {
	case b.values() == 0:
	case a.values() == 0:
		f.shape, f.format = b, other.format
	case a.numbers > 0 && b.numbers > 0:
		a.notI64, a.notU64, a.notF64 = a.notI64 || b.notI64, a.notU64 || b.notU64, false
	case a.booleans > 0 && b.booleans > 0:
	case a.strings > 0 && b.strings > 0 && !a.notTime && !b.notTime && f.format == other.format:
	case a.times == a.values() && b.times == b.values():
		a.notTime, f.format = true, ""
	default:
		if f.format != "" {
			f.castTo = ""
			f.textReason = "the files differ in its format"
		}
		f.shape, f.format = &shape{strings: 1, notTime: true}, ""
	}
}
