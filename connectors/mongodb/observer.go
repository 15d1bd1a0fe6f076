// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"
)

const (
	// A field gets a column once one in columnShare documents has it, or columnDocuments in all. Each
	// new column costs a snapshot, and until then _extra has the values.
	columnShare     = 100
	columnDocuments = 100
	// maxCandidates bounds observer.candidates. The counts start over when it is reached.
	maxCandidates = 1000
	// maxStoredFields keeps place.Wanted within the limit of a cursor.
	maxStoredFields = 100
)

// field is what is known about the values of a top-level field.
type field struct {
	name      string
	kinds     kindSet
	documents int
}

// observer finds the columns that a table needs, from all documents that the reader meets.
//
// The sample of describe misses most documents. So when a value needs a wider type, or a new field has
// become common, the reader passes its fields to describe through observations, and changes its catalog
// hash. A mirror then calls describe, changes the table, and starts another reader. The cursor keeps
// the wanted changes until then, because their documents are not read again after a restart.
type observer struct {
	// columns has those of the table, and then the wanted ones, which have no type.
	columns     []*column
	foldedNames map[string]bool
	// candidates has the fields that may get a column later. hasNewCounts means that one was counted.
	candidates   map[string]*field
	hasNewCounts bool
	// threshold is the count at which a candidate is wanted. It is 0 until one needs it.
	threshold int
	// changed means that the reader has yet to publish the fields.
	changed bool
}

func newObserver() *observer {
	return &observer{foldedNames: map[string]bool{}, candidates: map[string]*field{}, changed: true}
}

func (o *observer) add(c *column) {
	o.columns = append(o.columns, c)
	o.foldedNames[strings.ToLower(c.name)] = true
}

// observe takes a field of a document, and its column or nil.
func (o *observer) observe(c *column, name []byte, v bsoncore.Value) {
	if c != nil {
		o.widen(c, c.kindOf(v))
		return
	}
	kind := kindOf(v)
	if kind == 0 || len(o.columns) >= maxColumns {
		return
	}
	candidate := o.candidates[string(name)]
	if candidate == nil {
		if len(o.candidates) == maxCandidates {
			clear(o.candidates)
		}
		candidate = &field{name: string(name)}
		o.candidates[candidate.name] = candidate
	}
	candidate.kinds |= kind
	candidate.documents++
	o.hasNewCounts = true
}

func (o *observer) widen(c *column, kinds kindSet) {
	if kinds&^c.seen != 0 {
		o.changed = o.changed || typeFor(c.seen|kinds) != typeFor(c.seen)
		c.seen |= kinds
	}
}

// want asks for a column that holds some kinds, unless the field cannot have one.
func (o *observer) want(name string, kinds kindSet) {
	at := slices.IndexFunc(o.columns, func(c *column) bool { return c.name == name })
	switch {
	case at >= 0:
		o.widen(o.columns[at], kinds)
	case canBeColumn(name) && !o.foldedNames[strings.ToLower(name)] && len(o.columns) < maxColumns:
		o.add(&column{name: name, seen: kinds})
		o.changed = true
	}
}

// wantCommonFields asks for the columns of the candidates that have reached the threshold.
func (o *observer) wantCommonFields() {
	var common []string
	for name, candidate := range o.candidates {
		if candidate.documents >= o.threshold {
			common = append(common, name)
		}
	}
	slices.Sort(common)
	for _, name := range common {
		o.want(name, o.candidates[name].kinds)
	}
	o.hasNewCounts = false
}

// wantedField is a column that a mirror has yet to add or widen.
type wantedField struct {
	// Collection is from hashName.
	Collection uint32  `bson:"c"`
	Name       string  `bson:"n"`
	Kinds      kindSet `bson:"k"`
}

// wantStored repeats the wishes of an earlier reader about a collection.
func (o *observer) wantStored(stored []wantedField, collection uint32) {
	for _, wanted := range stored {
		if wanted.Collection == collection {
			o.want(wanted.Name, wanted.Kinds)
		}
	}
}

// appendWanted appends the columns that the table lacks, or that are too narrow.
func (o *observer) appendWanted(wanted []wantedField, collection uint32) []wantedField {
	for _, c := range o.columns {
		if c.typ == nil || typeFor(c.seen).sql != c.typ.sql {
			wanted = append(wanted, wantedField{collection, c.name, c.seen})
		}
	}
	return wanted
}

// publishFields passes the news of all observers to describe and to the cursor.
func (r *reader) publishFields(ctx context.Context) error {
	changed := false
	for name, c := range r.collections {
		for _, o := range c.observers {
			if o.hasNewCounts && o.threshold == 0 {
				size, err := r.db.Collection(name).EstimatedDocumentCount(ctx)
				if err != nil {
					return err
				}
				o.threshold = int(min(1+size/columnShare, columnDocuments))
			}
			if o.hasNewCounts {
				o.wantCommonFields()
			}
			changed = changed || o.changed
			o.changed = false
		}
	}
	if !changed {
		return nil
	}

	fields := map[string][]field{}
	var wanted []wantedField
	for _, name := range slices.Sorted(maps.Keys(r.collections)) {
		for _, o := range r.collections[name].observers {
			wanted = o.appendWanted(wanted, hashName(name))
			for _, c := range o.columns {
				fields[name] = append(fields[name], field{name: c.name, kinds: c.seen})
			}
		}
	}
	r.db.observations.set(r, fields)
	r.place.Wanted = wanted[:min(len(wanted), maxStoredFields)]
	r.schemaEvents++
	return nil
}

// observations has the fields that the open readers of a database know, by reader and collection.
// It is safe for concurrent use.
type observations struct {
	mu     sync.Mutex
	fields map[*reader]map[string][]field
}

// set takes ownership of fields.
func (o *observations) set(r *reader, fields map[string][]field) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.fields == nil {
		o.fields = map[*reader]map[string][]field{}
	}
	o.fields[r] = fields
}

func (o *observations) remove(r *reader) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.fields, r)
}

// of returns the fields of a collection. Each table may repeat one.
func (o *observations) of(collection string) (fields []field) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, byCollection := range o.fields {
		fields = append(fields, byCollection[collection]...)
	}
	return fields
}
