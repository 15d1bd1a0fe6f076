// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// tableJournal reads lines with the name of a table, a space, and then a row, or "-" and a key.
type tableJournal struct{ journal }

func describeTables(_ context.Context, r sdk.DescribeRequest) (catalog descriptor.Catalog, _ error) {
	// The file with the suffix .hidden names a table to leave out, or is "error".
	hidden, _ := os.ReadFile(r.Options["file"] + ".hidden")
	if string(hidden) == "error" {
		return catalog, errors.New("the login is locked")
	}
	// The file with the suffix .columns replaces the columns of all tables, as JSON.
	columns := []descriptor.SourceColumn{{Name: "id", Type: "BIGINT"}, {Name: "Full Name", Type: "VARCHAR"}}
	if text, err := os.ReadFile(r.Options["file"] + ".columns"); err == nil {
		if err := json.Unmarshal(text, &columns); err != nil {
			return catalog, err
		}
	}
	text, err := os.ReadFile(r.Options["file"])
	for line := range bytes.Lines(text) {
		name, _, _ := bytes.Cut(line, []byte(" "))
		if only := r.Options[descriptor.TableOption]; bytes.Equal(name, hidden) || only != "" && only != string(name) {
			continue
		}
		if !slices.ContainsFunc(catalog.Tables, func(t descriptor.SourceTable) bool { return t.Name == string(name) }) {
			catalog.Tables = append(catalog.Tables, descriptor.SourceTable{
				Name: string(name), Source: string(name), Key: []string{"id"}, Columns: columns,
			})
		}
	}
	return catalog, err
}

func (j *tableJournal) Read(_ context.Context, cursor []byte, out *sdk.Output) error {
	text, err := os.ReadFile(j.file)
	if err != nil {
		return err
	}
	offset, _ := strconv.Atoi(string(cursor))
	end := bytes.LastIndexByte(text, '\n') + 1
	replay := func(lines []byte, only *sdk.Table) {
		for line := range bytes.Lines(lines) {
			name, row, _ := bytes.Cut(line, []byte(" "))
			key, deletes := bytes.CutPrefix(row, []byte("-"))
			switch t := out.Table(string(name)); {
			case only != nil && t != only:
			case deletes:
				t.Delete(key)
			default:
				t.Upsert(row)
			}
		}
	}
	replay(text[offset:end], nil)
	for _, t := range out.Tables() {
		if t.NeedsSnapshot() {
			t.BeginSnapshot()
			replay(text[:end], t)
			t.EndSnapshot()
		}
	}
	return out.Checkpoint([]byte(strconv.Itoa(end)))
}
