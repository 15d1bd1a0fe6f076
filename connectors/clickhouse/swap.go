// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// swapper implements database.Swapper.
type swapper struct{ *sink }

func (s swapper) qualified(table string) string {
	return quoteName(s.database) + "." + quoteName(table)
}

// Inspect counts materialized views as dependents, because they have not seen the rows of the new copy.
func (s swapper) Inspect(ctx context.Context, table string) (database.TableFacts, error) {
	found, err := query[database.TableFacts](ctx, s.client, fmt.Sprintf(`SELECT
  (SELECT groupArray(name) FROM system.columns
    WHERE database = %[1]s AND table = %[2]s AND name NOT IN ('_version', '_deleted')
      AND default_kind NOT IN ('MATERIALIZED', 'ALIAS')) AS Columns,
  dependencies_table AS Dependents
FROM system.tables WHERE database = %[1]s AND name = %[2]s`, quoteText(s.database), quoteText(table)))
	if len(found) == 0 {
		return database.TableFacts{}, err
	}
	return found[0], err
}

func (s swapper) readDefinition(ctx context.Context, table string) (tableDefinition, error) {
	text, err := s.client.post(ctx, []byte("SHOW CREATE TABLE "+s.qualified(table)+" FORMAT TSVRaw"), nil)
	if err != nil {
		return tableDefinition{}, err
	}
	other := sink{client: s.client, database: s.database, table: table}
	columns, err := other.readColumns(ctx)
	return tableDefinition{s.qualified(table), string(text), columns}, err
}

func (s swapper) MissingDefinitions(ctx context.Context, table, newName string) ([]string, error) {
	old, err := s.readDefinition(ctx, table)
	if err != nil {
		return nil, err
	}
	current, err := s.readDefinition(ctx, newName)
	if err != nil {
		return nil, err
	}
	return current.missing(old), nil
}

// tableLayout is what a replacement must get from the old copy at its creation, because ALTER cannot add it.
type tableLayout struct {
	partitioning string
	// types has those of database.UnchangedColumns.
	types map[string]string
}

// readOldLayout omits a partitioning that reads a column outside the new key; see checkKey.
func (s *sink) readOldLayout(ctx context.Context) (layout tableLayout, _ error) {
	columns, err := query[struct {
		Name, Type, Partitioning string
		Partitions, WasKey       bool
	}](ctx, s.client, fmt.Sprintf(`SELECT name AS Name, type AS Type, toBool(is_in_partition_key) AS Partitions,
  toBool(is_in_sorting_key) AS WasKey,
  (SELECT any(partition_key) FROM system.tables WHERE database = %[1]s AND name = %[2]s) AS Partitioning
FROM system.columns WHERE database = %[1]s AND table = %[2]s`, quoteText(s.database), quoteText(s.wanted.OldCopy)))
	if len(columns) == 0 {
		return layout, err
	}
	layout = tableLayout{columns[0].Partitioning, map[string]string{}}
	unchanged := database.UnchangedColumns(s.wanted)
	for _, c := range columns {
		at := s.schema.Index(c.Name)
		inKey := at >= 0 && s.schema.Columns[at].InKey
		if c.Partitions && !inKey {
			layout.partitioning = ""
		}
		if at < 0 || !slices.Contains(unchanged, c.Name) {
			continue
		}
		layout.types[c.Name] = c.Type
		if inKey != c.WasKey {
			layout.types[c.Name] = withNullability(c.Type, s.schema.Columns[at].Nullable)
		}
	}
	return layout, nil
}

// withNullability adds Nullable to a type, or removes it. Nested types cannot have it, and stay as they are.
func withNullability(columnType string, nullable bool) string {
	family, inner, _ := strings.Cut(strings.TrimSuffix(columnType, ")"), "(")
	switch {
	case family == "LowCardinality":
		return "LowCardinality(" + withNullability(inner, nullable) + ")"
	case family == "Nullable":
		return withNullability(inner, nullable)
	case !nullable, family == "Array", family == "Map", family == "Tuple":
		return columnType
	}
	return "Nullable(" + columnType + ")"
}

// Protect implements database.Swapper. The new copy also needs the replication of the old one.
func (s swapper) Protect(ctx context.Context, table string, r descriptor.Replacement) error {
	if err := s.checkReplicas(ctx, table, r.NewName(table)); err != nil {
		return err
	}
	if err := s.checkRowPolicies(ctx, table, r); err != nil {
		return err
	}
	listsAll, err := s.listsAllViews(ctx)
	if err == nil && !listsAll {
		return sdk.UnusableTarget(s.qualified(table), "it must be replaced, and may have materialized views that "+
			"the user cannot see; run GRANT SHOW TABLES ON *.* TO the user")
	}
	return err
}

// checkRowPolicies returns an error until the user has repeated the policies of table for the names of its
// new and old copies. A policy belongs to a name, and those in configuration files cannot be copied.
func (s swapper) checkRowPolicies(ctx context.Context, table string, r descriptor.Replacement) error {
	policies, err := query[struct{ Name, Table string }](ctx, s.client,
		"SELECT short_name AS Name, table AS Table FROM system.row_policies WHERE database = "+quoteText(s.database))
	if isException(err, "ACCESS_DENIED") {
		return sdk.UnusableTarget(s.qualified(table), "it must be replaced, and may have row policies that its "+
			"new copy needs; run GRANT SHOW ROW POLICIES ON *.* TO the user")
	}
	var missing []string
	for _, policy := range policies {
		if policy.Table != table {
			continue
		}
		for _, name := range []string{r.NewName(table), r.OldName(table)} {
			policy.Table = name
			if !slices.Contains(policies, policy) {
				missing = append(missing, quoteName(policy.Name)+" ON "+s.qualified(name))
			}
		}
	}
	if len(missing) > 0 {
		return sdk.UnusableTarget(s.qualified(table), fmt.Sprintf("it must be replaced, but its row policies do not "+
			"cover its new and old copies; repeat them with CREATE ROW POLICY %.1000s", strings.Join(missing, ", ")))
	}
	return err
}

func (s swapper) Define(ctx context.Context, statement string) error { return s.define(ctx, statement) }

// Replace takes two statements, between which the table is missing. EXCHANGE TABLES would be atomic, but
// a sink could not tell after a crash whether it has happened.
func (s swapper) Replace(ctx context.Context, table, oldName, newName string) (err error) {
	if oldName != "" {
		if err := s.checkRename(ctx, table, oldName, newName); err != nil {
			return err
		}
		err = s.define(ctx, "RENAME TABLE "+s.qualified(table)+" TO "+s.qualified(oldName))
	}
	if err == nil {
		err = s.define(ctx, "RENAME TABLE "+s.qualified(newName)+" TO "+s.qualified(table))
	}
	if isException(err, "ACCESS_DENIED") {
		return sdk.UnusableTarget(s.quotedTable(), "its new copy "+quoteName(newName)+" is ready; "+
			"grant DROP TABLE, or swap the two yourself")
	}
	return err
}

func (s swapper) Drop(ctx context.Context, table string) error {
	return s.define(ctx, "DROP TABLE IF EXISTS "+s.qualified(table))
}
