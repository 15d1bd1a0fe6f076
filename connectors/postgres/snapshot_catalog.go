// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// sourceTable is the catalog's description of a published table. Fields of type []byte are in the encoding
// of the stream, except for UTF8Name.
type sourceTable struct {
	OID          uint32
	Schema, Name []byte
	Partitioned  bool
	// Inherited means that tables other than partitions inherit from it.
	Inherited bool
	// Published is also set if all partitions are published whole. Membership changes if the table leaves
	// the publication and returns to it, or if the publication's options are altered.
	Published  bool
	Membership string
	RowFilter  []byte
	// NoPublication means that the publication does not exist.
	NoPublication bool
	// File changes with TRUNCATE and with every rewrite, such as that of SET LOGGED.
	File uint32
	// Unlogged names the table or a partition if it is unlogged or foreign.
	Unlogged string
	// Unpublished lists the operations that the publication omits.
	Unpublished []string
	// Readable means that the user may select from the whole table, and not only from some columns.
	Readable bool
	// SchemaDenied means that the user may not use the table's schema. No other field is set then.
	SchemaDenied         bool
	RowSecurity, Standby bool
	Estimate             float64
	// Keys starts with the replica identity, followed by the keys that are not deferrable.
	Keys    []uniqueKey
	Columns []sourceColumn
	Leaves  []tablePart
}

type sourceColumn struct {
	Number         int
	Name, UTF8Name []byte
	BaseType       uint32
	TypeModifier   int
	// TypeOID differs from BaseType for a domain. Spelling is empty then, and otherwise as in describedColumn.
	TypeOID  uint32
	Spelling string
	// Sent is false for a generated column, and one outside the publication's column list.
	Sent              bool
	NotNull, Readable bool
	// Filtered means that the publication's row filter reads the column.
	Filtered bool
	// Version changes whenever the column is altered.
	Version string
	// Labels has the values of an enum, or of an array's elements.
	Labels []tablePart
	// Nested has the composite types within the column's type, and the enum labels that Labels lacks.
	Nested []tablePart
	// Enum means that the column is an enum, and not an array of one.
	Enum bool
}

// tablePart is a partition, an enum label or a composite type. Adding one changes no row, but
// altering or removing one can.
type tablePart struct {
	OID uint32
	// Version changes if a label is renamed, or if a partition is truncated, rewritten or attached again.
	Version string
	// Altered means that a partition has been attached or rewritten since its creation.
	Altered bool
	// Name and Identity are set for a partition. Identity has the columns of its replica identity, by their
	// Number in the table. It is empty under REPLICA IDENTITY FULL, and if there is none.
	Name     string
	Identity []int
	// Text is set for a label.
	Text []byte
}

// nestedPartsQuery returns sourceColumn.Nested for the type base.id of tablesQuery, which skips it for
// built-in types. In pg_depend, a domain, array or range refers to the type that it is made of.
const nestedPartsQuery = `WITH RECURSIVE nested (id) AS (SELECT base.id UNION
  SELECT unnest(ARRAY(
      SELECT refobjid FROM pg_catalog.pg_depend WHERE classid = y.tableoid AND objid = y.oid AND refclassid = y.tableoid
      UNION ALL SELECT f.atttypid FROM pg_catalog.pg_attribute f WHERE f.attrelid = y.typrelid AND f.attnum > 0))
    FROM nested JOIN pg_catalog.pg_type y ON y.oid = nested.id)
SELECT json_agg(json_build_object('OID', part::int8, 'Version', version) ORDER BY part) FROM (
  SELECT typrelid, ARRAY(SELECT f.attnum FROM pg_catalog.pg_attribute f
      WHERE f.attrelid = typrelid AND NOT f.attisdropped ORDER BY 1)::text
    FROM pg_catalog.pg_type WHERE oid = ANY (ARRAY(TABLE nested)) AND typrelid <> 0
  UNION ALL SELECT oid, md5(enumlabel) FROM pg_catalog.pg_enum
    WHERE enumtypid = ANY (ARRAY(TABLE nested)) AND enumtypid NOT IN (base.id, base.element)) parts (part, version)`

