// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// tableColumn is a row of system.columns.
type tableColumn struct {
	Name, Type string
	// Kind is empty, DEFAULT, MATERIALIZED, ALIAS or EPHEMERAL, and Expression belongs to it.
	Kind, Expression string
	// Placing means that the sorting or partition key depends on the column.
	Placing bool
}

// tableInfo is a row of system.tables.
type tableInfo struct {
	Engine, Definition, SortingKey, PartitionKey string
	AllYears                                     bool // see conversion
}

// plan is how rows are written to the table as it is currently defined.
type plan struct {
	// names and encoders have an element for each value.
	names    []string
	encoders []*encoder
	// version and deleted are the engine's columns. They are zero unless the rows are keyed.
	version, deleted tableColumn
	// settings are those of every insert, without its token.
	settings url.Values
	// readSettings are those of a query of the table's rows.
	readSettings url.Values
	// distributed means that the table forwards its rows to shards, each of which commits by itself.
	distributed bool
	// discardsRows means that only the table's materialized views store the rows.
	discardsRows bool
	// failsBetweenPartitions is the result of mayFailBetweenPartitions for the table or, if that discards
	// its rows, for the single target of its views.
	failsBetweenPartitions bool
}

func (s *sink) readColumns(ctx context.Context) ([]tableColumn, error) {
	return query[tableColumn](ctx, s.client, "SELECT name, type, default_kind AS kind, default_expression AS expression, "+
		"toBool(is_in_sorting_key OR is_in_partition_key) AS placing FROM system.columns WHERE database = "+
		quoteText(s.database)+" AND table = "+quoteText(s.table)+" ORDER BY position")
}

func namesOf(columns []tableColumn) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// loadPlan reads the table's definition, after it has applied CREATE IF MISSING.
func (s *sink) loadPlan(ctx context.Context, mayCreate bool) (*plan, error) {
	version, err := s.readServerVersion(ctx)
	if err != nil {
		return nil, err
	}
	columns, err := s.readColumns(ctx)
	if err == nil && s.wanted != nil {
		columns, err = s.createMissing(ctx, columns, mayCreate)
	}
	if err != nil {
		return nil, err
	}
	// Older versions clamp the two dates.
	tables, err := query[tableInfo](ctx, s.client, "SELECT engine_full AS Engine, sorting_key AS SortingKey, "+
		"create_table_query AS Definition, partition_key AS PartitionKey, "+
		"toBool(toString(toDate32OrZero('9999-12-31')) = '9999-12-31' AND "+
		"toYear(toDateTime64OrZero('1700-01-01', 6, 'UTC')) = 1700) AS AllYears "+
		"FROM system.tables WHERE database = "+quoteText(s.database)+" AND name = "+quoteText(s.table))
	if err != nil {
		return nil, err
	}
	if len(tables) == 0 || len(columns) == 0 {
		return nil, sdk.Reopen(errors.New("it does not exist, or the user may not see it; " +
			"create it, or add CREATE IF MISSING"))
	}
	table := tables[0]
	if table.Definition == "" && s.schema.Keyed() { // release 26.12 hides it from a user with grants on columns
		return nil, errors.New("the user may not see its definition, so an update could leave the old row; " +
			"grant SHOW COLUMNS on the whole table")
	}
	p, err := newPlan(s.schema, table, columns)
	if err != nil {
		return nil, err
	}
	if err := s.checkKeyVisible(ctx, table); err != nil {
		return nil, err
	}
	p.readSettings = consistentReadSettings(table.Engine)
	p.distributed = strings.HasPrefix(table.Engine, "Distributed")
	family, _ := cutName(table.Engine)
	p.discardsRows = family == "Null"
	p.failsBetweenPartitions = mayFailBetweenPartitions(table.Engine, table.Definition, table.SortingKey)
	if p.discardsRows {
		graph, err := s.readViewGraph(ctx, nil)
		if err != nil {
			return nil, err
		}
		p.failsBetweenPartitions = graph.singleTarget && graph.failsBetweenPartitions
	}
	p.settings, err = s.readInsertSettings(ctx, version, table.Engine, p.failsBetweenPartitions)
	return p, err
}

