// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// catalogQuery returns a describedTable for each table of the publication $1, or for the table $2 if that
// is not empty. Partitions are listed as their root if all of them are published, unless only they
// have keys. Without $2, it also returns the relations with stored rows that the publication lacks.
//
// A table without a primary key or replica identity gets its oldest unique index without nulls, so
// that a further index does not change the key.
const catalogQuery = `
WITH published AS MATERIALIZED (
  SELECT c.oid, pg_catalog.pg_partition_root(c.oid)::oid AS root, row_to_json(p) AS terms
  FROM pg_catalog.pg_publication_tables p JOIN pg_catalog.pg_namespace n ON nspname = schemaname
    JOIN pg_catalog.pg_class c ON relnamespace = n.oid AND relname = tablename
  WHERE pubname = $1),
keys AS NOT MATERIALIZED (
  SELECT * FROM pg_catalog.pg_index
  WHERE indisprimary OR indisreplident OR indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = indrelid
      AND attnum = ANY (indkey[0:indnkeyatts - 1]) AND (NOT attnotnull OR attgenerated <> ''))),
whole AS MATERIALIZED (
  SELECT root FROM published GROUP BY root HAVING count(*) FILTER (WHERE terms->>'rowfilter' IS NULL) =
    (SELECT count(*) FROM pg_catalog.pg_partition_tree(root) WHERE isleaf)
    AND (EXISTS (SELECT FROM keys WHERE indrelid = root)
      OR NOT EXISTS (SELECT FROM pg_catalog.pg_partition_tree(root) JOIN keys ON indrelid = relid))),
wanted AS (
  SELECT coalesce(whole.root, oid) AS id FROM published LEFT JOIN whole ON whole.root = published.root WHERE $2 = ''
  UNION SELECT to_regclass(nullif($2, ''))::oid)
SELECT json_build_object('Schema', nspname, 'Name', relname, 'RowSecurity', row_security_active(c.oid),
  'Filtered', terms->>'rowfilter' IS NOT NULL,
  'Inherited', relkind = 'r' AND EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhparent = c.oid),
  'AllColumns', (SELECT json_agg(json_build_object('Name', attname, 'Generated', attgenerated <> '') ORDER BY attnum)
    FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
  'Key', (SELECT ARRAY(SELECT attname FROM unnest(indkey[0:indnkeyatts - 1]) WITH ORDINALITY k (number, place)
      JOIN pg_catalog.pg_attribute ON attrelid = c.oid AND attnum = number ORDER BY place)
    FROM keys WHERE indrelid = c.oid
    ORDER BY indisprimary DESC, indisreplident DESC, indimmediate DESC, coalesce((SELECT min(k.oid)
      FROM pg_catalog.pg_constraint k WHERE conrelid = c.oid AND conindid = indexrelid AND contype = 'u'), indexrelid)
    LIMIT 1),
  'Columns', (SELECT json_agg(json_build_object('Name', attname, 'Number', attnum, 'BaseType', b.oid::int8,
      'TypeModifier', base.modifier, 'Builtin', b.typnamespace = 'pg_catalog'::regnamespace,
      'TypeName', b.typname, 'Array', b.typinput = 'pg_catalog.array_in'::regproc, 'Dimensions', attndims,
      'Spelling', format_type(b.oid, base.modifier),
      'Labels', (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_catalog.pg_enum
        WHERE enumtypid IN (b.oid, b.typelem)),
      'Nondeterministic', (SELECT NOT collisdeterministic FROM pg_catalog.pg_collation WHERE oid = attcollation),
      'Collation', (SELECT coalesce(nullif(collname::text, 'default'), (SELECT datcollate::text
          FROM pg_catalog.pg_database WHERE datname = current_database()))
        FROM pg_catalog.pg_collation WHERE oid = attcollation),
      'Readable', has_schema_privilege(n.oid, 'USAGE') AND has_column_privilege(c.oid, attnum, 'SELECT')) ORDER BY attnum)
    FROM pg_catalog.pg_attribute,
      LATERAL (WITH RECURSIVE t (id, modifier, depth) AS (SELECT atttypid, atttypmod, 0 UNION ALL
          SELECT typbasetype, typtypmod, depth + 1 FROM t JOIN pg_catalog.pg_type d ON d.oid = t.id AND typtype = 'd')
        SELECT * FROM t ORDER BY depth DESC LIMIT 1) base,
      LATERAL (SELECT * FROM pg_catalog.pg_type WHERE oid = base.id OFFSET 0) b
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
      AND (terms->>'attnames' IS NULL OR attname IN (SELECT json_array_elements_text(terms->'attnames')))
      AND (attgenerated = '' OR terms IS NOT NULL AND current_setting('server_version_num')::int >= 180000))
  ) AS description, nspname, relname
FROM wanted JOIN pg_catalog.pg_class c ON c.oid = wanted.id JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
  LEFT JOIN published ON published.oid = c.oid
WHERE relkind IN ('r', 'p')
UNION ALL
SELECT json_build_object('Schema', nspname, 'Name', relname, 'Unpublished', CASE
    WHEN relkind = 'f' THEN 'foreign' WHEN relkind = 'm' THEN 'materialized' WHEN relpersistence = 'u' THEN 'unlogged'
    WHEN c.oid IN (SELECT root FROM published) THEN 'split' WHEN relkind = 'p' THEN 'partitioned' ELSE 'table' END),
  nspname, relname
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
WHERE $2 = '' AND relkind IN ('r', 'p', 'f', 'm') AND relpersistence <> 't'
  AND nspname NOT IN ('pg_catalog', 'information_schema') AND c.oid NOT IN (SELECT id FROM wanted WHERE id IS NOT NULL)
  AND (NOT relispartition OR relkind <> 'p' AND pg_catalog.pg_partition_root(c.oid) IN (SELECT root FROM published)
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_partition_ancestors(c.oid) JOIN wanted ON id = relid))
ORDER BY nspname, relname`