// tablesQuery returns a sourceTable for each name in $2, which is in hexadecimal UTF-8, and {} if there is
// no such table. Versions before 15 lack some columns of pg_publication_tables, which is therefore read
// through JSON, and the catalog of published schemas, whose entries are therefore found in pg_depend.
const tablesQuery = `
WITH published AS MATERIALIZED (
  SELECT c.oid, row_to_json(p) AS terms FROM pg_catalog.pg_publication_tables p
    JOIN pg_catalog.pg_namespace n ON nspname = schemaname
    JOIN pg_catalog.pg_class c ON relnamespace = n.oid AND relname = tablename
  WHERE pubname = $1)
SELECT coalesce((SELECT json_build_object(
  'OID', c.oid::int8, 'Partitioned', c.relkind = 'p', 'Standby', pg_is_in_recovery(),
  'Inherited', c.relkind = 'r' AND EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhparent = c.oid),
  'Schema', encode(convert_to(nspname, pg_client_encoding()), 'base64'),
  'Name', encode(convert_to(c.relname, pg_client_encoding()), 'base64'),
  'RowFilter', encode(convert_to(terms->>'rowfilter', pg_client_encoding()), 'base64'),
  'Published', terms IS NOT NULL OR c.relkind = 'p' AND leaves.published IS NOT FALSE,
  'Membership', concat(p.xmin,
    ARRAY(SELECT d.xmin FROM pg_catalog.pg_depend d WHERE classid = c.tableoid AND objid = c.oid AND objsubid = 0
      AND refobjid = ANY (related.ids) ORDER BY refobjid),
    ARRAY(SELECT objid FROM pg_catalog.pg_depend entry JOIN pg_catalog.pg_depend member USING (classid, objid)
      WHERE entry.refclassid = p.tableoid AND entry.refobjid = p.oid AND member.refobjsubid = 0
        AND member.refclassid IN (c.tableoid, n.tableoid) AND member.refobjid = ANY (related.ids) ORDER BY 1)),
  'File', c.relfilenode::int8, 'NoPublication', p.oid IS NULL,
  'Unlogged', CASE WHEN c.relpersistence = 'u' THEN c.oid::regclass::text ELSE leaves.unlogged END,
  'Unpublished', array_remove(ARRAY[CASE WHEN NOT pubinsert THEN 'insert' END, CASE WHEN NOT pubupdate THEN 'update' END,
    CASE WHEN NOT pubdelete THEN 'delete' END, CASE WHEN NOT pubtruncate THEN 'truncate' END], NULL),
  'Readable', has_table_privilege(c.oid, 'SELECT'), 'RowSecurity', row_security_active(c.oid),
  'Estimate', coalesce(leaves.estimate, greatest(c.reltuples, 0)),
  'Keys', (SELECT json_agg(json_build_object('Columns', (indkey::int2[])[0:indnkeyatts - 1],
      'Deferrable', NOT indimmediate, 'Identity', is_identity,
      'OID', coalesce((SELECT min(k.oid::int8) FROM pg_catalog.pg_constraint k
        WHERE conrelid = c.oid AND conindid = indexrelid AND contype IN ('p', 'u')), indexrelid::int8),
      'HiddenSchema', (SELECT min(opcnamespace::regnamespace::text) FROM pg_catalog.pg_opclass o
        WHERE o.oid = ANY (indclass) AND NOT has_schema_privilege(opcnamespace, 'USAGE')))
      ORDER BY is_identity DESC, indimmediate DESC, indisprimary DESC, indexrelid)
    FROM pg_catalog.pg_index,
      LATERAL (SELECT indimmediate AND (indisreplident OR indisprimary AND c.relreplident = 'd') AS is_identity) i
    WHERE indrelid = c.oid AND indisunique AND (indisvalid OR indisprimary) AND indpred IS NULL AND indexprs IS NULL),
  'Columns', (SELECT json_agg(json_build_object('Number', attnum, 'TypeModifier', atttypmod,
      'Name', encode(convert_to(attname, pg_client_encoding()), 'base64'),
      'UTF8Name', encode(convert_to(attname, 'UTF8'), 'base64'),
      'Sent', (terms->>'attnames' IS NULL OR attname IN (SELECT json_array_elements_text(terms->'attnames')))
        AND (attgenerated = '' OR terms IS NOT NULL AND current_setting('server_version_num')::int >= 180000),
      'Readable', has_column_privilege(c.oid, attnum, 'SELECT'), 'Version', pg_attribute.xmin::text,
      'Filtered', terms->>'rowfilter' IS NOT NULL AND EXISTS (SELECT FROM pg_catalog.pg_publication_rel r
        WHERE prrelid = c.oid AND prpubid = p.oid AND to_json(r)->>'prqual' LIKE concat('%:varattno ', attnum, ' %')),
      'NotNull', attnotnull AND NOT EXISTS (SELECT FROM pg_catalog.pg_constraint
        WHERE conrelid = c.oid AND contype = 'n' AND conkey[1] = attnum AND NOT convalidated),
      'Labels', (SELECT json_agg(json_build_object('OID', e.oid::int8, 'Version', md5(enumlabel),
          'Text', encode(convert_to(enumlabel, pg_client_encoding()), 'base64')) ORDER BY e.oid)
        FROM pg_catalog.pg_enum e WHERE enumtypid IN (base.id, base.element)),
      'Nested', CASE WHEN base.id >= 16384 THEN (` + nestedPartsQuery + `) END,
      'Enum', EXISTS (SELECT FROM pg_catalog.pg_enum WHERE enumtypid = base.id),
      'TypeOID', atttypid::int8, 'Spelling', CASE WHEN atttypid = base.id THEN format_type(atttypid, atttypmod) END,
      'BaseType', base.id::int8) ORDER BY attnum)
    FROM pg_catalog.pg_attribute,
      LATERAL (WITH RECURSIVE t (id) AS (SELECT atttypid UNION ALL
          SELECT typbasetype FROM t JOIN pg_catalog.pg_type d ON d.oid = id AND typtype = 'd')
        SELECT id, (SELECT typelem FROM pg_catalog.pg_type WHERE oid = id) AS element FROM t
        WHERE (SELECT typtype FROM pg_catalog.pg_type WHERE oid = id) <> 'd') base
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
  'Leaves', leaves.list)
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
    LEFT JOIN pg_catalog.pg_publication p ON pubname = $1
    LEFT JOIN published ON published.oid = c.oid,
    LATERAL (SELECT array_agg(r.oid) || array_agg(r.relnamespace) AS ids FROM pg_catalog.pg_class r
      WHERE r.oid = ANY (ARRAY(SELECT c.oid UNION SELECT relid FROM pg_catalog.pg_partition_ancestors(c.oid)
        UNION SELECT relid FROM pg_catalog.pg_partition_tree(c.oid)))) related,
    LATERAL (SELECT sum(greatest(l.reltuples, 0)) AS estimate,
        bool_and(l.oid IN (SELECT oid FROM published WHERE terms->>'rowfilter' IS NULL)) AS published,
        min(l.oid::regclass::text) FILTER (WHERE l.relpersistence = 'u' OR l.relkind = 'f') AS unlogged,
        json_agg(json_build_object('OID', l.oid::int8, 'Altered', l.relfilenode <> l.oid OR NOT i.xmin = t.xmin,
          'Name', l.oid::regclass::text,
          'Identity', ARRAY(SELECT root.attnum FROM pg_catalog.pg_index
              JOIN pg_catalog.pg_attribute own ON own.attrelid = indrelid AND own.attnum = ANY (indkey[0:indnkeyatts - 1])
              JOIN pg_catalog.pg_attribute root ON root.attrelid = c.oid AND root.attname = own.attname
            WHERE indrelid = l.oid AND (indisreplident OR indisprimary AND l.relreplident = 'd')),
          'Version', concat(l.relfilenode, ARRAY(SELECT (SELECT xmin FROM pg_catalog.pg_inherits WHERE inhrelid = a.relid)
            FROM pg_catalog.pg_partition_ancestors(l.oid) a))) ORDER BY l.oid) AS list
      FROM pg_catalog.pg_partition_tree(c.oid) JOIN pg_catalog.pg_class l ON l.oid = relid
        JOIN pg_catalog.pg_inherits i ON inhrelid = l.oid JOIN pg_catalog.pg_type t ON t.oid = l.reltype
      WHERE isleaf AND level > 0) leaves
  WHERE c.oid = wanted.id), '{}')
FROM (SELECT to_regclass(convert_from(decode(name, 'hex'), 'UTF8')) AS id, place
  FROM unnest($2::text[]) WITH ORDINALITY AS names (name, place) OFFSET 0) wanted
ORDER BY place`

