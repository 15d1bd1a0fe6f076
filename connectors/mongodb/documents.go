// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// maxDocumentBytes is the limit of the server.
const maxDocumentBytes = 16 << 20

// documentWriter converts the rows of a sink into documents.
type documentWriter struct {
	columns []sinkColumn
	// key has the indexes of the columns that make the _id. deleted is that of descriptor.DeletedValue, or -1.
	key     []int
	deleted int
	// fromMongoDB means that the rows were made by a layout. extra is the index of its _extra, or -1.
	fromMongoDB bool
	extra       int
	warnings    *sdk.Warnings
	// truncated means that a time has lost a fraction of a millisecond.
	truncated bool
}

// sinkColumn is one of the values of a sink.
type sinkColumn struct {
	name string
	// typ is nil unless the values are those of a column that describe has inferred.
	typ *columnType
	// isTimeText means that times arrive as text, because some exceed a TIMESTAMP.
	isTimeText bool
}

// sinkColumnsOf returns the values of a sink, and the index of an inferred _extra or -1.
func sinkColumnsOf(r sdk.SinkRequest) (columns []sinkColumn, extra int) {
	for _, c := range r.Values {
		if c.Name != descriptor.DeletedValue { // it is the last one
			columns = append(columns, sinkColumn{name: c.Name})
		}
	}
	if r.Target == nil {
		return columns, -1
	}
	isInferred := r.Target.SourceKind == connectorKind
	extra = slices.IndexFunc(r.Target.Columns, func(c descriptor.TargetColumn) bool {
		return isInferred && c.SourceType == typeExtra
	})
	for i, c := range r.Target.Columns {
		columns[i].isTimeText = c.AsText && (c.Type == "TIMESTAMP" || c.Type == "DATE")
		isGuess := extra >= 0 && c.Name == idField
		if isInferred && (c.SourceType != "" || isGuess) {
			columns[i].typ = typeNamed(c.SourceType)
		}
	}
	return columns, extra
}

func newDocumentWriter(r sdk.SinkRequest) (documentWriter, error) {
	w := documentWriter{
		deleted: r.ValueIndex(descriptor.DeletedValue), warnings: r.Warnings,
		fromMongoDB: r.Target != nil && r.Target.SourceKind == connectorKind,
	}
	w.columns, w.extra = sinkColumnsOf(r)

	var key []string
	if text := r.Options[keyOption]; text != "" && json.Unmarshal([]byte(text), &key) != nil {
		return w, errors.New("'" + keyOption + "' is not a JSON array of column names")
	}
	hasID := r.ValueIndex(idField) >= 0
	if len(key) == 0 && hasID && w.deleted < 0 {
		key = []string{idField}
	}
	if hasID && !slices.Equal(key, []string{idField}) {
		return w, errors.New("the value _id is not the key, from which the sink makes the _id; give it another name in VALUES")
	}
	for _, name := range key {
		at := r.ValueIndex(name)
		if at < 0 {
			return w, fmt.Errorf("VALUES lacks the column %q of the key", name)
		}
		w.key = append(w.key, at)
	}
	return w, nil
}

// change is the write for one row. filter is nil for an insert, and document is nil for a delete.
type change struct{ filter, document bson.Raw }

// changeOf returns an error that quotes no value if the row cannot be written.
func (w *documentWriter) changeOf(p sdk.Payloads, row int) (c change, err error) {
	document := make(bson.D, 0, len(w.columns)+1)
	if len(w.key) > 0 || w.deleted >= 0 {
		id, err := w.idOf(p, row)
		if err != nil {
			return c, err
		}
		// Without $eq, an object in a key could act as an operator.
		c.filter, err = bson.Marshal(bson.D{{Key: idField, Value: bson.D{{Key: "$eq", Value: id}}}})
		if err != nil {
			return c, errFieldName
		}
		document = append(document, bson.E{Key: idField, Value: id})
	}
	if w.deleted >= 0 && p.Value(w.deleted).(*array.Boolean).Value(row) {
		return c, nil
	}

	document, err = w.appendFields(document, p, row)
	if err != nil {
		return c, err
	}
	c.document, err = bson.Marshal(document)
	switch {
	case err != nil:
		return c, errFieldName
	case len(c.document) > maxDocumentBytes:
		return c, fmt.Errorf("the document has %d bytes, the limit is %d", len(c.document), maxDocumentBytes)
	}
	return c, nil
}

var errFieldName = errors.New("the name of a field contains NUL")

