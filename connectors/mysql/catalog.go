// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	protocol "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// catalog has tables by their folded name.
type catalog map[tableName]*catalogTable

type catalogTable struct {
	tableName
	kind, engine  string
	estimatedRows uint64
	// created is when the table was created or last rebuilt, in Unix seconds, or 0 if that is unknown.
	created uint64
	columns []catalogColumn
	// keys has the unique indexes, starting with the primary key.
	keys []uniqueKey
}

type catalogColumn struct {
	// dataType is a word such as "int", and fullType has its length and attributes.
	name, dataType, fullType string
	charset, collation       string
	// scale counts the decimals of a number, or of the seconds of a time.
	precision, scale        int
	nullable, autoIncrement bool
	hasDefault              bool
	// readable and writable are the user's privileges: SELECT, and both INSERT and UPDATE.
	readable, writable bool
	// widened means that its comment has database.WidenedMark.
	widened bool
	// takesTimeText is sinkrows.IsTimeText for the value that a sink writes to it.
	takesTimeText bool
	// takesExactJSON means that a sink writes it with appendExactJSON.
	takesExactJSON bool
}

// sourceType returns descriptor.SourceColumn.SourceType.
func (c *catalogColumn) sourceType() string {
	if c.collation == "" {
		return c.fullType
	}
	return c.fullType + " COLLATE " + c.collation
}

type uniqueKey struct {
	name string
	// columns has an empty name for an expression.
	columns    []string
	descending []bool
	// prefixed means that the index covers only the start of some column.
	prefixed bool
}

// readCatalog adds a table to c or, if its name is empty, all tables of its database.
func (s *session) readCatalog(c catalog, of tableName) error {
	condition, arguments := " WHERE table_schema = ?", []any{of.schema}
	if of.name != "" {
		condition, arguments = condition+" AND table_name = ?", append(arguments, of.name)
	}
	tables, err := s.queryCatalog(5, "SELECT table_name, table_type, engine, table_rows, unix_timestamp(create_time) "+
		"FROM information_schema.tables"+condition, arguments...)
	if err != nil {
		return err
	}
	columns, err := s.queryCatalog(13, `SELECT table_name, column_name, data_type, column_type, character_set_name,
  collation_name, numeric_precision, coalesce(numeric_scale, datetime_precision), is_nullable, privileges, extra,
  column_comment, column_default <> 'NULL'
FROM information_schema.columns`+condition+" ORDER BY ordinal_position", arguments...)
	if err != nil {
		return err
	}
	indexes, err := s.queryCatalog(5, "SELECT table_name, index_name, column_name, collation, sub_part "+
		"FROM information_schema.statistics"+condition+
		" AND non_unique = 0 ORDER BY index_name <> 'PRIMARY', index_name, seq_in_index", arguments...)
	if err != nil {
		return err
	}

	// Tables can be created or dropped between the queries.
	found := make(map[string]*catalogTable)
	for _, row := range tables {
		found[row[0]] = &catalogTable{
			tableName: tableName{of.schema, row[0]}, kind: row[1], engine: row[2], estimatedRows: parseUint(row[3]),
			created: parseUint(row[4]),
		}
	}
	for _, row := range columns {
		if t := found[row[0]]; t != nil {
			c[s.fold(t.tableName)] = t
			t.columns = append(t.columns, catalogColumn{
				name: row[1], dataType: row[2], fullType: row[3], charset: row[4], collation: row[5],
				precision: int(parseUint(row[6])), scale: int(parseUint(row[7])), nullable: row[8] == "YES",
				readable: strings.Contains(row[9], "select"), autoIncrement: strings.Contains(row[10], "auto_increment"),
				writable: strings.Contains(row[9], "insert") && strings.Contains(row[9], "update"),
				widened:  strings.HasPrefix(row[11], database.WidenedMark), hasDefault: row[12] == "1",
			})
		}
	}
	for _, row := range indexes {
		t := found[row[0]]
		if t == nil {
			continue
		}
		if len(t.keys) == 0 || t.keys[len(t.keys)-1].name != row[1] {
			t.keys = append(t.keys, uniqueKey{name: row[1]})
		}
		k := &t.keys[len(t.keys)-1]
		k.columns = append(k.columns, row[2])
		k.descending = append(k.descending, row[3] == "D")
		k.prefixed = k.prefixed || row[4] != ""
	}
	return nil
}

// queryCatalog is like query, but fails with codeLockTimeout if the result omits a locked table.
// MariaDB reports that only as a warning.
func (s *session) queryCatalog(columns int, sql string, arguments ...any) ([][]string, error) {
	rows, err := s.query(columns, sql, arguments...)
	if err != nil || !s.mariaDB {
		return rows, err
	}
	warnings, err := s.query(2, "SHOW WARNINGS")
	for _, warning := range warnings {
		if code := parseUint(warning[1]); code == codeLockTimeout || code == codeTableSkipped {
			return nil, protocol.NewError(codeLockTimeout, "the catalog cannot be read while DDL has locked a table")
		}
	}
	return rows, err
}

