// SPDX-License-Identifier: Apache-2.0

package model

import (
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/charset"
	"github.com/nervix-go/nervix/host/codec/csvcodec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// maxSkipRows bounds SKIP ROWS, because the title rows are read again whenever a file is resumed.
const maxSkipRows = 100_000

var csvFormat = format{
	wire: func(r *report, w *Wire) { csvOptions(r, w) },
	bind: func(r *report, c *wireCodec) (*Codec, []binding.Mismatch) {
		return csvCodec(csvcodec.Bind(csvOptions(r, c.wire), c.wire.fields, c.schema, c.times))
	},
	inline: func(schema *types.Schema, dates bool) (*Codec, []binding.Mismatch) {
		plan, mismatches := csvcodec.BindSchema(schema)
		if plan != nil {
			plan.Dates = dates
		}
		return csvCodec(plan, mismatches)
	},
}

func csvCodec(plan *csvcodec.Plan, mismatches []binding.Mismatch) (*Codec, []binding.Mismatch) {
	if plan == nil {
		return nil, mismatches
	}
	made := &Codec{Payloads: plan.Format(), NewDecoder: plan.NewDecoder, NewEncoder: plan.NewEncoder}
	if plan.Charset.Wide() {
		made.NewEncoder = nil
		made.DecodeOnly = "UTF-16 and UTF-32 can only be read; remove ENCODING to write UTF-8"
	}
	return made, nil
}

// csvOptions returns the options of a wire schema and reports invalid ones.
func csvOptions(r *report, w *Wire) csvcodec.Options {
	given := w.def.CSV
	o := csvcodec.Options{Strict: w.Strict, Header: given.Header, EscapeFormulas: given.EscapeFormulas}
	invalid := func(span fault.Span, message, hint string) {
		r.at(fault.StageCheck, fault.ModelCodec, span, message, hint)
	}
	// NSPL strings have no escapes, so a tab has a spelling of its own here.
	switch d := given.Delimiter; {
	case d == nil:
	case d.Value == `\t`:
		o.Delimiter = '\t'
	case len(d.Value) == 1 && framing.ValidDelimiter(d.Value[0]):
		o.Delimiter = d.Value[0]
	default:
		invalid(d.Span, "DELIMITER must be one ASCII character other than a letter, digit, quote or newline",
			`for example DELIMITER ';', or DELIMITER '\t' for a tab`)
	}
	if n := given.SkipRows; n != nil {
		if o.SkipRows = int(min(n.Value, maxSkipRows)); n.Value > maxSkipRows {
			invalid(n.Span, "SKIP ROWS must be at most "+strconv.Itoa(maxSkipRows), "count only the rows above the header")
		}
	}
	if d := given.Decimal; d != nil {
		if o.DecimalComma = d.Value == ","; !o.DecimalComma && d.Value != "." {
			invalid(d.Span, "DECIMAL must be ',' or '.'", "the default is '.'")
		}
	}
	if e := given.Encoding; e != nil {
		var known bool
		o.Charset, known = charset.Lookup(e.Value)
		if !known {
			invalid(e.Span, "ENCODING must be the name of a supported encoding", "for example utf-8, "+charset.Examples)
		}
	}
	o.IgnoreEmptyRows = given.IgnoreEmptyRows
	o.TrailingDelimiters = given.TrailingDelimiters
	o.Trim = given.Trim
	for _, marker := range given.Nulls {
		if !csvcodec.ValidNull(marker.Value, o.Delimiter) {
			invalid(marker.Span, "a NULL marker must be printable ASCII without quotes, delimiters or padding",
				"for example NULL 'NA', 'n/a'; an empty field is always null")
		}
		o.Nulls = append(o.Nulls, marker.Value)
	}
	o.Columns = make([]string, len(w.def.Fields))
	for i, f := range w.def.Fields {
		switch c := f.Column; {
		case c == nil:
		case !given.Header:
			invalid(c.Span, "COLUMN needs HEADER", "add HEADER after the mode, or remove COLUMN to bind by position")
		case strings.TrimSpace(c.Value) == "":
			invalid(c.Span, "COLUMN must not be blank", "read a column without a name by position: SKIP ROWS 1 instead of HEADER")
		default:
			o.Columns[i] = c.Value
		}
	}
	return o
}
