// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
)

const (
	duplicateKey = 11000
	// maxExchangeAttempts and exchangeTimeout bound the search for the writes that succeed together.
	maxExchangeAttempts = 32
	exchangeTimeout     = 30 * time.Second
)

// exchange applies upserts that a unique index has rejected only because of each other, as when two
// documents swap a value. rejected has their indexes in b.writes.
//
// A transaction deletes their documents and writes them again. A write that it still rejects has a
// real conflict, and is left out of the next attempt. After any other failure, such as that of a server
// without transactions, all stay rejected, and the host retries them.
func (s *sink) exchange(ctx context.Context, b *bulk, rejected []int) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	for attempt := 0; attempt < maxExchangeAttempts && len(rejected) > 1; attempt++ {
		err := s.replaceTogether(ctx, b, rejected)
		if err == nil {
			for _, i := range rejected {
				b.reasons[b.rows[i]] = ""
			}
			return
		}
		failure, ok := errors.AsType[mongo.BulkWriteException](err)
		if !ok || len(failure.WriteErrors) == 0 || failure.WriteErrors[0].Code != duplicateKey {
			return
		}
		at := failure.WriteErrors[0].Index
		rejected = slices.Delete(rejected, at, at+1)
	}
}

// replaceTogether deletes and writes the documents of some upserts in one transaction.
func (s *sink) replaceTogether(ctx context.Context, b *bulk, upserts []int) error {
	var ids bson.A
	var writes []mongo.WriteModel
	for _, i := range upserts {
		document := b.writes[i].(*mongo.ReplaceOneModel).Replacement.(bson.Raw)
		ids = append(ids, document.Lookup(idField))
		writes = append(writes, mongo.NewInsertOneModel().SetDocument(document))
	}
	session, err := s.db.Client().StartSession()
	if err != nil {
		return err
	}
	defer session.EndSession(ctx)
	_, err = session.WithTransaction(ctx, func(ctx context.Context) (any, error) {
		_, err := s.collection.DeleteMany(ctx, bson.M{idField: bson.M{"$in": ids}})
		if err != nil {
			return nil, err
		}
		return s.collection.BulkWrite(ctx, writes)
	})
	return err
}
