// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// A sample has the documents at both ends of the index of _id, up to these limits for each end.
	sampleDocuments = 500
	sampleBytes     = 4 << 20
	// maxColumns keeps documents whose field names are data from making a column for each.
	maxColumns = 200
)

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
		case strings.HasPrefix(c.Name, "system."), strings.HasPrefix(c.Name, "tmp.agg_out."): // the latter is of $out
			continue
		case c.Type != "collection":
			table.Skipped = "it is of the type " + c.Type + ", which has no change stream"
		default:
			table.Key, table.Sampled = []string{idField}, true
			table.Columns, err = inferColumns(ctx, db.Collection(c.Name), db.observations.of(c.Name))
			if err != nil {
				return catalog, fmt.Errorf("collection %q: %w", c.Name, err)
			}
		}
		catalog.Tables = append(catalog.Tables, table)
	}
	return catalog, nil
}

// inferColumns returns the columns of a collection. It combines the fields that readers have observed with
// a sample of the first and last documents.
func inferColumns(ctx context.Context, c *mongo.Collection, observed []field) ([]descriptor.SourceColumn, error) {
	found := inference{byName: map[string]*field{}}
	found.add(idField, 0)
	for _, f := range observed {
		found.add(f.name, f.kinds)
	}
	found.required = len(found.fields)
	for _, direction := range []int{1, -1} {
		settings := options.Find().SetSort(bson.D{{Key: idField, Value: direction}}).SetLimit(sampleDocuments)
		cursor, err := c.Find(ctx, bson.D{}, settings)
		if err != nil {
			return nil, err
		}
		for read := 0; read < sampleBytes && cursor.Next(ctx); read += len(cursor.Current) {
			found.addDocument(cursor.Current)
		}
		if err := cmp.Or(cursor.Err(), cursor.Close(ctx)); err != nil {
			return nil, err
		}
	}
	return found.finish(), nil
}

// inference collects fields in the order in which they first have a value.
type inference struct {
	fields []*field
	byName map[string]*field
	// required counts the first fields, which get a column however rare they are.
	required  int
	documents int
}

func (in *inference) addDocument(document []byte) {
	in.documents++
	for name, value := range fieldsOf(document) {
		kind := kindOf(value)
		if string(name) == idField {
			kind = keyKindOf(value)
		}
		if kind != 0 {
			in.add(string(name), kind)
		}
	}
}

func (in *inference) add(name string, kinds kindSet) {
	f := in.byName[name]
	if f == nil {
		f = &field{name: name}
		in.fields, in.byName[name] = append(in.fields, f), f
	}
	f.kinds |= kinds
	f.documents++
}

func (in *inference) finish() (columns []descriptor.SourceColumn) {
	// SQL cannot tell apart the names that differ only in case.
	foldedNames := map[string]bool{}
	for i, f := range in.fields {
		isRare := i >= in.required && f.documents*columnShare < in.documents
		if isRare || !canBeColumn(f.name) || foldedNames[strings.ToLower(f.name)] || len(columns) == maxColumns {
			continue
		}
		foldedNames[strings.ToLower(f.name)] = true
		// The ID tells a mirror that a field which takes the place of another is no rename.
		typ := typeFor(f.kinds)
		columns = append(columns, descriptor.SourceColumn{Name: f.name, ID: f.name, Type: typ.sql, SourceType: typ.source})
	}
	return append(columns, descriptor.SourceColumn{Name: extraColumn, ID: extraColumn, Type: "VARCHAR", SourceType: typeExtra})
}
