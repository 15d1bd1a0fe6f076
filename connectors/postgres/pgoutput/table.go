// SPDX-License-Identifier: Apache-2.0

package pgoutput

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// NewTable returns a table without columns.
func NewTable(oid uint32, schema, name string) *Table {
	names := jsontext.AppendString([]byte(`","schema":`), schema)
	names = jsontext.AppendString(append(names, `,"table":`...), name)
	return &Table{OID: oid, Schema: schema, Name: name, names: names}
}

// AddColumn appends a column. The type of a domain is its base type.
func (t *Table) AddColumn(name string, typeOID uint32) { t.addColumn(name, false, typeOf(typeOID)) }

func (t *Table) addColumn(name string, key bool, typ columnType) {
	member := append(jsontext.AppendString(nil, name), ':')
	t.Columns = append(t.Columns, Column{Name: name, Key: key, member: member, columnType: typ})
}

// Index returns the position of a column, or -1.
func (t *Table) Index(name string) int {
	return slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == name })
}

// SameForm reports whether two columns convert their values alike.
func (c *Column) SameForm(other *Column) bool { return c.columnType == other.columnType }

// AppendRead appends the event for a row of a snapshot.
func (t *Table) AppendRead(dst []byte, row []capture.Field) []byte {
	dst = append(append(dst, `{"op":"read`...), t.names...)
	c := Change{Table: t, Event: append(dst, `,"row":`...)}
	c.appendTuple(row, 'N')
	return append(c.Event, `,"old":null}`...)
}

// KeyOf returns the key that some columns of a tuple form. It is empty if one is -1 or has no text.
func KeyOf(tuple []capture.Field, columns []int) Key {
	var key []byte
	for _, i := range columns {
		if i < 0 || i >= len(tuple) || tuple[i].Kind != capture.Text {
			return ""
		}
		key = append(append(key, 0), tuple[i].Text...)
	}
	return Key(key)
}

// Converter returns a function that appends a value of the column in the JSON that a SQL table expects. If
// fits is false, that table is likely to reject every value.
func (c *Column) Converter(to descriptor.CapturedColumn) (convert func(dst, text []byte) []byte, fits bool) {
	t := c.columnType
	switch {
	case to.Form == descriptor.FormText && !to.List:
		return asString.append, true
	case t.form == asJSON && !t.array:
		return t.append, true
	case to.Form == descriptor.FormText: // the column may be an array of a type that is not built in
		return appendTextArray, true
	case to.Form == descriptor.FormTime && (t.form == asTimestamp || t.form == asDate):
		t.form = asInstant
	}
	return t.append, t == columnType{naturalForms[to.Form], to.List}
}

var naturalForms = map[descriptor.ValueForm]form{
	descriptor.FormNumber: asNumber, descriptor.FormBool: asBool, descriptor.FormBytes: asBytes, descriptor.FormTime: asInstant,
	descriptor.FormNested: asJSON,
}

// appendTextArray appends an array of strings, or a string if the text is no array.
func appendTextArray(dst, text []byte) []byte {
	converted := asString.appendArray(dst, text)
	if bytes.HasSuffix(text, []byte("}")) && json.Valid(converted[len(dst):]) {
		return converted
	}
	return asString.append(dst, text)
}