// appendFields completes a document that has at most its _id. The fields of _extra replace those of
// the columns. They come last and in their own order, so that the copy has the same checksum.
func (w *documentWriter) appendFields(document bson.D, p sdk.Payloads, row int) (_ bson.D, err error) {
	var extra bson.D
	if w.extra >= 0 && p.Value(w.extra).IsValid(row) {
		extra, err = parseExtra(p.Value(w.extra).ValueStr(row))
		if err != nil {
			return nil, err
		}
	}
	if len(w.key) > 0 && len(extra) > 0 && extra[0].Key == idField && w.columns[w.key[0]].name == idField {
		document[0], extra = extra[0], extra[1:]
	}
	for i, c := range w.columns {
		if c.name == idField || i == w.extra || slices.ContainsFunc(extra, func(e bson.E) bool { return e.Key == c.name }) {
			continue
		}
		value := w.columnValue(p, i, row)
		if value != nil || !w.fromMongoDB { // otherwise the source lacks the field
			document = append(document, bson.E{Key: c.name, Value: value})
		}
		if w.truncated {
			w.truncated = false
			w.warnings.Set(c.name,
				"the times of column "+c.name+" lose their fractions of a millisecond; cast it to text to keep them")
		}
	}
	return append(document, extra...), nil
}

// idOf returns the value of a key with one column, and a document with the columns of a longer one. The
// empty key of an aggregate becomes null, as in MongoDB's $group.
func (w *documentWriter) idOf(p sdk.Payloads, row int) (any, error) {
	var id bson.D
	for _, i := range w.key {
		id = append(id, bson.E{Key: w.columns[i].name, Value: w.columnValue(p, i, row)})
	}
	if w.truncated { // two rows could get the same _id
		w.truncated = false
		return nil, errors.New("the key has a time with a fraction of a millisecond; cast it to text")
	}
	switch len(id) {
	case 0:
		return nil, nil
	case 1:
		return id[0].Value, nil
	}
	return id, nil
}

func (w *documentWriter) columnValue(p sdk.Payloads, column, row int) any {
	c, value := w.columns[column], w.valueOf(p.Value(column), row)
	text, isText := value.(string)
	switch {
	case isText && c.typ != nil && c.name == idField:
		return rawValue(c.typ.parseKey(text))
	case isText && c.isTimeText:
		return w.timeOf(text)
	case c.typ != nil:
		return c.typ.restore(value)
	}
	return value
}

// timeOf parses the text of a time in UTC. It keeps a text that is no time, such as infinity.
func (w *documentWriter) timeOf(text string) any {
	for _, layout := range []string{time.RFC3339, time.DateTime, time.DateOnly} {
		t, err := time.Parse(layout, strings.TrimSuffix(text, "+00"))
		if err == nil {
			return w.noteFraction(t)
		}
	}
	return text
}

// noteFraction returns t, and sets truncated if a date cannot hold it.
func (w *documentWriter) noteFraction(t time.Time) time.Time {
	w.truncated = w.truncated || t.Nanosecond()%int(time.Millisecond) != 0
	return t
}

// valueOf returns an element of an Arrow array as a value that the driver encodes.
func (w *documentWriter) valueOf(values arrow.Array, i int) any {
	if values.IsNull(i) {
		return nil
	}
	switch values := values.(type) {
	case *array.Int8:
		return int32(values.Value(i))
	case *array.Uint8:
		return int32(values.Value(i))
	case *array.Float32:
		return float64(values.Value(i))
	case *array.Float64:
		return values.Value(i)
	case *array.Uint64:
		if values.Value(i) > math.MaxInt64 {
			return decimalOf(values.ValueStr(i))
		}
		return int64(values.Value(i))
	case *array.Decimal128:
		return decimalOf(values.Value(i).ToString(values.DataType().(*arrow.Decimal128Type).Scale))
	case *array.Date32:
		return values.Value(i).ToTime()
	case *array.Timestamp:
		return w.noteFraction(time.Unix(0, int64(values.Value(i))))
	case *array.Struct:
		document := bson.D{}
		for n, field := range values.DataType().(*arrow.StructType).Fields() {
			document = append(document, bson.E{Key: field.Name, Value: w.valueOf(values.Field(n), i)})
		}
		return document
	case *array.Map:
		document := bson.D{}
		from, to := values.ValueOffsets(i)
		for n := int(from); n < int(to); n++ {
			document = append(document, bson.E{Key: values.Keys().ValueStr(n), Value: w.valueOf(values.Items(), n)})
		}
		return document
	case array.ListLike:
		list := bson.A{}
		from, to := values.ValueOffsets(i)
		for n := int(from); n < int(to); n++ {
			list = append(list, w.valueOf(values.ListValues(), n))
		}
		return list
	}
	return values.GetOneForMarshal(i) // a boolean, another integer, a text or bytes
}

// decimalOf keeps a number as text if it has more than the 34 digits of MongoDB's decimals.
func decimalOf(text string) any {
	number, err := bson.ParseDecimal128(text)
	if err != nil {
		return text
	}
	return number
}
