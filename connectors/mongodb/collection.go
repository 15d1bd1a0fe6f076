// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// collection converts the documents of a followed collection into the rows of its SQL tables.
type collection struct {
	*sdk.Table
	tables []*table
	// observers has those of the tables with inferred columns.
	observers []*observer
	// hasOtherKey means that some table is not keyed by _id, which is all that a delete has.
	hasOtherKey bool
	// declaredKeyType encodes an _id that the user has declared as a VARCHAR. It is nil until
	// the first _id whose text depends on it, and is chosen so that this one gets its plain text.
	declaredKeyType *columnType
}

// table is a SQL table that follows a collection.
type table struct {
	*sdk.Table
	layout
	collection *collection
	// declaredNames has the lower-case names of the columns without an inferred type. They match a
	// field in any case.
	declaredNames      map[string]bool
	hasDeclaredTextKey bool
	// observer is nil unless the columns are inferred.
	observer *observer

	row, extra []byte
}

func newCollection(followed *sdk.Table) *collection {
	c := &collection{Table: followed}
	for _, part := range followed.Split() {
		t := newTable(c, part)
		c.tables = append(c.tables, t)
		if t.observer != nil {
			c.observers = append(c.observers, t.observer)
		}
	}
	c.hasOtherKey = slices.ContainsFunc(followed.Columns(), func(c descriptor.CapturedColumn) bool {
		return c.Key && c.Name != idField
	})
	return c
}

func (c *collection) upsert(document []byte) {
	for _, t := range c.tables {
		t.Upsert(t.rowOf(document))
	}
}

func (c *collection) delete(key []byte) {
	for _, t := range c.tables {
		t.Delete(t.rowOf(key))
	}
}

// keyTypeFor returns declaredKeyType, and first sets it if the text of an _id depends on it.
func (c *collection) keyTypeFor(id bsoncore.Value) *columnType {
	if c.declaredKeyType != nil {
		return c.declaredKeyType
	}
	own, other := typeFor(allKinds), typeFor(kindString)
	if id.Type == bsoncore.TypeString {
		own, other = other, own
	}
	if !bytes.Equal(own.keyText(id), other.keyText(id)) {
		c.declaredKeyType = own
	}
	return own
}

func newTable(c *collection, part *sdk.Table) *table {
	t := &table{Table: part, collection: c, columns: map[string]*column{}, declaredNames: map[string]bool{}}
	isInferred := slices.ContainsFunc(part.Columns(), func(c descriptor.CapturedColumn) bool {
		return c.SourceType == typeExtra
	})
	if isInferred {
		t.observer = newObserver()
	}
	for _, captured := range part.Columns() {
		if captured.Name == extraColumn {
			t.hasExtra = true
			continue
		}
		if t.columns[captured.Name] != nil { // a mirror has added it for the text of the values
			continue
		}
		added := &column{name: captured.Name}
		t.columns[added.name] = added
		isTextKey := added.isKey() && captured.Form == descriptor.FormText
		if captured.SourceType != "" || isInferred && isTextKey { // the guessed key has no source type
			added.typ = typeNamed(captured.SourceType)
		}
		switch {
		case added.typ == nil:
			t.declaredNames[strings.ToLower(added.name)] = true
			t.hasDeclaredTextKey = t.hasDeclaredTextKey || isTextKey
		case isInferred:
			added.seen = added.typ.implies
			t.observer.add(added)
		}
	}
	return t
}

// rowOf returns the JSON of a document. It is valid until the next call.
func (t *table) rowOf(document []byte) []byte {
	t.row = append(t.row[:0], '{')
	t.extra = t.split(t.extra[:0], document, t.addField)
	if len(t.extra) > 0 {
		t.row = append(appendName(t.row, []byte(extraColumn)), t.extra...)
	}
	t.row = append(t.row, '}')
	return t.row
}

func (t *table) addField(c *column, name []byte, v bsoncore.Value) {
	if t.observer != nil {
		t.observer.observe(c, name, v)
	}
	switch {
	case c != nil && c.isKey() && t.hasDeclaredTextKey:
		t.row = appendKey(appendName(t.row, name), t.collection.keyTypeFor(v), v)
	case c != nil:
		t.row = c.appendJSON(appendName(t.row, name), v)
	case len(t.declaredNames) > 0 && t.declaredNames[strings.ToLower(string(name))]:
		t.row = appendColumn(appendName(t.row, name), v)
	}
}
