// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// A page of a snapshot ends at either of these sizes.
const (
	pageDocuments = 20_000
	pageBytes     = 64 << 20
)

// readPage continues or begins the snapshot of a collection, and ends it after the last page.
func (r *reader) readPage(ctx context.Context, c *collection) (err error) {
	continues := c.InSnapshot() && r.place.Scanning == c.Name() && !r.place.After.IsZero()
	if !continues {
		c.BeginSnapshot()
		r.place.Scanning, r.place.After = c.Name(), bson.RawValue{}
	}
	size := 0
	write := func(document bson.Raw) (full bool) {
		c.upsert(document)
		size += len(document)
		return size >= pageBytes
	}
	r.place.After, err = scan(ctx, r.db.Collection(c.Name()), r.place.After, pageDocuments, write)
	if err == nil && r.place.After.IsZero() {
		c.EndSnapshot()
		r.place.Scanning = ""
	}
	return err
}

// scan passes up to limit documents to visit, in the order of _id. It starts after a key unless that is zero, and
// stops early if visit reports that the page is full. It returns the last key, or zero at the end of the collection.
func scan(
	ctx context.Context, c *mongo.Collection, after bson.RawValue, limit int, visit func(bson.Raw) (full bool),
) (last bson.RawValue, _ error) {
	byID := bson.D{{Key: idField, Value: 1}}
	settings := options.Find().SetSort(byID).SetHint(byID).SetLimit(int64(limit + 1)).SetBatchSize(int32(limit + 1))
	if !after.IsZero() {
		// Unlike $gt, a bound of the index also finds the keys of other types. It includes the bound itself.
		settings.SetMin(bson.D{{Key: idField, Value: after}})
	}
	cursor, err := c.Find(ctx, bson.D{}, settings)
	if err != nil {
		return last, err
	}
	for visited := 0; last.IsZero() && cursor.Next(ctx); {
		if visited == 0 && cursor.Current.Lookup(idField).Equal(after) {
			continue
		}
		visited++
		if visit(cursor.Current) || visited == limit {
			last = cursor.Current.Lookup(idField)
			last.Value = bytes.Clone(last.Value)
		}
	}
	return last, cmp.Or(cursor.Err(), cursor.Close(ctx))
}
