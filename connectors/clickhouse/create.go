// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// durabilitySettings make a table without replicas remember the tokens of its last inserts, and fsync an
// insert before it is confirmed.
const durabilitySettings = ", non_replicated_deduplication_window = 1000, fsync_after_insert = 1, fsync_part_directory = 1"

// createMissing creates the table or adds the columns that it lacks, and returns its columns.
func (s *sink) createMissing(ctx context.Context, columns []tableColumn, mayCreate bool) ([]tableColumn, error) {
	var actions []string
	names := namesOf(columns)
	for former, name := range s.schema.Renames(names) {
		actions = append(actions, "RENAME COLUMN IF EXISTS "+quoteName(former)+" TO "+quoteName(name))
		names[slices.Index(names, former)] = name
	}
	if err := s.schema.CheckMirroredKey(s.quotedTable(), names); err != nil {
		return nil, sdk.Reopen(err)
	}
	for _, c := range s.schema.Columns {
		at := s.schema.Match(c.Name, names)
		if at >= 0 {
			if err := s.checkScale(c, columns[at].Type); err != nil {
				return nil, sdk.Reopen(err)
			}
		} else if !c.InKey {
			actions = append(actions, "ADD COLUMN IF NOT EXISTS "+quoteName(c.Name)+" "+createdType(c.Type, true))
		}
	}
	var err error
	switch {
	case len(columns) == 0 && !mayCreate:
		return nil, sdk.Reopen(sdk.MissingTarget(s.quotedTable()))
	case len(columns) == 0:
		err = s.createTable(ctx)
	case len(actions) > 0:
		err = s.define(ctx, "ALTER TABLE "+s.quotedTable()+" "+strings.Join(actions, ", "))
	default:
		return columns, nil
	}
	if isException(err, "ACCESS_DENIED", "ILLEGAL_COLUMN", "DUPLICATE_COLUMN", "BAD_ARGUMENTS") {
		return nil, sdk.Reopen(sdk.UnusableTarget(s.quotedTable(), strings.TrimPrefix(err.Error(), definePrefix)))
	}
	if err != nil {
		return nil, err
	}
	return s.readColumns(ctx)
}

var decimalScale = regexp.MustCompile(`Decimal\(\d+, (\d+)\)`)

func (s *sink) checkScale(c sinkrows.Column, storedType string) error {
	match := decimalScale.FindStringSubmatch(storedType)
	if match == nil {
		return nil
	}
	scale, _ := strconv.Atoi(match[1])
	return c.CheckScale(s.quotedTable(), scale)
}

func (s *sink) createTable(ctx context.Context) error {
	if s.wanted.OldCopy == "" {
		return s.createWithLayout(ctx, tableLayout{})
	}
	layout, err := s.readOldLayout(ctx)
	if err != nil {
		return err
	}
	err = s.createWithLayout(ctx, layout)
	if _, refused := errors.AsType[*exception](err); refused && layout.partitioning != "" {
		layout.partitioning = "" // it may not suit the new type of the key
		return s.createWithLayout(ctx, layout)
	}
	return err
}

func (s *sink) createWithLayout(ctx context.Context, layout tableLayout) error {
	statement := s.createStatement(layout)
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
func (s *sink) createStatement(layout tableLayout) string {
	var columns, key []string
	for _, c := range s.schema.Columns {
		columns = append(columns, quoteName(c.Name)+" "+cmp.Or(layout.types[c.Name], createdType(c.Type, c.Nullable)))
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
	if layout.partitioning != "" {
		engine += " PARTITION BY " + layout.partitioning
	}
	return fmt.Sprintf("CREATE TABLE IF NOT EXISTS %s (%s) ENGINE = %s SETTINGS allow_nullable_key = 1",
		s.quotedTable(), strings.Join(columns, ", "), engine)
}

const definePrefix = "CREATE IF MISSING: "

// reservedNamesSetting allows a column to have the name of a virtual one, such as _part. Release 26.12 needs it,
// and 26.9 does not know it.
const reservedNamesSetting = "allow_reserved_column_names"

// define runs a DDL statement. It has no values, so its error includes the server's message.
func (s *sink) define(ctx context.Context, statement string) error {
	refusal := s.defineWith(ctx, statement, nil)
	if !isException(refusal, "ILLEGAL_COLUMN") {
		return refusal
	}
	err := s.defineWith(ctx, statement, url.Values{reservedNamesSetting: {"1"}})
	if isException(err, "UNKNOWN_SETTING", "SETTING_CONSTRAINT_VIOLATION") {
		return refusal
	}
	return err
}

// defineWith is one attempt of define. In a Replicated database, the response has a row for each host, which an
// error can follow.
func (s *sink) defineWith(ctx context.Context, statement string, settings url.Values) error {
	result, err := s.client.post(ctx, []byte(statement), settings)
	if e := parseException(http.StatusOK, result); e.name != "" {
		err = e
	}
	if e, ok := errors.AsType[*exception](err); ok {
		return fmt.Errorf(definePrefix+"%.400s %w", e.message, err)
	}
	return err
}
