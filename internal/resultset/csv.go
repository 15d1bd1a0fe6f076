// SPDX-License-Identifier: Apache-2.0

package resultset

import (
	"bytes"

	"github.com/nervix-go/nervix/host/codec/csvcodec"
)

func (p *Printer) printCSVHeader() {
	// The buffered writer repeats an error at the next write or flush.
	_ = p.printCSVLine(func(i int) []byte { return p.escapeFormula([]byte(p.options.Columns[i].Name)) })
}

// printCSVRow prints p.row. Lists, structs and maps are JSON text.
func (p *Printer) printCSVRow() error {
	return p.printCSVLine(func(i int) []byte {
		value := p.row[i].value
		if len(value) > 0 && value[0] == '"' { // a negative number is no formula
			return p.escapeFormula(unquote(value))
		}
		return unquote(value)
	})
}

func (p *Printer) escapeFormula(text []byte) []byte {
	if p.options.EscapeFormulas && csvcodec.IsFormula(text) {
		return append([]byte{'\''}, text...)
	}
	return text
}

// printCSVLine prints the text of each visible column, which is nil for null. An empty string has
// quotes to distinguish it from null, which encoding/csv cannot do.
func (p *Printer) printCSVLine(textOf func(column int) []byte) error {
	line := p.out.AvailableBuffer()
	separator := ""
	for i, column := range p.options.Columns {
		if column.Hidden {
			continue
		}
		line = append(line, separator...)
		separator = ","
		text := textOf(i)
		if text != nil && len(text) == 0 || bytes.ContainsAny(text, ",\"\r\n") {
			line = append(line, '"')
			line = append(line, bytes.ReplaceAll(text, []byte(`"`), []byte(`""`))...)
			line = append(line, '"')
		} else {
			line = append(line, text...)
		}
	}
	if len(line) == 0 { // a single null; readers would skip a blank line
		line = append(line, `""`...)
	}
	_, err := p.out.Write(append(line, '\n'))
	return err
}