// checkKeyVisible verifies that checkKey has seen every column that sorts or partitions the table.
// system.columns hides those on which the user has no grant, but a query that names one is denied.
func (s *sink) checkKeyVisible(ctx context.Context, table tableInfo) error {
	if !s.schema.Keyed() {
		return nil
	}
	var expressions []string
	for _, expression := range splitKey(table.SortingKey) {
		expressions = append(expressions, strings.TrimSuffix(expression, " DESC"))
	}
	if table.PartitionKey != "" {
		expressions = append(expressions, table.PartitionKey)
	}
	_, err := query[struct{}](ctx, s.client,
		"SELECT ignore("+strings.Join(expressions, ", ")+") FROM "+s.quotedTable()+" LIMIT 0")
	if isException(err, "ACCESS_DENIED") {
		return errors.New("it is sorted or partitioned by a column that the user may not read, so an update " +
			"could leave the old row; grant SELECT on the whole table")
	}
	return err
}

// splitKey returns the expressions of a sorting key.
func splitKey(sortingKey string) []string {
	expressions := splitList(sortingKey)
	if len(expressions) == 1 && strings.HasPrefix(sortingKey, "(") && strings.HasSuffix(sortingKey, ")") {
		return splitList(sortingKey[1:])
	}
	return expressions
}

func newPlan(schema *sinkrows.Schema, table tableInfo, columns []tableColumn) (*plan, error) {
	p, names := new(plan), namesOf(columns)
	for _, value := range schema.Columns {
		at := schema.Match(value.Name, names)
		if at < 0 {
			return nil, fmt.Errorf("it has no column %q, or the user may not see it; "+
				"add the column, or remove it from VALUES", value.Name)
		}
		c := columns[at]
		e := conversion{exact: value.InKey, allYears: table.AllYears}.encoder(value.Type, c.Type)
		switch {
		case c.Kind == "MATERIALIZED" || c.Kind == "ALIAS":
			return nil, fmt.Errorf("its column %q is %s and cannot be written; remove it from VALUES", c.Name, c.Kind)
		case e == nil:
			return nil, fmt.Errorf("its column %q is %s and cannot take a value of type %s; convert the value in VALUES",
				c.Name, c.Type, value.Type)
		}
		p.names = append(p.names, c.Name)
		p.encoders = append(p.encoders, e)
	}
	if !schema.Keyed() {
		return p, nil
	}
	if err := p.findEngineColumns(table.Engine, columns); err != nil {
		return nil, err
	}
	return p, p.checkKey(schema, table.SortingKey, columns)
}

// findEngineColumns sets version and deleted. They are the last arguments of the engine, also in its
// replicated and shared variants.
func (p *plan) findEngineColumns(engine string, columns []tableColumn) error {
	family, rest := cutName(engine)
	arguments := splitList(strings.TrimPrefix(rest, "("))
	if n := len(arguments); n >= 2 && strings.HasSuffix(family, "ReplacingMergeTree") && rest[0] == '(' {
		for _, c := range columns {
			if isColumn(arguments[n-2], c.Name) {
				p.version = c
			} else if isColumn(arguments[n-1], c.Name) {
				p.deleted = c
			}
		}
	}
	if p.version.Type != "UInt64" && p.version.Type != "Int64" || p.deleted.Name == "" {
		return errors.New("rows with a key need the engine ReplacingMergeTree(_version, _deleted), " +
			"with the columns _version UInt64 and _deleted UInt8; create such a table, or use CREATE IF MISSING")
	}
	for _, name := range p.names {
		if name == p.version.Name || name == p.deleted.Name {
			return fmt.Errorf("its engine uses the column %q, so no value can have that name; "+
				"rename the value, or create the table again", name)
		}
	}
	return nil
}

// isColumn reports whether an expression is just the named column.
func isColumn(expression, column string) bool {
	name, rest := cutName(expression)
	return name == column && rest == ""
}

// checkKey verifies that the engine replaces exactly the rows with equal keys. It replaces those that
// have the same sorting key and partition.
func (p *plan) checkKey(schema *sinkrows.Schema, sortingKey string, columns []tableColumn) error {
	sortedBy := splitKey(sortingKey)
	for _, c := range columns {
		at := slices.Index(p.names, c.Name)
		inKey := at >= 0 && schema.Columns[at].InKey
		isConstant := c.Kind == "MATERIALIZED" && c.Expression == "0"
		sorts := func(expression string) bool { return isColumn(strings.TrimSuffix(expression, " DESC"), c.Name) }
		if inKey && !slices.ContainsFunc(sortedBy, sorts) {
			return fmt.Errorf("its ORDER BY lacks the key column %q, so rows with different keys would replace "+
				"each other; order it by the whole key", c.Name)
		}
		if c.Placing && !inKey && !isConstant {
			return fmt.Errorf("it is sorted or partitioned by %q, which is not in the key, so an update would leave "+
				"the old row; use only key columns in ORDER BY and PARTITION BY", c.Name)
		}
	}
	return nil
}