// readTable returns nil if a table does not exist, or the user has no privilege on it.
func (s *session) readTable(name tableName) (*catalogTable, error) {
	c := catalog{}
	err := s.readCatalog(c, name)
	return c[s.fold(name)], err
}

// column returns nil if there is no such column. The names of columns always ignore case.
func (t *catalogTable) column(name string) *catalogColumn {
	for i := range t.columns {
		if strings.EqualFold(t.columns[i].name, name) {
			return &t.columns[i]
		}
	}
	return nil
}

// columnNames returns nil if t is nil.
func (t *catalogTable) columnNames() (names []string) {
	for i := 0; t != nil && i < len(t.columns); i++ {
		names = append(names, t.columns[i].name)
	}
	return names
}

// rowKeys returns the keys that identify every row.
func (t *catalogTable) rowKeys() []uniqueKey {
	return slices.DeleteFunc(slices.Clone(t.keys), func(k uniqueKey) bool {
		return slices.ContainsFunc(k.columns, func(name string) bool { return t.column(name) == nil || t.column(name).nullable })
	})
}

func containsAll(set, subset []string) bool {
	return !slices.ContainsFunc(subset, func(name string) bool { return capture.MatchColumn(name, set) < 0 })
}

// unsupported returns why the changes of a table cannot be followed, or is empty. t may be nil.
func (t *catalogTable) unsupported() string {
	switch {
	case t == nil:
		return "does not exist, or the user has no privilege on it; check its database and the case of its name"
	case t.kind != "BASE TABLE":
		return "is of the type " + t.kind + ", and only ordinary tables can be followed"
	case t.engine != "InnoDB":
		return fmt.Sprintf("uses the engine %s; run ALTER TABLE %s ENGINE = InnoDB", t.engine, t.tableName)
	}
	return ""
}

// describe is sdk.Connector.Describe.
func describe(ctx context.Context, r sdk.DescribeRequest) (descriptor.Catalog, error) {
	c, err := configure(r.Client)
	if err != nil {
		return descriptor.Catalog{}, sdk.Definitive(err)
	}
	s, err := c.connect(ctx, readerSettings)
	if err != nil {
		return descriptor.Catalog{}, c.explain(err)
	}
	defer s.close()
	wanted, tables := c.resolve(r.Options[descriptor.TableOption]), catalog{}
	err = s.within(ctx, func() error { return s.readCatalog(tables, wanted) })
	if problem := tables[s.fold(wanted)].unsupported(); problem != "" && wanted.name != "" && err == nil {
		err = sdk.Definitive(fmt.Errorf("table %s %s", wanted, problem))
	}
	if err != nil {
		return descriptor.Catalog{}, c.explain(err)
	}
	all := tables.describe(c.schema)
	all.SearchPath = []string{""}
	err = s.within(ctx, func() (err error) {
		all.Database, err = s.identify()
		return err
	})
	if err != nil {
		return descriptor.Catalog{}, c.explain(err)
	}
	database.InferTextKeys(ctx, all.Tables, quote, func(ctx context.Context, sql string) (found bool) {
		_ = s.within(ctx, func() error { // the type stays, and a key that exceeds it marks the table
			rows, err := s.query(0, sql)
			found = len(rows) > 0
			return err
		})
		return found
	})
	return all, nil
}

// identify returns descriptor.Catalog.Database. MariaDB has no UUID, and clones can share all variables,
// so it adds the time of the server's start, which is in the upper bits of UUID_SHORT.
func (s *session) identify() (string, error) {
	variables, err := s.queryMap("SHOW GLOBAL VARIABLES WHERE variable_name IN ('server_uuid', 'port', 'datadir')")
	if err != nil {
		return "", err
	}
	row, err := s.queryRow(2, "SELECT UUID_SHORT() >> 24, DATABASE()")
	return fmt.Sprint(s.server, variables, row), err
}

// describe lists the tables in order of name.
func (c catalog) describe(defaultSchema string) (all descriptor.Catalog) {
	for _, t := range c {
		if t.kind == "VIEW" || t.kind == "SEQUENCE" {
			continue
		}
		d := descriptor.SourceTable{Name: t.name}
		if t.schema != defaultSchema {
			d.Schema = t.schema
		}
		d.Source = descriptor.JoinTableName(d.Schema, d.Name)
		if keys := t.rowKeys(); len(keys) > 0 {
			d.Key = keys[0].columns
		}
		d.Keyless = len(d.Key) == 0
		if problem := t.unsupported(); problem != "" {
			d.Skipped = "it " + problem
		}
		for _, column := range t.columns {
			d.Columns = append(d.Columns, descriptor.SourceColumn{
				Name: column.name, Type: column.sqlType(), SourceType: column.sourceType(), Comparison: column.comparison(),
				Labels: column.enumLabels(), PostgresType: column.postgresType(),
			})
		}
		all.Tables = append(all.Tables, d)
	}
	slices.SortFunc(all.Tables, func(a, b descriptor.SourceTable) int { return strings.Compare(a.Source, b.Source) })
	return all
}