// catalogHashQuery has the parameters of catalogQuery, and returns a hash of its result.
const catalogHashQuery = `SELECT encode(sha256(convert_to(coalesce(string_agg(description::text, ''), ''),
  getdatabaseencoding())), 'hex') FROM (` + catalogQuery + `) tables`

type describedTable struct {
	Schema, Name string
	RowSecurity  bool
	Key          []string
	// Columns has those of AllColumns that the server sends.
	Columns    []describedColumn
	AllColumns []struct {
		Name      string
		Generated bool
	}
	// Filtered means that the publication has a row filter, and Inherited that the table has children.
	Filtered, Inherited bool
	// Unpublished, if not empty, is a key of unpublishedReasons. Only the names are set then.
	Unpublished string
}

// describedColumn has the base type in place of a domain.
type describedColumn struct {
	Name, TypeName, Spelling         string
	Number, TypeModifier, Dimensions int
	BaseType                         uint32
	Builtin, Array, Readable         bool
	// Labels is set for an enum, and Collation for text.
	Labels           []string
	Collation        string
	Nondeterministic bool
}

// sourcePath splits the name of a source table into at most a schema and a name.
func sourcePath(source string) []string {
	parts := descriptor.SplitTableName(source)
	if len(parts) > 2 {
		return []string{parts[0], strings.Join(parts[1:], ".")}
	}
	return parts
}

// describeSource is sdk.Connector.Describe.
func describeSource(ctx context.Context, r sdk.DescribeRequest) (descriptor.Catalog, error) {
	config, err := configure(r.Client)
	if err != nil {
		return descriptor.Catalog{}, sdk.Definitive(err)
	}
	side := lookups{config: config, settings: readerSettings(), publication: r.Options["publication"]}
	defer side.close()
	var catalog descriptor.Catalog
	err = side.use(ctx, func(ctx context.Context) (err error) {
		catalog.Tables, err = side.readCatalog(ctx, r.Options[descriptor.TableOption])
		if err != nil {
			return err
		}
		return identify(ctx, side.conn, &catalog)
	})
	if err != nil {
		return catalog, fmt.Errorf("PostgreSQL at %s: %s", address(config), cause(err))
	}
	database.InferTextKeys(ctx, catalog.Tables, quote, func(ctx context.Context, sql string) bool {
		// The statements share a transaction.
		results, err := side.conn.Exec(ctx, "SET LOCAL statement_timeout = '1s';"+sql).ReadAll()
		return err == nil && len(results[1].Rows) > 0
	})
	return catalog, nil
}

