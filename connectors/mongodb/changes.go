// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"
)

// awaitTime is how long the server waits for a change before the source counts as caught up.
const awaitTime = 250 * time.Millisecond

// lostPlaceCodes are CappedPositionLost, InvalidResumeToken, ChangeStreamFatalError and ChangeStreamHistoryLost.
var lostPlaceCodes = []int{136, 260, 280, 286}

// schemaOperations are the events after which the database has other collections.
var schemaOperations = []string{"create", "rename", "drop", "dropDatabase", "invalidate"}

// watch opens the stream after the resume token. If the server no longer has that place, it opens the stream
// at the present.
func (r *reader) watch(ctx context.Context) (err error) {
	pipeline := mongo.Pipeline{
		{{Key: "$match", Value: bson.M{"$or": bson.A{
			bson.M{"ns.coll": bson.M{"$in": slices.Sorted(maps.Keys(r.collections))}},
			bson.M{"operationType": bson.M{"$in": schemaOperations}},
		}}}},
		// With the description of an update, an event could exceed the size limit of a document.
		{{Key: "$project", Value: bson.M{"operationType": 1, "ns": 1, "collectionUUID": 1, "documentKey": 1, "fullDocument": 1}}},
	}
	settings := options.ChangeStream().
		SetFullDocument(options.UpdateLookup).SetShowExpandedEvents(true).SetMaxAwaitTime(awaitTime)
	resumes := len(r.place.Token) > 0
	if resumes {
		settings.SetStartAfter(r.place.Token)
	}
	r.stream, err = r.db.Watch(ctx, pipeline, settings)
	if resumes && hasCode(err, lostPlaceCodes...) {
		return r.startOver(ctx)
	}
	if err == nil {
		r.noteToken()
	}
	return err
}

// startOver discards the resume token, and has all collections read again.
func (r *reader) startOver(ctx context.Context) error {
	r.log.Warn("the oplog no longer has the changes after the stored position, so all collections are read again")
	r.closeStream()
	r.place.Token = nil
	if err := r.watch(ctx); err != nil {
		return err
	}
	for _, c := range r.collections {
		r.forget(c)
	}
	return r.listCollections(ctx)
}

// forget makes listCollections request a snapshot of a collection as soon as it exists.
func (r *reader) forget(c *collection) { r.place.incarnations[hashName(c.Name())] = 0 }

func (r *reader) noteToken() {
	if token := r.stream.ResumeToken(); len(token) > 0 {
		r.place.Token = bytes.Clone(token)
	}
}

func (r *reader) closeStream() {
	if r.stream == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = r.stream.Close(ctx) // the server drops an idle cursor by itself
	r.stream = nil
}

// readChanges applies one batch of the stream. The driver resumes it after a failover.
func (r *reader) readChanges(ctx context.Context) error {
	if r.stream == nil {
		if err := r.watch(ctx); err != nil {
			return err
		}
	}
	r.caughtUp = true
	for r.stream.TryNext(ctx) {
		r.caughtUp = false
		if err := r.apply(ctx, parseEvent(r.stream.Current)); err != nil {
			return err
		}
		if r.stream.RemainingBatchLength() == 0 {
			break
		}
	}
	switch err := r.stream.Err(); {
	case hasCode(err, lostPlaceCodes...):
		return r.startOver(ctx)
	case err != nil:
		return err
	}
	r.noteToken()
	if r.stream.ID() == 0 { // the database was dropped
		r.closeStream()
	}
	return nil
}

// event has the parts of a change event. They alias it.
type event struct {
	operation, collection string
	uuid, key, document   []byte
}

func parseEvent(raw []byte) (e event) {
	for name, value := range fieldsOf(raw) {
		switch string(name) {
		case "operationType":
			e.operation, _ = value.StringValueOK()
		case "ns":
			e.collection, _ = bsoncore.Document(value.Data).Lookup("coll").StringValueOK()
		case "collectionUUID":
			_, e.uuid, _ = value.BinaryOK()
		case "documentKey":
			e.key, _ = value.DocumentOK()
		case "fullDocument":
			e.document, _ = value.DocumentOK()
		}
	}
	return e
}

func (r *reader) apply(ctx context.Context, e event) error {
	c := r.collections[e.collection]
	switch {
	case slices.Contains(schemaOperations, e.operation):
		r.schemaEvents++
		if c != nil && e.operation == "rename" { // it may be back already, with changes from under its other name
			r.forget(c)
		}
		if c != nil || e.operation == "rename" {
			return r.listCollections(ctx)
		}
	case c == nil:
	case len(e.uuid) > 0 && r.place.incarnations[hashName(e.collection)] != crc32.ChecksumIEEE(e.uuid):
		// The snapshot of the present collection may be written already.
	case e.operation == "delete":
		c.delete(e.key)
	case len(e.document) > 0: // an update has none if a delete follows
		c.upsert(e.document)
	}
	return nil
}

// collectionMap maps a hash of the name of a collection to a number, and has a compact encoding for cursors.
type collectionMap map[uint32]uint32

func hashName(collection string) uint32 { return crc32.ChecksumIEEE([]byte(collection)) }

func (m collectionMap) encode() (encoded []byte) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		encoded = binary.LittleEndian.AppendUint64(encoded, uint64(name)<<32|uint64(m[name]))
	}
	return encoded
}

func decodeCollectionMap(encoded []byte) collectionMap {
	m := collectionMap{}
	for ; len(encoded) >= 8; encoded = encoded[8:] {
		word := binary.LittleEndian.Uint64(encoded)
		m[uint32(word>>32)] = uint32(word)
	}
	return m
}

// listCollections requests a snapshot of each collection that has been replaced. One that is missing keeps
// its rows, because it may return.
func (r *reader) listCollections(ctx context.Context) error {
	found, err := r.db.ListCollectionSpecifications(ctx, bson.M{"name": bson.M{"$in": slices.Sorted(maps.Keys(r.collections))}})
	if err != nil {
		return err
	}
	present := map[string]uint32{}
	for _, c := range found {
		if c.Type == "collection" && c.UUID != nil {
			present[c.Name] = crc32.ChecksumIEEE(c.UUID.Data)
		}
	}
	next := collectionMap{}
	for name, c := range r.collections {
		former, wasFollowed := r.place.incarnations[hashName(name)]
		current, exists := present[name]
		switch {
		case !exists:
			c.ReportUnread("the database has no such collection, or it is a view or a time series")
		case c.hasOtherKey:
			c.ReportUnread("deletes are missed, because they name only the _id; make that the PRIMARY KEY")
		default:
			c.ReportUnread("")
		}
		if exists && wasFollowed && current != former {
			c.RequestSnapshot()
		}
		next[hashName(name)] = current
	}
	r.place.incarnations, r.place.Incarnations = next, next.encode()
	return nil
}
