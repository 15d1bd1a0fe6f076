// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// InferSamples infers a table for LIKE SOURCE with DECODE JSON or DECODE CSV. Unlike the result of
// Infer, it has no codec of its own. A column whose values would need one is therefore a VARCHAR
// with a note, and a file whose rows would need one is an error.
func InferSamples(format Format, samples []descriptor.Sample) (none descriptor.Catalog, _ error) {
	t := &Table{format: format}
	t.json.note = func(string, ...any) {}
	var names []string
	for _, s := range samples {
		names = append(names, s.Name)
		for _, payload := range s.Payloads {
			if format == JSON {
				t.addJSONSample(payload)
				continue
			}
			err := t.addCSVSample(payload)
			if err != nil && !errors.Is(err, errEmpty) {
				return none, fmt.Errorf("%s: %w", s.Name, err)
			}
		}
	}
	if format == JSON {
		if t.json.root.untracked || len(t.json.root.members) == 0 {
			return none, errors.New("the sample has no JSON objects with a fixed set of keys")
		}
		if err := t.addJSONFields(); err != nil {
			return none, err
		}
	}
	if len(t.program.fields) == 0 {
		return none, errEmpty
	}
	t.addPartitions(names)
	assignNames(t.program.fields)
	t.noteTotals()
	if malformed := t.Malformed + t.json.malformed; malformed > 0 {
		t.note("malformed records in the sample: %d", malformed)
	}
	return t.sampledCatalog(), nil
}

// addJSONSample examines the objects that DECODE JSON finds in a payload.
func (t *Table) addJSONSample(payload []byte) {
	for _, value := range framing.Values(payload, framing.JSONObjects) {
		value = bytes.TrimSpace(value)
		if bytes.HasPrefix(value, []byte("{")) {
			t.json.add(textstream.Record{Text: value})
		} else if len(value) > 0 {
			t.Malformed++
		}
	}
}

// addCSVSample examines the start of a CSV file.
func (t *Table) addCSVSample(text []byte) error {
	s, p := &sample{note: t.json.note}, program{forSQL: true}
	r, head, _ := sniff(bytes.NewReader(text), p.Options)
	if err := s.planCSV(head, r, &p); err != nil {
		return err
	}
	if reason := p.csv.codecReason(); reason != "" {
		return fmt.Errorf("DECODE CSV cannot read it, because %s; create the schemas and the codec that "+
			"nervix init prints, declare the columns, and write DECODE USING", reason)
	}

	// There is a field for each column that has a key.
	fields := p.fields
	for i, key := range p.csv.keys {
		if key != "" {
			fields[0].keepAsText(&p.csv.columns[i])
			fields = fields[1:]
		}
	}
	if p.csv.emptyRows+p.csv.quotedEmptyRows > 0 {
		t.note("rows that have only delimiters count as rows")
	}
	p.csv.trim, p.csv.decimalComma = false, false
	t.program.csv = p.csv
	t.Malformed += s.malformed
	t.merge(p.fields)
	t.addTotals(p.csv)
	return nil
}

// codecReason returns why the rows of a file need a wire schema, or "".
func (c *csvPlan) codecReason() string {
	switch {
	case !c.header:
		return "its first row looks like data instead of a header"
	case c.titles > 0:
		return "it has rows above its header"
	case c.byPosition:
		return "some columns have no name or the same name"
	case c.guessedCharset:
		return "it is not UTF-8"
	case c.paddedQuotes:
		return "it has spaces around its quotes"
	case c.least > 0:
		return "its rows differ in their trailing delimiters"
	case !strings.Contains(framing.Delimiters, string(c.delimiter)):
		return fmt.Sprintf("its delimiter is %q", c.delimiter)
	}
	return ""
}

// keepAsText makes a field a VARCHAR if DECODE CSV cannot convert its values.
func (f *field) keepAsText(values *column) {
	name := print.SQLName(f.columnName())
	if values.padded > 0 {
		name = "trim(" + name + ")"
	}
	switch {
	case f.columnType() == "STRING":
		return
	case f.format != "" && values.isoTimes < values.values:
		f.textReason = fmt.Sprintf("its dates are not in ISO form; use strptime(%s, %s)", name, sqlString(f.format))
	case f.shape.numbers > 0 && values.point == ',':
		f.textReason = fmt.Sprintf("it has decimal commas; use replace(%s, ',', '.')::DOUBLE", name)
	case values.padded > 0:
		f.textReason = "it has spaces around its values; cast " + name
	default:
		return
	}
	f.shape, f.format, f.castTo = &shape{strings: 1, notTime: true}, "", ""
}

// sampledCatalog returns the columns and the notes.
func (t *Table) sampledCatalog() (found descriptor.Catalog) {
	var table descriptor.SourceTable
	for i, c := range t.Columns() {
		f := t.program.fields[i]
		column := descriptor.SourceColumn{Name: c.Name, Type: c.Type}
		note := t.textNote(f)
		switch wire, _ := f.sqlTypes(); {
		case !isColumnName(f.key()):
			t.note("a field is left out, because its name is empty, too long or not printable")
			continue
		case f.untyped():
			note = fmt.Sprintf("%q is a VARCHAR, because the sample has no value of it; declare it if that is wrong", c.Name)
		case t.format == JSON && wire == jsoncodec.JSON && c.Type == "VARCHAR":
			column.Type, column.RawJSON = "JSON", true
			note = fmt.Sprintf("%q is JSON, because no other type holds all its values", c.Name)
		}
		table.Columns = append(table.Columns, column)
		if note != "" {
			found.Notes = append(found.Notes, descriptor.SampleNote{Column: c.Name, Text: note})
		}
	}
	for _, note := range t.Notes {
		found.Notes = append(found.Notes, descriptor.SampleNote{Text: note})
	}
	found.Tables = append(found.Tables, table)
	return found
}
