// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// namespaceExists is the code of the error for a collection that was created meanwhile.
const namespaceExists = 48

// rejections has the codes of the errors that concern only one document. The server's own messages quote values.
var rejections = map[int]string{
	2:     "the document has a value that the server refuses",
	15:    "the document is nested too deeply",
	52:    "the document has a field name that starts with $",
	53:    "the _id has a type that the server refuses",
	121:   "the document fails the validation of the collection",
	171:   "the document has several arrays in one index",
	10334: "the document is too large",
	11000: "duplicate key in a unique index",
	16755: "the document has an invalid value for a geospatial index",
}

// sink writes each row as a document. A row with a key replaces or deletes the document with that _id, so
// writing it twice is harmless.
type sink struct {
	db         *database
	collection *mongo.Collection
	documents  documentWriter
	// mustExist means that the emitter has CREATE IF MISSING. A write would create a dropped collection again,
	// and so hide that the earlier rows are gone.
	mustExist bool
}

// Open implements sdk.Sink.
func (s *sink) Open(ctx context.Context, r sdk.SinkRequest) (err error) {
	s.documents, err = newDocumentWriter(r)
	if err != nil {
		return sdk.Definitive(err)
	}
	s.db, err = openDatabase(r.Client[addrOption])
	if err != nil {
		return err
	}
	name := collectionName(r.Options[descriptor.TableOption])
	s.collection = s.db.Collection(name)
	if r.Target != nil && len(r.Target.Source.Client) > 0 {
		if err := s.checkLoop(ctx, r.Target.Source.Client[addrOption]); err != nil {
			return err
		}
	}

	s.mustExist = r.Target != nil
	exists, err := s.exists(ctx)
	switch {
	case err != nil || exists || !s.mustExist:
		return err
	case !r.Target.MayCreate:
		return sdk.MissingTarget(name)
	}
	err = s.db.CreateCollection(ctx, name)
	if hasCode(err, namespaceExists) {
		return nil
	}
	return err
}

func (s *sink) exists(ctx context.Context) (bool, error) {
	names, err := s.db.ListCollectionNames(ctx, bson.M{"name": s.collection.Name()})
	return len(names) > 0, err
}

// collectionName removes the quotes that a mirror puts around a name. Dots are part of the name.
func collectionName(option string) string {
	if parts := descriptor.SplitTableName(option); len(parts) == 1 {
		return parts[0]
	}
	return option
}

// checkLoop refuses to write to the database that the sink's mirror reads.
func (s *sink) checkLoop(ctx context.Context, sourceAddr string) error {
	source, err := openDatabase(sourceAddr)
	if err != nil {
		return err
	}
	defer source.release()
	if source.Name() != s.db.Name() {
		return nil
	}
	theirs, err := source.hello(ctx)
	if err != nil {
		return fmt.Errorf("the source of the mirror cannot be told from its target: %w", err)
	}
	own, err := s.db.hello(ctx)
	if err == nil && s.db.identity(own) == source.identity(theirs) {
		return errors.New("the mirror would write to the database that it reads; use another one")
	}
	return err
}

// HasRows implements sdk.RowChecker.
func (s *sink) HasRows(ctx context.Context) (bool, error) {
	count, err := s.collection.CountDocuments(ctx, bson.D{}, options.Count().SetLimit(1))
	return count > 0, err
}

// Publish implements sdk.Sink.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	if s.mustExist {
		exists, err := s.exists(ctx)
		if err != nil {
			return err
		}
		if !exists {
			return sdk.Reopen(sdk.MissingTarget(s.collection.Name()))
		}
	}
	for from := 0; from < p.Len(); {
		b := s.nextBulk(p, from)
		if err := s.write(ctx, &b); err != nil {
			return err
		}
		// Each run of delivered rows gets one answer.
		for rest := b.reasons; len(rest) > 0; {
			count := slices.IndexFunc(rest, func(reason string) bool { return reason != "" })
			if count < 0 {
				count = len(rest)
			}
			if count == 0 {
				a.Rejected(p.ID(from), p.ID(from), rest[0])
				count = 1
			} else {
				a.Delivered(p.ID(from), p.ID(from+count-1))
			}
			from, rest = from+count, rest[count:]
		}
	}
	return nil
}

// bulk has the writes for consecutive rows with different keys, so the server may apply them in any order.
type bulk struct {
	writes []mongo.WriteModel
	// rows has the index in reasons of each write.
	rows []int
	// reasons has for each row why it is rejected, or an empty string.
	reasons []string
}

// nextBulk converts the rows from an index on, and stops before the first repeated key.
func (s *sink) nextBulk(p sdk.Payloads, from int) (b bulk) {
	keys := map[string]bool{}
	for row := from; row < p.Len(); row++ {
		c, err := s.documents.changeOf(p, row)
		if err != nil {
			b.reasons = append(b.reasons, err.Error())
			continue
		}
		var write mongo.WriteModel
		switch {
		case c.filter == nil:
			write = mongo.NewInsertOneModel().SetDocument(c.document)
		case keys[string(c.filter)]:
			return b
		case c.document == nil:
			write = mongo.NewDeleteOneModel().SetFilter(c.filter)
		default:
			write = mongo.NewReplaceOneModel().SetFilter(c.filter).SetReplacement(c.document).SetUpsert(true)
		}
		keys[string(c.filter)] = true
		b.writes, b.rows, b.reasons = append(b.writes, write), append(b.rows, len(b.reasons)), append(b.reasons, "")
	}
	return b
}

// write sends a bulk, and adds the reasons of the documents that the server rejects.
func (s *sink) write(ctx context.Context, b *bulk) error {
	if len(b.writes) == 0 {
		return nil
	}
	_, err := s.collection.BulkWrite(ctx, b.writes, options.BulkWrite().SetOrdered(false))
	failure, ok := errors.AsType[mongo.BulkWriteException](err)
	if !ok {
		return err
	}
	if failure.WriteConcernError != nil {
		return failure.WriteConcernError
	}
	var duplicates []int
	for _, e := range failure.WriteErrors {
		if rejections[e.Code] == "" {
			return fmt.Errorf("the server has refused a write with the error code %d", e.Code)
		}
		b.reasons[b.rows[e.Index]] = rejections[e.Code]
		if _, isUpsert := b.writes[e.Index].(*mongo.ReplaceOneModel); isUpsert && e.Code == duplicateKey {
			duplicates = append(duplicates, e.Index)
		}
	}
	s.exchange(ctx, b, duplicates)
	return nil
}

// Close implements sdk.Sink.
func (s *sink) Close() error {
	s.db.release()
	return nil
}
