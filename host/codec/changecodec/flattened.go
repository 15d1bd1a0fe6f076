// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/avrocodec/avroschema"
)

// Debezium's transformation ExtractNewRecordState flattens an event into its row, and adds fields
// with this prefix.
const addedPrefix = "__"

// DeleteMarkers has the added fields that can mark a row as deleted.
var DeleteMarkers = []string{"__deleted", "__op"}

func isFlattenedDelete(row *object) bool {
	return string(unquote(row.get("__deleted"))) == "true" || string(row.get("__op")) == `"d"`
}

// flattenedSource sets source to the members of an event's `source` that were added to its row,
// where they are called __source_lsn or just __lsn. __ts_ms is not one of them.
func flattenedSource(source, row *object) {
	source.parse(nil)
	for _, m := range row.members {
		name, added := bytes.CutPrefix(m.name, []byte(addedPrefix))
		if added && string(name) != "ts_ms" {
			source.members = append(source.members, member{bytes.TrimPrefix(name, []byte("source_")), m.value})
		}
	}
}

// deleteFinder finds the flattened deletes among payloads in JSON or, if a layout is selected, in Avro.
type deleteFinder struct {
	avro avroWriters
	row  object
	text []byte
}

// find returns those of rows that are deletes.
func (f *deleteFinder) find(payloads *array.Binary, rows []int32) (deletes map[int32]bool) {
	if len(rows) == 0 || !f.mayHaveMarkers(payloads, rows) {
		return nil
	}
	deletes = map[int32]bool{}
	for _, row := range rows {
		if f.isDelete(payloads.Value(int(row))) {
			deletes[row] = true
		}
	}
	return deletes
}

// mayHaveMarkers spares ordinary input the work for each row.
func (f *deleteFinder) mayHaveMarkers(payloads *array.Binary, rows []int32) bool {
	if writer := f.avro.current; writer != nil {
		return writer.err == nil && slices.ContainsFunc(writer.root.Fields, func(field avroschema.Field) bool {
			return slices.Contains(DeleteMarkers, field.Name)
		})
	}
	offsets := payloads.ValueOffsets()
	from := offsets[slices.Min(rows)] - offsets[0]
	to := offsets[slices.Max(rows)+1] - offsets[0]
	return bytes.Contains(payloads.ValueBytes()[from:to], []byte(addedPrefix))
}

func (f *deleteFinder) isDelete(payload []byte) bool {
	if writer := f.avro.current; writer != nil {
		f.text, _ = writer.root.AppendJSON(f.text[:0], payload) // the decoder reports the error
		payload = f.text
	}
	return mentionsDelete(payload) && json.Valid(payload) && f.row.parse(payload) && isFlattenedDelete(&f.row)
}

// mentionsDelete reports whether a marker in JSON text, at any depth, may have the value of a delete.
func mentionsDelete(text []byte) bool {
	for len(text) > 0 {
		_, text, _ = bytes.Cut(text, []byte(addedPrefix))
		for _, name := range [...]string{`deleted"`, `op"`} {
			rest, found := bytes.CutPrefix(text, []byte(name))
			rest = bytes.TrimPrefix(skipSeparators(rest), []byte(`"`))
			if found && len(rest) > 0 && (rest[0] == 't' || rest[0] == 'd') {
				return true
			}
		}
	}
	return false
}

// omitPlaceholders replaces Debezium's placeholders in the text columns of changes by null, and names
// those columns in the last one, so that the table keeps their values. It cannot keep a value that another
// column is computed from, which is reported as nulled instead.
func (u *upserts) omitPlaceholders(mem memory.Allocator, changes *codec.Decoded) {
	// Rebuild only the columns that may contain a placeholder, which one search of their bytes shows.
	var omitted []string // by row
	for i := range u.Columns {
		c := &u.Columns[i]
		texts, isText := changes.Columns[i].(*array.String)
		if !isText || c.Key || texts.NullN() == texts.Len() || !bytes.Contains(texts.ValueBytes(), []byte(unavailableText)) {
			continue
		}
		if omitted == nil {
			omitted = make([]string, texts.Len())
		}
		kept := array.NewStringBuilder(mem)
		for row := range texts.Len() {
			switch {
			case texts.IsNull(row):
			case texts.Value(row) != unavailableText:
				kept.Append(texts.Value(row))
				continue
			case c.Operand:
				changes.Nulled = append(changes.Nulled, codec.Reject{
					Row: changes.Rows[row], Reason: codec.Type, Text: omittedOperand(c).Error(),
				})
			default:
				omitted[row] += "," + string(c.Name)
			}
			kept.AppendNull()
		}
		changes.Columns[i] = kept.NewArray()
		kept.Release()
		texts.Release()
	}
	if omitted == nil {
		return
	}

	// Restore the order of the nulled values, and replace the column descriptor.ChangeOmitted.
	slices.SortStableFunc(changes.Nulled, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
	names := array.NewStringBuilder(mem)
	defer names.Release()
	for _, list := range omitted {
		names.Append(strings.TrimPrefix(list, ","))
	}
	last := len(changes.Columns) - 1
	changes.Columns[last].Release()
	changes.Columns[last] = names.NewArray()
}
