// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func (f *fixture) insertValues(collection string, documents []bson.D) {
	f.t.Helper()
	nodes.Must(f.src.Collection(collection).InsertMany(f.t.Context(), documents))
}

// A table that is no mirror's keeps its types, so each of its columns meets every other type.
func TestCopyOfUnfitValues(t *testing.T) {
	f := start(t)
	first := []any{someID, "s", int32(1), int64(1), 0.5, true, time.Unix(0, 0), []byte{1}, bson.A{}}
	document := func(id any, valueAt func(int) any) bson.D {
		d := bson.D{{Key: idField, Value: id}}
		for i := range first {
			d = append(d, bson.E{Key: fmt.Sprint("c", i), Value: valueAt(i)})
		}
		return d
	}
	f.insertValues("t", []bson.D{document("first", func(i int) any { return first[i] })})
	f.Run("CREATE TABLE t (LIKE SOURCE) FROM PLUGIN src SNAPSHOT TABLE 't'")
	f.Run("CREATE EMITTER e FROM t TO PLUGIN dst OPTIONS {'table' = 't'} CREATE IF MISSING")
	var documents []bson.D
	for n, value := range slices.Concat(distinctIDs, otherValues) {
		documents = append(documents, document(fmt.Sprint(n), func(int) any { return value }))
	}
	f.insertValues("t", documents)
	f.awaitCopy("t")
	f.Expect("SELECT coalesce(c2::VARCHAR, 'null') FROM t WHERE _id = '1'", "null")
	nodes.Contains(t, f.Run("DESCRIBE TABLE t"), "incomplete")

	_, err := f.Try("CREATE TABLE by_name (c1 VARCHAR PRIMARY KEY) FROM PLUGIN src SNAPSHOT TABLE 't'")
	nodes.Contains(t, fmt.Sprint(err), "must be _id")
}

func TestKeysAndWidening(t *testing.T) {
	f := start(t)
	var keys, prices []bson.D
	for n, id := range distinctIDs {
		keys = append(keys, bson.D{{Key: idField, Value: id}, {Key: "n", Value: n}})
	}
	for n := range 2*sampleDocuments + 100 {
		prices = append(prices, bson.D{{Key: idField, Value: n}, {Key: "price", Value: 10}, {Key: "big", Value: 0.5}})
	}
	f.insertValues("keys", keys)
	f.insertValues("prices", prices)
	f.insert("numbers", `{"_id":1}`)
	f.insert("dates", `{"_id":1,"at":{"$date":"2020-01-01T00:00:00Z"}}`, `{"_id":2,"at":{"$date":"9999-12-31T00:00:00Z"}}`)
	late := map[string]any{"late_id": someID, "late_int": 1, "late_text": "1"}
	for name := range late {
		f.command(`{"create":"` + name + `"}`)
	}
	f.Run("CREATE MIRROR m FROM PLUGIN src TO PLUGIN dst")
	f.awaitCopy("keys")
	f.Run("CREATE TABLE declared (_id VARCHAR PRIMARY KEY) FROM PLUGIN src SNAPSHOT TABLE 'keys'")
	f.Expect("SELECT count(*) FROM declared", fmt.Sprint(len(keys)))
	// This table shares the reader of the mirror, and will have other types.
	f.Run("CREATE TABLE fixed (LIKE SOURCE) FROM PLUGIN src SNAPSHOT TABLE 'prices'")

	// The sample misses this document. Its new field is too rare for a column.
	f.command(`{"update":"prices","updates":[{"q":{"_id":550},
		"u":{"$set":{"price":9.99,"big":{"$numberLong":"9007199254740993"},"note":"x"}}}]}`)
	f.insert("numbers", `{"_id":"1"}`)
	for name, id := range late {
		f.insertValues(name, []bson.D{{{Key: idField, Value: id}, {Key: "n", Value: 1}}})
	}
	f.awaitQuery("SELECT price || ' ' || big || ' ' || _extra FROM m_prices WHERE _id = 550",
		`9.99 9007199254740993 {"note":"x"}`)
	f.awaitQuery("SELECT _extra::JSON->>'price' FROM fixed WHERE _id = 550", "9.99")
	f.awaitQuery("SELECT string_agg(_id, ' ' ORDER BY _id) FROM m_numbers", `1 {"_id":"1"}`)
	f.awaitQuery("SELECT _id + n FROM m_late_int", "2")
	f.awaitQuery("SELECT _id || n FROM m_late_text", "11")
	f.command(`{"delete":"keys","deletes":[{"q":{"n":{"$mod":[2,0]}},"limit":0}]}`)
	for _, name := range nodes.Must(f.src.ListCollectionNames(t.Context(), bson.D{})) {
		f.awaitCopy(name)
	}
	f.expectDifferences("VERIFY MIRROR m", "")
}