// publicationQuery returns a row if the publication $1 exists.
const publicationQuery = "SELECT 1 FROM pg_catalog.pg_publication WHERE pubname = $1"

// readCatalog describes one table or, if source is empty, all. It must be called within l.use.
func (l *lookups) readCatalog(ctx context.Context, source string) (tables []descriptor.SourceTable, _ error) {
	rows, err := l.query(ctx, publicationQuery, l.publication)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("there is no publication %s; run CREATE PUBLICATION %[1]s FOR ALL TABLES", quote(l.publication))
	}
	if source != "" {
		source = quoteAll(sourcePath(source), ".")
	}
	rows, err = l.query(ctx, catalogQuery, l.publication, source)
	if err == nil && source != "" && len(rows) == 0 {
		return nil, fmt.Errorf("table %s does not exist; check its schema and the case of its name", source)
	}
	for _, row := range rows {
		var d describedTable
		if err := json.Unmarshal(row[0], &d); err != nil {
			return nil, err
		}
		t := d.sourceTable(l.config.User, source == "")
		tables = append(tables, t)
		if parts := d.omittedParts(); parts != "" && source == "" {
			tables = append(tables, descriptor.SourceTable{Schema: t.Schema, Name: t.Name, Source: t.Source, Skipped: parts})
		}
	}
	return tables, err
}

// sourceTable converts the description. whole means that the user must be able to read all columns.
func (d *describedTable) sourceTable(user string, whole bool) descriptor.SourceTable {
	t := descriptor.SourceTable{Name: d.Name, Source: descriptor.JoinTableName(d.Schema, d.Name), Key: d.Key}
	if d.Schema != "public" {
		t.Schema = d.Schema
	}
	t.Keyless = whole && len(d.Key) == 0 && len(d.Columns) > 0
	keyColumns := 0
	for _, c := range d.Columns {
		column := descriptor.SourceColumn{Name: c.Name, Type: c.sqlType(), ID: strconv.Itoa(c.Number)}
		column.Comparison, column.Labels = c.comparison(), c.Labels
		if column.Comparison == descriptor.CompareOpaque { // one text has the whole array
			column.Labels = nil
		}
		if c.Builtin { // a target may lack any other type
			column.SourceType, column.PostgresType = c.Spelling, c.postgresType()
		}
		t.Columns = append(t.Columns, column)
		if slices.Contains(d.Key, c.Name) {
			keyColumns++
		}
		if whole && !c.Readable {
			t.Skipped = fmt.Sprintf("it cannot be read; run GRANT USAGE ON SCHEMA %s TO %s "+
				"and GRANT SELECT ON %[1]s.%[3]s TO %[2]s",
				quote(d.Schema), quote(user), quote(d.Name))
		}
	}
	switch {
	case d.Unpublished != "":
		t.Skipped = unpublishedReasons[d.Unpublished]
	case d.RowSecurity:
		t.Skipped = "it has row security, which would hide rows; run ALTER ROLE " + quote(user) + " BYPASSRLS"
	case keyColumns < len(d.Key):
		t.Skipped = "a column of its key is generated, or is not in the publication's column list"
	}
	return t
}

var unpublishedReasons = map[string]string{
	"table":        "it is not in the publication; run ALTER PUBLICATION ... ADD TABLE, or list it after EXCEPT",
	"partitioned":  "it has no partition that is in the publication",
	"split":        "it has no key or is not published whole, so its published partitions count as separate tables",
	"unlogged":     "it is unlogged, so the log lacks its changes; run ALTER TABLE ... SET LOGGED",
	"foreign":      "it is a foreign table, so the log lacks its changes",
	"materialized": "it is a materialized view, which PostgreSQL cannot publish",
}

