// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	idField = "_id"
	// extraColumn has a JSON object with the fields of a document that have no column.
	extraColumn = "_extra"

	// A sample has the documents at both ends of the index of _id, up to these limits for each end.
	sampleDocuments = 500
	sampleBytes     = 4 << 20
	// maxColumns keeps documents whose field names are data from making a column for each.
	maxColumns = 200
)

// The values of descriptor.SourceColumn.SourceType. Most are MongoDB's own names of types.
const (
	typeObjectID = "objectId"
	typeUUID     = "uuid"
	typeString   = "string"
	typeInt      = "int"
	typeLong     = "long"
	typeDouble   = "double"
	typeDecimal  = "decimal"
	typeBool     = "bool"
	typeDate     = "date"
	typeBinary   = "binData"
	// typeJSON stands for objects, arrays and the rare types, which arrive as Extended JSON.
	typeJSON  = "json"
	typeMixed = "mixed"
	typeExtra = "extra"
)

// sqlTypes has the types that are not VARCHAR.
var sqlTypes = map[string]string{
	typeInt: "BIGINT", typeLong: "BIGINT", typeDouble: "DOUBLE", typeBool: "BOOLEAN", typeDate: "TIMESTAMP",
	typeBinary: "BLOB",
}

// typeOf returns the source type of a value, or "" for null.
func typeOf(v bsoncore.Value) string {
	switch v.Type {
	case bsoncore.TypeNull, bsoncore.TypeUndefined:
		return ""
	case bsoncore.TypeObjectID:
		return typeObjectID
	case bsoncore.TypeString:
		return typeString
	case bsoncore.TypeInt32:
		return typeInt
	case bsoncore.TypeInt64:
		return typeLong
	case bsoncore.TypeDouble:
		return typeDouble
	case bsoncore.TypeDecimal128:
		return typeDecimal
	case bsoncore.TypeBoolean:
		return typeBool
	case bsoncore.TypeDateTime:
		return typeDate
	case bsoncore.TypeBinary:
		subtype, data := v.Binary()
		if subtype == bson.TypeBinaryUUID && len(data) == 16 {
			return typeUUID
		}
		return typeBinary
	}
	return typeJSON
}

// commonType returns the narrowest source type for the values of two others.
func commonType(a, b string) string {
	if a == b || a == "" || b == "" {
		return cmp.Or(a, b)
	}
	numbers := []string{typeInt, typeLong, typeDouble}
	i, j := slices.Index(numbers, a), slices.Index(numbers, b)
	if i < 0 || j < 0 {
		return typeMixed
	}
	return numbers[max(i, j)]
}

// canBeColumn reports whether a field may get a column. Nervix reserves several names that start with an underscore.
func canBeColumn(field string) bool {
	return field == idField || field != "" && field[0] != '_' && len(field) <= descriptor.MaxTargetNameBytes
}

// describe implements sdk.Connector.Describe.
func describe(ctx context.Context, r sdk.DescribeRequest) (catalog descriptor.Catalog, _ error) {
	db, err := openDatabase(r.Client[addrOption])
	if err != nil {
		return catalog, err
	}
	defer db.release()
	server, err := db.hello(ctx)
	if err == nil {
		err = server.checkSource()
	}
	if err != nil {
		return catalog, err
	}
	filter := bson.D{}
	wanted, isSingle := r.Options[descriptor.TableOption]
	if isSingle {
		filter = bson.D{{Key: "name", Value: wanted}}
	}
	collections, err := db.ListCollectionSpecifications(ctx, filter)
	if err != nil {
		return catalog, err
	}
	if isSingle && len(collections) == 0 {
		return catalog, fmt.Errorf("the database %s has no collection %q", db.Name(), wanted)
	}

	// Each ordinary collection is a table. The host reports the others as skipped.
	catalog = descriptor.Catalog{Database: db.identity(server), SearchPath: []string{""}}
	for _, c := range collections {
		table := descriptor.SourceTable{Name: c.Name, Source: c.Name}
		switch {
		case strings.HasPrefix(c.Name, "system."):
			continue
		case c.Type != "collection":
			table.Skipped = "it is of the type " + c.Type + ", which has no change stream"
		default:
			table.Key, table.Sampled = []string{idField}, true
			table.Columns, err = sampleColumns(ctx, db.Collection(c.Name))
			if err != nil {
				return catalog, fmt.Errorf("collection %q: %w", c.Name, err)
			}
		}
		catalog.Tables = append(catalog.Tables, table)
	}
	return catalog, nil
}

// sampleColumns infers the columns of a collection from its first and last documents.
func sampleColumns(ctx context.Context, c *mongo.Collection) ([]descriptor.SourceColumn, error) {
	var found inference
	found.add(idField, "")
	for _, direction := range []int{1, -1} {
		settings := options.Find().SetSort(bson.D{{Key: idField, Value: direction}}).SetLimit(sampleDocuments)
		cursor, err := c.Find(ctx, bson.D{}, settings)
		if err != nil {
			return nil, err
		}
		for read := 0; read < sampleBytes && cursor.Next(ctx); read += len(cursor.Current) {
			for name, value := range fieldsOf(cursor.Current) {
				found.add(string(name), typeOf(value))
			}
		}
		if err := cmp.Or(cursor.Err(), cursor.Close(ctx)); err != nil {
			return nil, err
		}
	}
	return found.finish(), nil
}

// inference collects columns in the order in which their fields first have a value.
type inference struct {
	columns []descriptor.SourceColumn
	// indexes is by lower-case name, because SQL cannot tell apart the names that differ only in case.
	indexes map[string]int
}

func (in *inference) add(field, sourceType string) {
	folded := strings.ToLower(field)
	at, known := in.indexes[folded]
	switch {
	case known && in.columns[at].Name == field:
		in.columns[at].SourceType = commonType(in.columns[at].SourceType, sourceType)
	case known, !canBeColumn(field), len(in.columns) == maxColumns, sourceType == "" && field != idField:
	default:
		if in.indexes == nil {
			in.indexes = map[string]int{}
		}
		in.indexes[folded] = len(in.columns)
		// The ID tells a mirror that a field which takes the place of another is no rename.
		in.columns = append(in.columns, descriptor.SourceColumn{Name: field, ID: field, SourceType: sourceType})
	}
}

func (in *inference) finish() []descriptor.SourceColumn {
	columns := append(in.columns, descriptor.SourceColumn{Name: extraColumn, ID: extraColumn, SourceType: typeExtra})
	for i, c := range columns {
		columns[i].Type = cmp.Or(sqlTypes[c.SourceType], "VARCHAR")
	}
	return columns
}
