// SPDX-License-Identifier: Apache-2.0

package main

import (
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"
)

const (
	idField     = "_id"
	extraColumn = "_extra"
	// unfitJSON is rejected by every column but a VARCHAR. The host then stores null, and marks the table.
	unfitJSON = "{}"
)

// layout divides a document between the columns of a table and the column _extra, so that no value
// is lost, whichever types were inferred.
//
// A column shows its field if it can. _extra has each field that a sink could not restore from a
// column, with its BSON type. With the BIGINT column n:
//
//	document        n                    _extra
//	{n: 1}          1                    null
//	{n: 1, x: 2}    1                    {"x":2}
//	{n: 1.0}        1                    {"n":1.0}
//	{n: null}       null                 {"n":null}
//	{n: "one"}      null, with a mark    {"n":"one"}
//
// The reader and the checksums both use it, and documentWriter reverses it.
type layout struct {
	columns  map[string]*column
	hasExtra bool
}

// column is a column of a layout.
type column struct {
	name string
	// typ is nil if the user has declared the type. The host then converts the values, or rejects them.
	typ *columnType
	// seen has the kinds of the values that a reader has met.
	seen kindSet
}

// split calls visit for each field of a document, with its column or nil. It appends the JSON of
// _extra to dst, unless that is null.
func (l *layout) split(dst, document []byte, visit func(c *column, name []byte, v bsoncore.Value)) []byte {
	start := len(dst)
	dst = append(dst, '{')
	for name, value := range fieldsOf(document) {
		c := l.columns[string(name)]
		visit(c, name, value)
		if l.hasExtra && (c == nil || c.needsExtra(value)) {
			dst = appendExact(appendName(dst, name), value)
		}
	}
	if len(dst) == start+1 {
		return dst[:start]
	}
	return append(dst, '}')
}

func (c *column) isKey() bool { return c.name == idField }

func (c *column) kindOf(v bsoncore.Value) kindSet {
	if c.isKey() {
		return keyKindOf(v)
	}
	return kindOf(v)
}

func (c *column) needsExtra(v bsoncore.Value) bool {
	switch {
	case c.typ == nil:
		return false
	case c.isKey() && c.typ.isText():
		return canonicalID(v).Type != v.Type
	}
	kind := c.kindOf(v)
	return kind == 0 || !c.typ.holds(v, kind) || !c.typ.restores(v)
}

// fits reports whether a column of an inferred type can show a value.
func (c *column) fits(v bsoncore.Value) bool {
	kind := c.kindOf(v)
	return kind == 0 || c.typ.holds(v, kind)
}

// appendJSON appends the JSON that sdk.Table expects for the column.
func (c *column) appendJSON(dst []byte, v bsoncore.Value) []byte {
	switch {
	case c.typ == nil:
	case c.isKey() && c.typ.isText():
		return appendKey(dst, c.typ, v)
	case !c.fits(v):
		return append(dst, unfitJSON...)
	}
	return appendColumn(dst, v)
}

// appendKey appends the text of an _id as a JSON string.
func appendKey(dst []byte, t *columnType, id bsoncore.Value) []byte {
	if id.Type == bsoncore.TypeObjectID && t.source != typeString { // the usual case needs no allocation
		return appendHex(dst, id.Data)
	}
	return appendText(dst, t.keyText(id))
}