// describeTables reads the catalog. It must be called within l.use.
func (l *lookups) describeTables(ctx context.Context, tables ...*trackedSource) ([]sourceTable, error) {
	var names []string
	for _, t := range tables {
		names = append(names, hex.EncodeToString([]byte(t.quotedName)))
	}
	rows, err := l.query(ctx, tablesQuery, l.publication, "{"+strings.Join(names, ",")+"}")
	if sqlState(err) == insufficientPrivilege {
		return l.describeSeparately(ctx, tables)
	}
	described := make([]sourceTable, len(tables))
	for i := 0; i < min(len(rows), len(tables)) && err == nil; i++ {
		err = json.Unmarshal(rows[i][0], &described[i])
	}
	return described, err
}

// describeSeparately finds the tables whose schema the user may not use, each of which fails tablesQuery.
func (l *lookups) describeSeparately(ctx context.Context, tables []*trackedSource) ([]sourceTable, error) {
	if len(tables) == 1 {
		return []sourceTable{{SchemaDenied: true}}, nil
	}
	var all []sourceTable
	for _, t := range tables {
		described, err := l.describeTables(ctx, t)
		if err != nil {
			return nil, err
		}
		all = append(all, described...)
	}
	return all, nil
}

const insufficientPrivilege, lockNotAvailable = "42501", "55P03"

