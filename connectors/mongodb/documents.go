// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/hex"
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
	// names has the columns, and sourceTypes their types if they come from another MongoDB database.
	names, sourceTypes []string
	// key has the indexes of the columns that make the _id. deleted is that of descriptor.DeletedValue, or -1.
	key      []int
	deleted  int
	warnings *sdk.Warnings
	// truncated is set by valueOf when it drops a fraction of a millisecond.
	truncated bool
}

func newDocumentWriter(r sdk.SinkRequest) (documentWriter, error) {
	w := documentWriter{deleted: r.ValueIndex(descriptor.DeletedValue), warnings: r.Warnings}
	for _, c := range r.Values {
		if c.Name != descriptor.DeletedValue { // it is the last one
			w.names = append(w.names, c.Name)
		}
	}
	if r.Target != nil && r.Target.SourceKind == "mongodb" {
		for _, c := range r.Target.Columns {
			w.sourceTypes = append(w.sourceTypes, c.SourceType)
		}
	}

	var key []string
	if text := r.Options[keyOption]; text != "" && json.Unmarshal([]byte(text), &key) != nil {
		return w, errors.New("'" + keyOption + "' is not a JSON array of column names")
	}
	hasID := slices.Contains(w.names, idField)
	if len(key) == 0 && hasID {
		key = []string{idField}
	}
	if hasID && !slices.Equal(key, []string{idField}) {
		return w, errors.New("the value _id is not the key, from which the sink makes the _id; give it another name in VALUES")
	}
	for _, name := range key {
		at := slices.Index(w.names, name)
		if at < 0 {
			return w, fmt.Errorf("VALUES lacks the column %q of the key", name)
		}
		w.key = append(w.key, at)
	}
	return w, nil
}

// change is the write for one row. filter is nil without a key, and document is nil for a delete.
type change struct{ filter, document bson.Raw }

// changeOf returns an error that quotes no value if the row cannot be written.
func (w *documentWriter) changeOf(p sdk.Payloads, row int) (c change, _ error) {
	document := make(bson.D, 0, len(w.names)+1)
	deletes := w.deleted >= 0 && p.Value(w.deleted).(*array.Boolean).Value(row)
	if len(w.key) > 0 {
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
	if deletes && c.filter == nil {
		return c, errors.New("a delete needs a key")
	} else if deletes {
		return c, nil
	}

	for i, name := range w.names {
		value := w.columnValue(p, i, row)
		extra, isDocument := value.(bson.D)
		switch {
		case name == idField:
		case value == nil && w.sourceTypes != nil: // in the source, most such fields are missing
		case isDocument && w.sourceTypes != nil && w.sourceTypes[i] == typeExtra:
			document = append(document, extra...)
		default:
			document = append(document, bson.E{Key: name, Value: value})
		}
		if w.truncated {
			w.truncated = false
			w.warnings.Set(name,
				"the times of column "+name+" lose their fractions of a millisecond; cast it to text to keep them")
		}
	}
	var err error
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

// idOf returns the value of a key with one column, and otherwise a document with its columns.
func (w *documentWriter) idOf(p sdk.Payloads, row int) (any, error) {
	var id bson.D
	for _, i := range w.key {
		id = append(id, bson.E{Key: w.names[i], Value: w.columnValue(p, i, row)})
	}
	if w.truncated { // two rows could get the same _id
		w.truncated = false
		return nil, errors.New("the key has a time with a fraction of a millisecond; cast it to text")
	}
	if len(id) == 1 {
		return id[0].Value, nil
	}
	return id, nil
}

func (w *documentWriter) columnValue(p sdk.Payloads, column, row int) any {
	value := w.valueOf(p.Value(column), row)
	if w.sourceTypes != nil {
		return restore(value, w.sourceTypes[column])
	}
	return value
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
		t := time.Unix(0, int64(values.Value(i)))
		w.truncated = w.truncated || t.Nanosecond()%int(time.Millisecond) != 0
		return t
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

// restore reverses appendColumn. It returns a value as it is if that cannot have had the source type.
func restore(value any, sourceType string) any {
	if n, ok := value.(int64); ok && sourceType == typeInt && n == int64(int32(n)) {
		return int32(n)
	}
	text, ok := value.(string)
	if !ok {
		return value
	}
	switch sourceType {
	case typeObjectID:
		id, err := bson.ObjectIDFromHex(text)
		if err == nil {
			return id
		}
	case typeUUID:
		id, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
		if err == nil && len(id) == 16 {
			return bson.Binary{Subtype: bson.TypeBinaryUUID, Data: id}
		}
	case typeDecimal:
		return decimalOf(text)
	case typeJSON, typeExtra:
		var wrapped bson.D
		if json.Valid([]byte(text)) && bson.UnmarshalExtJSON([]byte(`{"v":`+text+`}`), false, &wrapped) == nil {
			return wrapped[0].Value
		}
	}
	return value
}
