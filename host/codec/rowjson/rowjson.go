// SPDX-License-Identifier: Apache-2.0

// Package rowjson writes rows as JSON objects for people and programs that watch a relay.
package rowjson

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Writer writes rows in the form of the JSON codec. The codec itself cannot be used: it rejects
// rows with NaN or infinity, which a reader must still see, and it has no withheld values.
type Writer struct {
	// Style is batch.CodecStyle at first.
	Style batch.JSONStyle

	names    []string // each is `"name":`
	withheld []bool
}

// NewWriter returns a writer for records with these fields. With withhold set, sensitive fields are
// written as "<masked>".
func NewWriter(fields []types.Field, withhold bool) *Writer {
	w := &Writer{Style: batch.CodecStyle}
	for _, f := range fields {
		w.names = append(w.names, string(batch.AppendJSONString(nil, f.External()))+":")
		w.withheld = append(w.withheld, withhold && f.Sensitive)
	}
	return w
}

// AppendRow appends one row, without its null fields.
func (w *Writer) AppendRow(dst []byte, record arrow.RecordBatch, row int) []byte {
	dst = append(dst, '{')
	start := len(dst)
	for i, column := range record.Columns() {
		if !w.withheld[i] && column.IsNull(row) {
			continue
		}
		if len(dst) > start {
			dst = append(dst, ',')
		}
		dst = append(dst, w.names[i]...)
		if w.withheld[i] {
			dst = append(dst, `"<masked>"`...)
		} else {
			dst = w.Style.AppendValue(dst, column, row)
		}
	}
	return append(dst, '}')
}