const publishedTablesQuery = `SELECT c.oid, encode(convert_to(format('%I.%I', schemaname, tablename), 'UTF8'), 'hex')
FROM pg_catalog.pg_publication_tables JOIN pg_catalog.pg_namespace n ON nspname = schemaname
  JOIN pg_catalog.pg_class c ON relnamespace = n.oid AND relname = tablename
WHERE pubname = $1 ORDER BY schemaname, tablename`

// publishedTables lists the tables whose snapshot an ingestor takes. It must be called within l.use.
func (l *lookups) publishedTables(ctx context.Context) (tables []*trackedSource, _ error) {
	rows, err := l.query(ctx, publishedTablesQuery, l.publication)
	for _, row := range rows {
		name, _ := hex.AppendDecode(nil, row[1]) // the server has encoded it
		request := descriptor.CapturedTable{ID: string(row[0]), Source: string(name), Snapshot: true}
		tables = append(tables, &trackedSource{CapturedTable: request, quotedName: string(name)})
	}
	return tables, err
}

// tablePlan describes how to read a table as it is currently defined.
type tablePlan struct {
	sourceTable
	keyPlan
	// problem is the reason why the table cannot be read, with the remedy. If it is set, the plan is unusable.
	problem string
	// definition has the columns to read, and read has their descriptions.
	definition *pgoutput.Table
	read       []sourceColumn
	// signature changes with everything but parts and keyVersion that can alter rows without a change in
	// the log. It is stored, so computing it differently would repeat all snapshots after an upgrade.
	signature uint64
	// parts has the partitions, and the enum labels of the columns to read.
	parts []tablePart
	use   columnUse
	// warnings has the arguments of sdk.Batch.Unread.
	warnings map[string]string
}

