// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json/jsontext"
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
	entries, texts := rowsum.NewPageBuilder(r.Scan), make([][]byte, len(r.Scan.Columns))
	last, err := scan(ctx, db.Collection(name), after, r.Scan.Limit, func(document bson.Raw) (full bool) {
		setTexts(texts, r.Scan.Columns, document)
		return entries.Add(texts)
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

// setTexts sets the text that package rowsum expects for each column of a document.
func setTexts(texts [][]byte, columns []descriptor.SourceColumn, document []byte) {
	clear(texts)
	extraAt := slices.IndexFunc(columns, func(c descriptor.SourceColumn) bool { return c.SourceType == typeExtra })
	extra := []byte{'{'}
	for name, value := range fieldsOf(document) {
		at := slices.IndexFunc(columns, func(c descriptor.SourceColumn) bool { return c.Name == string(name) })
		switch {
		case at >= 0 && at != extraAt:
			texts[at] = textOf(value, columns[at].Type)
		case extraAt >= 0:
			extra = appendExtended(appendName(extra, name), value)
		}
	}
	if len(extra) > 1 {
		texts[extraAt] = append(extra, '}')
	}
}

// textOf returns nil for null.
func textOf(v bsoncore.Value, sqlType string) []byte {
	switch {
	case typeOf(v) == "":
		return nil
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
	text := appendColumn(nil, v)
	if len(text) > 0 && text[0] == '"' {
		text, _ = jsontext.AppendUnquote([]byte{}, text) // appendColumn has quoted it
	}
	return text
}
