// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"bytes"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
)

// padding is what TRIM removes.
const padding = " \t"

// ValidNull reports whether marker can be written as a field without quotes. delimiter is 0 if it is
// detected.
func ValidNull(marker string, delimiter byte) bool {
	invalid := func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == rune(delimiter) }
	return marker != "" && marker == strings.Trim(marker, padding) && !strings.ContainsFunc(marker, invalid) &&
		(delimiter != 0 || !strings.ContainsAny(marker, framing.Delimiters))
}

// cleans reports whether the plan has NULL or TRIM.
func (p *Plan) cleans() bool { return p.Trim || len(p.Nulls) > 0 }

func (p *Plan) isNull(text []byte) bool {
	return slices.ContainsFunc(p.Nulls, func(marker string) bool { return marker == string(text) })
}

func (p *Plan) writtenNull() string {
	if len(p.Nulls) == 0 {
		return ""
	}
	return p.Nulls[0]
}

// wouldClean reports whether a value needs quotes to be read back unchanged under NULL and TRIM.
func (p *Plan) wouldClean(text []byte) bool {
	return p.isNull(text) || p.Trim && len(bytes.Trim(text, padding)) < len(text)
}

// cleanField reads the field at row[at] under NULL and TRIM. The text of a null is empty. next is the
// offset of the field's delimiter, or -1 after setting d.bad.
func (d *decoder) cleanField(row []byte, at int) (text []byte, next int, quoted bool) {
	at = d.skipPadding(row, at)
	if at < len(row) && row[at] == '"' {
		text, next = unquote(row, at, &d.unquoted)
		if next < 0 {
			d.fail(codec.Truncated, at, "the quote at byte %d is not closed", at)
			return nil, -1, true
		}
		next = d.skipPadding(row, next)
		if next < len(row) && row[next] != d.layout.Delimiter {
			d.failAfterQuote(row, next)
			return nil, -1, true
		}
		return text, next, true
	}
	next = fieldEnd(row, at, d.layout.Delimiter)
	text = row[at:next]
	if !d.oneLine && bytes.IndexByte(text, '\n') >= 0 {
		d.explain(row)
		return nil, -1, false
	}
	if d.plan.Trim {
		text = bytes.TrimRight(text, padding)
	}
	if d.plan.isNull(text) {
		text = nil
	}
	return text, next, false
}

func (d *decoder) skipPadding(row []byte, at int) int {
	if !d.plan.Trim {
		return at
	}
	return afterPadding(row, at, d.layout.Delimiter)
}

func afterPadding(row []byte, at int, delimiter byte) int {
	for at < len(row) && row[at] != delimiter && strings.IndexByte(padding, row[at]) >= 0 {
		at++
	}
	return at
}

// onlyDelimiters reports whether the rest of a row has nothing but delimiters and padding.
func onlyDelimiters(rest []byte, delimiter byte) bool {
	return len(bytes.Trim(rest, padding+string(delimiter))) == 0
}

// SplitPadded is like Split, but allows padding around quotes, as TRIM does. It reports whether the
// row is well formed and has such padding. Unquoted fields keep theirs.
func SplitPadded(fields [][]byte, row []byte, delimiter byte) (_ [][]byte, padded bool) {
	if bytes.IndexByte(row, '"') < 0 {
		return fields, false
	}
	for at := 0; at <= len(row); at++ {
		var text []byte
		start := at
		opening := afterPadding(row, at, delimiter)
		if opening < len(row) && row[opening] == '"' {
			var end int
			text, end = unquote(row, opening, new([]byte))
			if end < 0 {
				return fields, false
			}
			at = afterPadding(row, end, delimiter)
			if at < len(row) && row[at] != delimiter {
				return fields, false
			}
			padded = padded || opening > start || at > end
		} else if at = fieldEnd(row, at, delimiter); at > start {
			text = row[start:at]
		}
		fields = append(fields, text)
	}
	return fields, padded
}