// planTable validates a table for a user.
func (t *trackedSource) planTable(d sourceTable, publication, user string) *tablePlan {
	p := &tablePlan{sourceTable: d, definition: pgoutput.NewTable(d.OID, string(d.Schema), string(d.Name))}
	p.parts = d.Leaves
	var problem string
	name := t.quotedName
	// Only the first problem is reported, so a cause precedes its consequences: a table that does not
	// exist is not published either. The columns are planned once the table itself is usable.
	switch {
	case d.SchemaDenied:
		problem = "is in a schema that the user may not use; run GRANT USAGE ON SCHEMA ... TO " + quote(user)
	case d.OID == 0:
		problem = "does not exist; check its schema and the case of its name"
	case d.Standby:
		problem = "cannot be copied from a standby; connect to the primary"
	case d.Unlogged != "" && t.Columns != nil:
		problem = fmt.Sprintf("would differ from its copy, because the log lacks the changes of %s; "+
			"run ALTER TABLE %[1]s SET LOGGED, or detach it if it is a foreign table", d.Unlogged)
	case d.NoPublication:
		problem = fmt.Sprintf("has lost its publication; run CREATE PUBLICATION %s FOR TABLE %s", quote(publication), name)
	case !d.Published:
		problem = fmt.Sprintf("is not in the publication; run ALTER PUBLICATION %s ADD TABLE %s", quote(publication), name)
	case d.RowSecurity:
		problem = fmt.Sprintf("has row security, which would hide rows; run ALTER ROLE %s BYPASSRLS", quote(user))
	case t.Columns == nil:
		problem = p.planEvents(name)
	case len(d.Unpublished) > 0:
		problem = fmt.Sprintf("would differ from its copy, because the publication omits %s; run ALTER PUBLICATION %s "+
			"SET (publish = 'insert, update, delete, truncate')", strings.Join(d.Unpublished, ", "), quote(publication))
	default:
		problem = cmp.Or(p.planColumns(t), p.checkRenames(t))
	}
	problem = cmp.Or(problem, p.checkPrivileges(name, user))
	if problem != "" {
		p.problem = "table " + t.Source + " " + problem
	}
	return p
}

// planEvents plans the snapshot of an ingestor, which has all published columns. Like the methods below,
// it returns what is wrong with the table, or "".
func (p *tablePlan) planEvents(name string) (problem string) {
	keys := p.nonNullKeys()
	if len(keys) == 0 || keys[0].Deferrable {
		return fmt.Sprintf("has no unique key without nulls, or only a deferrable one; "+
			"run ALTER TABLE %s ADD PRIMARY KEY (...)", name)
	}
	for _, c := range p.Columns {
		if c.Sent {
			p.addColumn(c)
		}
	}
	p.signature = xxh3.HashString(fmt.Sprint(p.OID, keys[0].Columns))
	return p.setRowKey(keys[0])
}

func (p *tablePlan) addColumn(c sourceColumn) {
	p.definition.AddColumn(string(c.Name), c.BaseType)
	p.read = append(p.read, c)
}

// checkPrivileges advises no grant on a column that is not read.
func (p *tablePlan) checkPrivileges(name, user string) (problem string) {
	var denied []string
	for _, c := range p.Columns {
		if !c.Readable && (c.Filtered || p.definition.Index(string(c.Name)) >= 0) {
			denied = append(denied, string(c.UTF8Name))
		}
	}
	switch {
	case p.rowKey.HiddenSchema != "":
		return fmt.Sprintf("needs the operators of its key's type; run GRANT USAGE ON SCHEMA %s TO %s",
			p.rowKey.HiddenSchema, quote(user))
	case len(denied) == 0:
		return ""
	case len(denied) == len(p.Columns):
		return fmt.Sprintf("needs the SELECT privilege; run GRANT SELECT ON %s TO %s", name, quote(user))
	}
	return fmt.Sprintf("needs the SELECT privilege; run GRANT SELECT (%s) ON %s TO %s",
		quoteAll(denied, ", "), name, quote(user))
}

