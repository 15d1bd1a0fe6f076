// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// durabilitySettings make a table without replicas remember the tokens of its last inserts, and fsync an
// insert before it is confirmed.
const durabilitySettings = ", non_replicated_deduplication_window = 1000, fsync_after_insert = 1, fsync_part_directory = 1"

// createMissing creates the table or adds the columns that it lacks, and returns its columns.
func (s *sink) createMissing(ctx context.Context, columns []tableColumn, mayCreate bool) ([]tableColumn, error) {
	var additions []string
	names := namesOf(columns)
	for _, c := range s.schema.Columns {
		if !c.InKey && s.schema.Match(c.Name, names) < 0 {
			additions = append(additions, "ADD COLUMN IF NOT EXISTS "+quoteName(c.Name)+" "+createdType(c.Type, true))
		}
	}
	var err error
	switch {
	case len(columns) == 0 && !mayCreate:
		return nil, sdk.Reopen(sdk.MissingTarget(s.quotedTable()))
	case len(columns) == 0:
		err = s.createTable(ctx)
	case len(additions) > 0:
		err = s.define(ctx, "ALTER TABLE "+s.quotedTable()+" "+strings.Join(additions, ", "))
	default:
		return columns, nil
	}
	if err != nil {
		return nil, err
	}
	return s.readColumns(ctx)
}

func (s *sink) createTable(ctx context.Context) error {
	statement := s.createStatement()
	err := s.define(ctx, statement+durabilitySettings)
	if isException(err, "UNKNOWN_DATABASE") {
		if err := s.define(ctx, "CREATE DATABASE IF NOT EXISTS "+quoteName(s.database)); err != nil {
			return err
		}
		err = s.define(ctx, statement+durabilitySettings)
	}
	if isException(err, "SETTING_CONSTRAINT_VIOLATION") { // the administrator has fixed them
		return s.define(ctx, statement)
	}
	return err
}

// createStatement ends with a SETTINGS clause.
func (s *sink) createStatement() string {
	var columns, key []string
	for _, c := range s.schema.Columns {
		columns = append(columns, quoteName(c.Name)+" "+createdType(c.Type, c.Nullable))
	}
	addColumn := func(name, definition string) string {
		for s.schema.Index(name) >= 0 {
			name += "_"
		}
		columns = append(columns, name+" "+definition)
		return name
	}
	engine := "MergeTree ORDER BY tuple()"
	if s.schema.Keyed() {
		for _, i := range s.schema.Key {
			key = append(key, quoteName(s.schema.Columns[i].Name))
		}
		if len(key) == 0 { // the engine needs a sorting key
			key = append(key, addColumn("_key", "UInt8 MATERIALIZED 0"))
		}
		version := addColumn("_version", "UInt64")
		deleted := addColumn("_deleted", "UInt8")
		order := key[0]
		if len(key) > 1 {
			order = "(" + strings.Join(key, ", ") + ")"
		}
		engine = fmt.Sprintf("ReplacingMergeTree(%s, %s) ORDER BY %s", version, deleted, order)
	}
	return fmt.Sprintf("CREATE TABLE IF NOT EXISTS %s (%s) ENGINE = %s SETTINGS allow_nullable_key = 1",
		s.quotedTable(), strings.Join(columns, ", "), engine)
}

// define runs a DDL statement. It has no values, so its error includes the server's message.
func (s *sink) define(ctx context.Context, statement string) error {
	err := s.client.execute(ctx, []byte(statement), nil)
	if e, ok := errors.AsType[*exception](err); ok {
		return fmt.Errorf("CREATE IF MISSING: %.400s %w", e.message, err)
	}
	return err
}
