// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// turnTime is how long snapshots and changes may each delay the other. A long snapshot could otherwise outlast
// the oplog, and would start over forever.
const turnTime = 5 * time.Second

// reportInterval separates the reports of the log position.
const reportInterval = 500 * time.Millisecond

// reader follows the collections of a database. One change stream has the changes of all of them.
//
// A snapshot reads its collection in pages, in the order of _id, without a transaction. The stream is opened
// first, and all requests share a causally consistent session. So a page is at least as new as the changes
// before it, and whatever happens to a document after its page is still to come in the stream. Each change has
// the whole document, so the table ends up equal to its collection.
type reader struct {
	db      *database
	session *mongo.Session
	log     *slog.Logger

	// stream is nil before the first Read, and after the server has ended it.
	stream      *mongo.ChangeStream
	collections map[string]*collection
	place       place
	// caughtUp is whether the stream has had no more changes when it was last read. turnBegan is when
	// it has last got its turn, or has given it up.
	caughtUp, streaming bool
	turnBegan           time.Time

	// run and schemaEvents make the catalog hash. The count grows whenever describe may find other
	// tables or columns than before.
	run          string
	schemaEvents int
	// reportedAt is when the log position was last reported.
	reportedAt time.Time
}

// place is the cursor of a reader, which is stored as BSON.
type place struct {
	// Token is the resume token of the stream.
	Token bson.Raw `bson:"token,omitempty"`
	// Scanning names the collection of the running snapshot, and After is the last _id that it has read.
	Scanning string        `bson:"scanning,omitempty"`
	After    bson.RawValue `bson:"after,omitempty"`
	// Incarnations is the encoding of incarnations.
	Incarnations []byte `bson:"incarnations,omitempty"`
	// KeyTypes is a collectionMap with the kinds that each collection.declaredKeyType implies.
	KeyTypes []byte `bson:"key_types,omitempty"`
	// Wanted has the changes of the columns that a mirror has yet to make.
	Wanted []wantedField `bson:"wanted,omitempty"`

	// incarnations has a hash of the UUID of each followed collection, or 0 if it is missing. The UUID
	// changes if the collection is replaced, as by a restore, or if the client gets another server.
	incarnations collectionMap
}

// Open implements sdk.Reader.
func (r *reader) Open(ctx context.Context, request sdk.SourceRequest) (err error) {
	r.log, r.run = request.Environment.Log, rand.Text()
	r.db, err = openDatabase(request.Client[addrOption])
	if err != nil {
		return err
	}
	server, err := r.db.hello(ctx)
	if err != nil {
		return err
	}
	if err := server.checkSource(); err != nil {
		return err
	}
	r.session, err = r.db.Client().StartSession()
	return err
}

// Read implements sdk.Reader. Each call reads a batch of changes, a page of a snapshot, or both.
func (r *reader) Read(ctx context.Context, cursor []byte, out *sdk.Output) error {
	ctx = mongo.NewSessionContext(ctx, r.session)
	if r.collections == nil {
		if err := r.start(ctx, cursor, out); err != nil {
			return err
		}
	}
	if r.nextSnapshot(out) == nil || r.streamsNow() {
		if err := r.readChanges(ctx); err != nil {
			return err
		}
	}
	if len(r.place.Token) == 0 { // there is no place to store yet
		return nil
	}
	if c := r.nextSnapshot(out); c != nil && !r.streamsNow() {
		if err := r.readPage(ctx, c); err != nil {
			return err
		}
	}
	if err := r.publishFields(ctx); err != nil {
		return err
	}
	out.SetCatalogHash(fmt.Sprintf("%.8s-%d", r.run, r.schemaEvents))
	if time.Since(r.reportedAt) > reportInterval {
		r.reportedAt = time.Now()
		out.SetLogPosition(tokenTime(r.place.Token))
	}
	return r.checkpoint(out)
}

func (r *reader) start(ctx context.Context, cursor []byte, out *sdk.Output) error {
	if len(cursor) > 0 && bson.Unmarshal(cursor, &r.place) != nil {
		return sdk.Definitive(errors.New("the stored position is not that of a MongoDB source; reset the ingestor"))
	}
	r.place.incarnations = decodeCollectionMap(r.place.Incarnations)
	r.collections = map[string]*collection{}
	keyTypes := decodeCollectionMap(r.place.KeyTypes)
	for _, t := range out.Tables() {
		c := newCollection(t)
		r.collections[t.Name()] = c
		if kinds := keyTypes[hashName(t.Name())]; kinds != 0 {
			c.declaredKeyType = typeFor(kindSet(kinds))
		}
		for _, o := range c.observers {
			o.wantStored(r.place.Wanted, hashName(t.Name()))
		}
	}
	if err := r.publishFields(ctx); err != nil {
		return err
	}
	// A collection that is created after this list has its event in the stream.
	if err := r.watch(ctx); err != nil {
		return err
	}
	r.turnBegan = time.Now()
	return r.listCollections(ctx)
}

// streamsNow reports whether it is the turn of the stream while a snapshot is needed. That lasts until the
// stream has caught up, or for turnTime. A snapshot cannot start before the stream has a resume token.
func (r *reader) streamsNow() bool {
	if len(r.place.Token) == 0 {
		return true
	}
	if r.streaming && r.caughtUp || time.Since(r.turnBegan) > turnTime {
		r.streaming, r.caughtUp, r.turnBegan = !r.streaming, false, time.Now()
	}
	return r.streaming
}

// nextSnapshot returns the collection whose snapshot is running, or else the first that needs one, or nil.
func (r *reader) nextSnapshot(out *sdk.Output) *collection {
	if c := r.collections[r.place.Scanning]; c != nil && c.NeedsSnapshot() {
		return c
	}
	for _, t := range out.Tables() {
		if t.NeedsSnapshot() {
			return r.collections[t.Name()]
		}
	}
	return nil
}

// maxStoredIDBytes keeps a cursor within its limit. A snapshot that is at a longer _id starts over after a crash.
const maxStoredIDBytes = 16 << 10

func (r *reader) checkpoint(out *sdk.Output) error {
	keyTypes := collectionMap{}
	for name, c := range r.collections {
		if c.declaredKeyType != nil {
			keyTypes[hashName(name)] = uint32(c.declaredKeyType.implies)
		}
	}
	stored := r.place
	stored.KeyTypes = keyTypes.encode()
	if len(stored.After.Value) > maxStoredIDBytes {
		stored.Scanning, stored.After = "", bson.RawValue{}
	}
	cursor, err := bson.Marshal(stored)
	if err != nil {
		return err
	}
	return out.Checkpoint(cursor)
}

// Close implements sdk.Reader.
func (r *reader) Close() error {
	r.closeStream()
	if r.session != nil {
		r.session.EndSession(context.Background()) // without a transaction, it sends no request
	}
	if r.db != nil {
		r.db.observations.remove(r)
	}
	r.db.release()
	return nil
}