// planColumns finds the columns of a SQL table.
func (p *tablePlan) planColumns(t *trackedSource) (problem string) {
	var names []string
	for _, c := range p.Columns {
		names = append(names, string(c.UTF8Name))
	}
	children := "rows of the tables that inherit from " + t.Source
	p.warnings = map[string]string{children: ""}
	if p.Inherited {
		p.warnings[children] = "its primary key does not cover them; declare a table for each"
	}
	var signature []byte
	if t.Snapshot { // without one, each TRUNCATE would be reported as a gap
		signature = fmt.Appendln(signature, p.File)
	}
	var key []int
	for _, declared := range t.Columns {
		label := descriptor.MissingColumn(t.Source, declared.Name)
		i := capture.MatchColumn(declared.Name, names)
		switch {
		case i < 0 && declared.Required:
			return fmt.Sprintf("has no column %s; its columns are %s",
				quote(declared.Name), quoteAll(names[:min(len(names), 40)], ", "))
		case i < 0:
			p.use.Missing++
			if !t.Mirrored {
				p.warnings[label] = "the source table lacks it, so it is null until it is added there; check its spelling"
			}
			continue
		case !p.Columns[i].Sent:
			return fmt.Sprintf("does not publish its column %s; add it to the publication's column list or, "+
				"if it is generated, compute it with AS", quote(names[i]))
		}
		c := p.Columns[i]
		if declared.SourceType != "" && c.Spelling != "" && c.Spelling != declared.SourceType {
			return capture.AwaitsRefresh("a new type in its column " + quote(names[i]))
		}
		p.use.add(c.Number)
		p.parts = append(p.parts, c.Labels...)
		if t.Mirrored { // for a table without SNAPSHOT, a part that was not stored before would be a gap
			p.parts = append(p.parts, c.Nested...)
		}
		if precision, scale := c.numericLimits(); declared.Scale != nil && scale > *declared.Scale {
			return fmt.Sprintf("would have its column %s rounded; declare DECIMAL(%d,%d)", quote(names[i]), precision, scale)
		}
		p.warnings[label] = ""
		p.addColumn(c)
		if _, fits := p.definition.Columns[len(p.definition.Columns)-1].Converter(declared); !fits {
			return fmt.Sprintf("has another type in its column %s; declare the matching type, or VARCHAR for its text",
				quote(names[i]))
		}
		signature = fmt.Appendln(signature, c.Number, c.BaseType, c.TypeModifier)
		if declared.Key {
			key = append(key, c.Number)
		}
	}
	_, keyProblem := p.findUniqueKey(t.quotedName, key)
	switch {
	case t.Keyless:
		problem = p.checkLogsWholeRows()
	case t.Mirrored && keyProblem != "":
		problem = capture.AwaitsRefresh("another key")
	default:
		problem = p.planKey(t.quotedName, key)
	}
	table := fmt.Append(nil, p.OID, p.rowKey.Columns, p.Membership, p.RowFilter, t.Snapshot)
	p.signature = xxh3.Hash(append(table, signature...))
	return problem
}

// partsHash summarizes the parts up to an OID. Later ones count only if they can have rows that the log
// does not show, so that creating a partition or a label needs no snapshot.
func (p *tablePlan) partsHash(through uint32) (hash uint64) {
	for _, part := range p.parts {
		if part.OID <= through || part.Altered {
			hash = xxh3.HashString(fmt.Sprintln(hash, part.OID, part.Version))
		}
	}
	return hash
}

// keyIn returns the positions of the key columns in a definition of the table or of a partition.
func (p *tablePlan) keyIn(definition *pgoutput.Table) (columns []int) {
	for _, name := range p.keyNames {
		columns = append(columns, definition.Index(name))
	}
	return columns
}

// relation names the table without those that inherit from it, whose changes are published separately.
func (p *tablePlan) relation() string {
	name := quote(string(p.Schema)) + "." + quote(string(p.Name))
	if p.Partitioned {
		return name
	}
	return "ONLY " + name
}

// selectRows returns the query for the first rows in key order. Unless keys is empty, it compares the key
// with them by operator, which is > or IN. Of a table without a key, it selects all rows.
func (p *tablePlan) selectRows(operator string, keys []pgoutput.Key, limit int) (query string, parameters []string) {
	var columns, tuples []string
	for _, c := range p.definition.Columns {
		columns = append(columns, c.Name)
	}
	for _, key := range keys {
		var places []string
		for _, value := range key.Values() {
			parameters = append(parameters, value)
			places = append(places, "$"+strconv.Itoa(len(parameters)))
		}
		tuples = append(tuples, "("+strings.Join(places, ", ")+")")
	}
	order, condition := quoteAll(p.keyNames, ", "), "("+cmp.Or(string(p.RowFilter), "TRUE")+")"
	if len(keys) > 0 {
		condition += fmt.Sprintf(" AND (%s) %s (%s)", order, operator, strings.Join(tuples, ", "))
	}
	query = fmt.Sprintf("SELECT %s FROM %s WHERE %s", quoteAll(columns, ", "), p.relation(), condition)
	if len(p.keyNames) > 0 {
		query += fmt.Sprintf(" ORDER BY %s LIMIT %d", order, limit)
	}
	return query, parameters
}
