// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/rowsum"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// checksum implements sdk.Connector.Checksum. Its cursor is the BSON type and the value of the last _id.
func checksum(ctx context.Context, r sdk.ChecksumRequest) (page descriptor.ChecksumPage, _ error) {
	db, err := openDatabase(r.Client[addrOption])
	if err != nil {
		return page, err
	}
	defer db.release()
	session, err := db.Client().StartSession()
	if err != nil {
		return page, err
	}
	defer session.EndSession(ctx)
	ctx = mongo.NewSessionContext(ctx, session)

	// Identify the collection. A new process of the primary, or a new UUID, may mean that writes were lost.
	name := r.Options[descriptor.TableOption]
	if r.Scan.Target {
		name = collectionName(name)
	}
	server, err := db.hello(ctx)
	if err != nil {
		return page, err
	}
	found, err := db.ListCollectionSpecifications(ctx, bson.M{"name": name})
	switch {
	case err != nil:
		return page, err
	case len(found) == 0 && r.Scan.Target:
		return page, nil
	case len(found) == 0 || found[0].UUID == nil:
		return page, errors.New("the database has no such collection")
	}
	page.Incarnation, page.HidesTruncation = fmt.Sprintf("%s %x", db.identity(server), found[0].UUID.Data), true
	if r.Scan.Limit == 0 {
		return page, nil
	}

	// Read the page. Its log position is the cluster time at which the server has read it.
	var after bson.RawValue
	if cursor := r.Scan.Cursor; len(cursor) > 0 {
		after = bson.RawValue{Type: bson.Type(cursor[0]), Value: cursor[1:]}
	}
	entries, texts := rowsum.NewPageBuilder(r.Scan), newRowTexts(r.Scan.Columns)
	last, err := scan(ctx, db.Collection(name), after, r.Scan.Limit, func(document bson.Raw) (full bool) {
		return entries.Add(texts.of(document))
	})
	page.Entries = entries.Finish()
	if !last.IsZero() {
		page.Cursor = append([]byte{byte(last.Type)}, last.Value...)
	}
	if at := session.OperationTime(); at != nil {
		page.LogPosition = uint64(at.T)<<32 | uint64(at.I)
	}
	return page, err
}

// tokenTime returns the cluster time of a resume token as a log position, or 0 if its format is unknown.
// The text of a token starts with the byte 82 and that time, in hexadecimal.
func tokenTime(token bson.Raw) uint64 {
	text, _ := token.Lookup("_data").StringValueOK()
	if len(text) < 18 || text[:2] != "82" {
		return 0
	}
	position, _ := strconv.ParseUint(text[2:18], 16, 64)
	return position
}

// rowTexts converts documents into the texts that package rowsum expects.
type rowTexts struct {
	layout
	scanned []descriptor.SourceColumn
	// indexes has the place in scanned and texts of each column.
	indexes map[string]int
	texts   [][]byte
}

func newRowTexts(scanned []descriptor.SourceColumn) *rowTexts {
	t := &rowTexts{
		columns: map[string]*column{}, scanned: scanned, indexes: map[string]int{}, texts: make([][]byte, len(scanned)),
	}
	// Only describe gives the key such an ID. The source types of another system mean nothing here.
	isInferred := slices.ContainsFunc(scanned, func(c descriptor.SourceColumn) bool { return c.ID == idField })
	for i, c := range scanned {
		t.indexes[c.Name] = i
		switch {
		case isInferred && c.SourceType == typeExtra:
			t.hasExtra = true
		case isInferred:
			t.columns[c.Name] = &column{name: c.Name, typ: typeNamed(c.SourceType)}
		default:
			t.columns[c.Name] = &column{name: c.Name}
		}
	}
	return t
}

// of returns the text of each column, or nil for null. The result is valid until the next call.
func (t *rowTexts) of(document []byte) [][]byte {
	clear(t.texts)
	extra := t.split(nil, document, func(c *column, _ []byte, v bsoncore.Value) {
		if c != nil {
			at := t.indexes[c.name]
			t.texts[at] = checksumText(c, t.scanned[at].Type, v)
		}
	})
	if len(extra) > 0 {
		t.texts[t.indexes[extraColumn]] = extra
	}
	return t.texts
}

// checksumText returns nil for null. The text of an unfit value equals no value of its column.
func checksumText(c *column, sqlType string, v bsoncore.Value) []byte {
	switch {
	case c.typ != nil && c.isKey() && (c.typ.isText() || !c.fits(v)):
		return c.typ.keyText(v)
	case kindOf(v) == 0:
		return nil
	case c.typ != nil && !c.fits(v):
		return []byte(unfitJSON)
	case v.Type == bsoncore.TypeBinary && sqlType == "BLOB":
		_, data := v.Binary()
		return data
	case v.Type == bsoncore.TypeArray && strings.HasSuffix(sqlType, "[]"):
		list := []byte{'['}
		for _, element := range fieldsOf(v.Data) {
			if len(list) > 1 {
				list = append(list, ',')
			}
			list = appendColumn(list, element)
		}
		return append(list, ']')
	}
	return textOf(v)
}
