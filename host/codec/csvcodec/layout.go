// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/charset"
	"github.com/nervix-go/nervix/host/codec/framing"
)

// layout maps the columns of one stream to the fields of a plan.
type layout struct {
	framing.CSVLayout
	// columns has the field that reads each column.
	columns []*field
	// absent are the optional fields without a column.
	absent []*field
	// missing names them for reports.
	missing []string
	// least is the fewest fields that a row may have; open allows more than there are columns.
	least int
	open  bool
	// message reports that the source sent no layout, so a payload may have its own line ending.
	message bool
	// multiByte caches Charset.MultiByte.
	multiByte bool
	// failure is why no row can be read, or has an empty Text.
	failure codec.Reject
}

var ignored, unnamed = &field{op: opIgnore}, &field{op: opUnnamed}

func (p *Plan) newLayout(serialized []byte) *layout {
	l := &layout{CSVLayout: p.dialect.ParseLayout(serialized), message: len(serialized) == 0}
	l.multiByte = l.Charset.MultiByte()
	if l.message && p.Charset.Wide() {
		l.failure = codec.Reject{Reason: codec.Text, Text: p.Charset.Name + " is supported in files, but not in messages"}
	}
	if p.Header && !l.message {
		l.failure, l.least = p.bindHeader(l), len(l.Names)
		for p.TrailingDelimiters && l.least > 1 && l.Names[l.least-1] == "" {
			l.least--
		}
		if l.failure.Text == "" {
			for _, f := range l.absent {
				l.missing = append(l.missing, "field "+f.name)
			}
		}
		return l
	}
	for i := range p.fields {
		if l.columns = append(l.columns, &p.fields[i]); p.Header || !p.fields[i].optional {
			l.least = i + 1
		}
	}
	l.Header, l.open = p.header, !p.Strict && !p.Header
	return l
}

// bindHeader finds the column of each field. It returns a Reject with a Text if it cannot.
func (p *Plan) bindHeader(l *layout) codec.Reject {
	if problem := p.headerProblem(l); problem != "" {
		return codec.Reject{Reason: codec.Missing, Text: problem}
	}
	byName := make(map[string][]int, len(l.Names))
	for i, name := range l.Names {
		byName[framing.FoldName(name)] = append(byName[framing.FoldName(name)], i)
	}
	l.columns = slices.Repeat([]*field{ignored}, len(l.Names))
	for i := range p.fields {
		f := &p.fields[i]
		found := byName[framing.FoldName(f.heading)]
		if len(found) > 1 { // the exact spelling decides
			found = slices.DeleteFunc(slices.Clone(found), func(c int) bool { return l.Names[c] != f.heading })
		} else if len(found) == 0 {
			l.absent = append(l.absent, f)
			continue
		}
		if len(found) != 1 || l.columns[found[0]] != ignored {
			return codec.Reject{Reason: codec.DuplicateField, Text: fmt.Sprintf(
				"the header has no unique column %q; rename one, or bind by position with SKIP ROWS instead of HEADER",
				f.heading)}
		}
		l.columns[found[0]] = f
	}
	if r := p.checkAbsent(l); r.Text != "" || !p.Strict {
		return r
	}
	for i, name := range l.Names {
		if l.columns[i] == ignored && name == "" {
			l.columns[i] = unnamed
		} else if l.columns[i] == ignored {
			const text = "column %d of the header%s is not in the wire schema (MODE STRICT)"
			return codec.Reject{
				Reason: codec.UnknownField, Text: fmt.Sprintf(text, i+1, ""),
				Private: fmt.Sprintf(text, i+1, ", "+shown(name)+","),
			}
		}
	}
	return codec.Reject{}
}

// headerProblem returns why the first row is not a valid header for this plan, or "".
func (p *Plan) headerProblem(l *layout) string {
	switch {
	case len(l.Header) == 0:
		return "the header is longer than max_line_bytes"
	case len(l.Names) > framing.MaxColumns:
		return "the header has more than " + strconv.Itoa(framing.MaxColumns) + " columns"
	case framing.LoneCR(l.Header):
		return "the lines end with CR alone; save the file with LF or CRLF"
	case l.Matches == len(p.fields):
		return ""
	case l.Charset == nil && !utf8.Valid(l.Header) && !isASCII([]byte(strings.Join(p.dialect.Names, ""))):
		return "the header is not valid UTF-8" + p.advise(encodingAdvice)
	case l.Charset == charset.Windows1252 && looksUTF8(l.Header):
		return "the header " + notWindows1252
	}
	other := p.dialect
	for _, other.Delimiter = range []byte(framing.Delimiters + ":^~ ") {
		if other.ParseLayout(l.Header).Matches > l.Matches && (l.Matches == 0 || other.Delimiter != ' ') {
			return fmt.Sprintf("the header is separated by %s and not by %s%s",
				describe(other.Delimiter), describe(l.Delimiter), p.advise(delimiterAdvice(other.Delimiter)))
		}
	}
	if _, _, similar := l.similar(p.fields[0].heading); l.Matches == 0 && !similar {
		return fmt.Sprintf("row %d is taken as the header but names none of the columns, such as %q%s", p.SkipRows+1,
			p.fields[0].heading, p.advise("SKIP ROWS n if title rows precede the header, COLUMN 'name' if its names "+
				"differ, or no HEADER if there is none"))
	}
	return ""
}

// checkAbsent rejects a header without a required column. It also rejects one that spells an
// optional column differently, whose values would otherwise all be null.
func (p *Plan) checkAbsent(l *layout) codec.Reject {
	for _, f := range l.absent {
		missing := fmt.Sprintf("the header has no column %q", f.heading)
		if i, name, ok := l.similar(f.heading); ok {
			text := fmt.Sprintf("%s, but column %d has a similar name", missing, i+1)
			return codec.Reject{
				Reason: codec.Missing, Text: text + p.advise("COLUMN 'name' after the field's type"),
				Private: text + ", " + shown(name) + p.advise("COLUMN 'name' after the field's type"),
			}
		}
		if !f.optional {
			advice := "; declare the field OPTIONAL if it may be absent"
			if p.inline {
				advice = "; check its spelling, or let it be null if it may be absent"
			}
			return codec.Reject{Reason: codec.Missing, Text: missing + advice +
				p.advise("COLUMN 'name' if it has another name, or SKIP ROWS n if this is a title row")}
		}
	}
	return codec.Reject{}
}

// similar finds an unbound column whose name has the same letters and digits as heading.
func (l *layout) similar(heading string) (column int, name string, ok bool) {
	want := letters(heading)
	for i, name := range l.Names {
		if (l.columns == nil || l.columns[i] == ignored) && want != "" && letters(name) == want {
			return i, name, true
		}
	}
	return 0, "", false
}

func letters(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

const (
	encodingAdvice = "ENCODING 'windows-1252', or the encoding in which the file was saved"
	notWindows1252 = "is UTF-8 and would be garbled; remove ENCODING 'windows-1252' from the wire schema"
)

// advise returns the end of a message that recommends an option of the wire schema.
func (p *Plan) advise(option string) string {
	if p.inline {
		return "; use a wire schema (nervix init writes one) with " + option
	}
	return "; in the wire schema, write " + option
}

func delimiterAdvice(d byte) string {
	if d == '\t' {
		return `DELIMITER '\t'`
	}
	return "DELIMITER '" + string(d) + "'"
}

func describe(delimiter byte) string {
	if delimiter == '\t' {
		return "tabs"
	}
	return strconv.QuoteRune(rune(delimiter))
}

// shown quotes the start of a name from the input.
func shown(name string) string { return fmt.Sprintf("%.64q", name) }