// omittedParts describes the columns and rows that a query of the table returns and its copy lacks.
// It returns "" if there are none.
func (d *describedTable) omittedParts() string {
	sent := map[string]bool{}
	for _, c := range d.Columns {
		sent[c.Name] = true
	}
	var generated, unlisted, parts []string
	for _, c := range d.AllColumns {
		switch {
		case sent[c.Name]:
		case c.Generated:
			generated = append(generated, c.Name)
		default:
			unlisted = append(unlisted, c.Name)
		}
	}

	if len(generated) > 0 {
		parts = append(parts, "its generated columns ("+quoteAll(generated, ", ")+"), which the server does not publish")
	}
	if len(unlisted) > 0 {
		parts = append(parts, "the columns outside the publication's column list ("+quoteAll(unlisted, ", ")+")")
	}
	if d.Filtered {
		parts = append(parts, "the rows that fail the publication's row filter")
	}
	if d.Inherited {
		parts = append(parts, "the rows of the tables that inherit from it, which count as separate tables")
	}
	if len(parts) == 0 {
		return ""
	}
	return "only " + strings.Join(parts, ", and ")
}

var inferredTypes = map[string]string{
	"int2": "BIGINT", "int4": "BIGINT", "int8": "BIGINT", "float4": "REAL", "float8": "DOUBLE", "bool": "BOOLEAN",
	"date": "DATE", "timestamp": "TIMESTAMP", "timestamptz": "TIMESTAMP", "bytea": "BLOB",
}

// sqlType returns the type that holds the column's values.
func (c describedColumn) sqlType() string {
	element := "VARCHAR"
	if c.Dimensions > 1 || c.TypeName == "_box" { // the elements of the latter are separated by semicolons
		return element
	}
	if c.Builtin {
		element = cmp.Or(inferredTypes[strings.TrimPrefix(c.TypeName, "_")], element)
	}
	precision, scale := sourceColumn{BaseType: c.BaseType, TypeModifier: c.TypeModifier}.numericLimits()
	if digits := max(precision, scale, precision-scale); 0 < digits && digits <= 38 {
		element = fmt.Sprintf("DECIMAL(%d,%d)", digits, max(scale, 0))
	}
	if c.Array {
		return element + "[]"
	}
	return element
}

// postgresType returns descriptor.SourceColumn.PostgresType for a built-in type.
func (c describedColumn) postgresType() string {
	if c.Dimensions > 1 {
		return ""
	}
	switch strings.TrimPrefix(c.TypeName, "_") {
	case "int2", "int4", "varchar", "uuid", "json", "jsonb", "time", "timestamp", "timestamptz":
		return c.Spelling
	case "numeric":
		if strings.HasPrefix(c.sqlType(), "VARCHAR") {
			return c.Spelling
		}
	case "bpchar":
		if !c.Array && c.TypeModifier >= 0 {
			return c.Spelling
		}
	case "interval":
		if !c.Array {
			return "interval" // its fields and precision only round what is written
		}
	}
	return ""
}

// opaqueTypes matches the names of types whose order is not that of their text.
var opaqueTypes = regexp.MustCompile(`^(money|inet|cidr|timetz|oid|pg_lsn|\w+range)$`)

// comparison returns descriptor.SourceColumn.Comparison.
func (c describedColumn) comparison() descriptor.Comparison {
	locale, _, _ := strings.Cut(c.Collation, ".")
	name := c.TypeName
	if c.Array {
		name = strings.TrimPrefix(name, "_")
	}
	switch {
	case !strings.HasPrefix(c.sqlType(), "VARCHAR"):
	case opaqueTypes.MatchString(name), c.Array && c.sqlType() == "VARCHAR":
		return descriptor.CompareOpaque
	case len(c.Labels) > 0:
		return descriptor.CompareEnum
	case c.Builtin && name == "numeric":
		return descriptor.CompareNumber
	case c.Builtin && name == "uuid":
		return descriptor.CompareUUID
	case c.Builtin && (name == "interval" || name == "time"):
		return descriptor.CompareInterval
	case c.Nondeterministic, name == "citext":
		return descriptor.CompareInsensitive
	case c.Builtin && name == "bpchar":
		return descriptor.ComparePadded
	case !slices.Contains([]string{"", "C", "POSIX", "ucs_basic", "pg_c_utf8"}, locale):
		return descriptor.CompareCollated
	}
	return ""
}
