// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// sourceTable is the catalog's description of a published table. Fields of type []byte are in the encoding
// of the stream, except for UTF8Name.
type sourceTable struct {
	OID          uint32
	Schema, Name []byte
	Partitioned  bool
	// Inherited means that tables other than partitions inherit from it.
	Inherited bool
	// Published is also set if all partitions are published whole. Membership changes if the table is
	// removed from the publication and added again, or if the publication's options are altered.
	Published  bool
	Membership string
	RowFilter  []byte
	// Unpublished lists the operations that the publication omits.
	Unpublished                                []string
	Readable, RowSecurity, NoIdentity, Standby bool
	Estimate                                   float64
	// Key has the Number of each column of the replica identity's index, or else of the primary key.
	Key     []int
	Columns []sourceColumn
	Leaves  []leafPartition
}

type sourceColumn struct {
	Number         int
	Name, UTF8Name []byte
	BaseType       uint32
	TypeModifier   int
	// Sent is false for a generated column, and one outside the publication's column list.
	Sent bool
}

type leafPartition struct {
	// File changes with TRUNCATE. Attached means that the partition was a table of its own before.
	OID, File uint32
	Attached  bool
}

// tablesQuery returns a sourceTable for each name in $2, which is in hexadecimal UTF-8, and {} if there is
// no such table. pg_publication_tables is read through JSON because versions before 15 lack some columns.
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
  'Membership', concat(p.xmin, ' ',
    (SELECT r.oid FROM pg_catalog.pg_publication_rel r WHERE prpubid = p.oid AND prrelid = c.oid)),
  'Unpublished', array_remove(ARRAY[CASE WHEN NOT pubinsert THEN 'insert' END, CASE WHEN NOT pubupdate THEN 'update' END,
    CASE WHEN NOT pubdelete THEN 'delete' END, CASE WHEN NOT pubtruncate THEN 'truncate' END], NULL),
  'Readable', has_table_privilege(c.oid, 'SELECT'), 'RowSecurity', row_security_active(c.oid),
  'NoIdentity', c.relreplident = 'n', 'Estimate', coalesce(leaves.estimate, greatest(c.reltuples, 0)),
  'Key', (SELECT (indkey::int2[])[0:indnkeyatts - 1] FROM pg_catalog.pg_index
    WHERE indrelid = c.oid AND indimmediate AND (indisprimary OR indisreplident) ORDER BY indisreplident DESC LIMIT 1),
  'Columns', (SELECT json_agg(json_build_object('Number', attnum, 'TypeModifier', atttypmod,
      'Name', encode(convert_to(attname, pg_client_encoding()), 'base64'),
      'UTF8Name', encode(convert_to(attname, 'UTF8'), 'base64'),
      'Sent', (terms->>'attnames' IS NULL OR attname IN (SELECT json_array_elements_text(terms->'attnames')))
        AND (attgenerated = '' OR terms IS NOT NULL AND current_setting('server_version_num')::int >= 180000),
      'BaseType', (WITH RECURSIVE t (id, depth) AS (SELECT atttypid, 0 UNION ALL
          SELECT typbasetype, depth + 1 FROM t JOIN pg_catalog.pg_type d ON d.oid = id AND typtype = 'd')
        SELECT id::int8 FROM t ORDER BY depth DESC LIMIT 1)) ORDER BY attnum)
    FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
  'Leaves', leaves.list)
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
    LEFT JOIN pg_catalog.pg_publication p ON pubname = $1
    LEFT JOIN published ON published.oid = c.oid,
    LATERAL (SELECT sum(greatest(l.reltuples, 0)) AS estimate,
        bool_and(l.oid IN (SELECT oid FROM published WHERE terms->>'rowfilter' IS NULL)) AS published,
        json_agg(json_build_object('OID', l.oid::int8, 'File', l.relfilenode::int8, 'Attached', NOT i.xmin = t.xmin)
          ORDER BY l.oid) AS list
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
		return nil, sdk.Definitive(fmt.Errorf("%s; run GRANT USAGE ON SCHEMA ... TO %s", cause(err), quote(l.config.User)))
	}
	described := make([]sourceTable, len(tables))
	for i := 0; i < min(len(rows), len(tables)) && err == nil; i++ {
		err = json.Unmarshal(rows[i][0], &described[i])
	}
	return described, err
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
		request := bundled.CapturedTable{ID: string(row[0]), Source: string(name), Snapshot: true}
		tables = append(tables, &trackedSource{CapturedTable: request, quotedName: string(name)})
	}
	return tables, err
}

// matchColumn returns the index of a name among others: the exact one, or else the only one that differs in
// case, or else -1.
func matchColumn(name string, among []string) int {
	similar := func(other string) bool { return strings.EqualFold(name, other) }
	first := slices.IndexFunc(among, similar)
	if first >= 0 && slices.ContainsFunc(among[first+1:], similar) {
		return slices.Index(among, name)
	}
	return first
}

// tablePlan describes how to read a table as it is currently defined.
type tablePlan struct {
	sourceTable
	// definition has the columns to read, and keyNames those of the key in its order.
	definition *pgoutput.Table
	keyNames   []string
	// signature changes with everything but partitions that can alter rows without a change in the log.
	signature uint64
	use       columnUse
	// warnings has the arguments of sdk.Batch.Unread.
	warnings map[string]string
}

// planTable validates a table for a user. Its errors are definitive and name the remedy.
func (t *trackedSource) planTable(d sourceTable, publication, user string) (*tablePlan, error) {
	p := &tablePlan{sourceTable: d, definition: pgoutput.NewTable(d.OID, string(d.Schema), string(d.Name))}
	var problem string
	name := t.quotedName
	switch {
	case d.OID == 0:
		problem = "does not exist; check its schema and the case of its name"
	case d.Standby:
		problem = "cannot be copied from a standby; connect to the primary"
	case !d.Published:
		problem = fmt.Sprintf("is not in the publication; run ALTER PUBLICATION %s ADD TABLE %s", quote(publication), name)
	case len(d.Key) == 0:
		problem = fmt.Sprintf("has no primary key, or a deferrable one; run ALTER TABLE %s ADD PRIMARY KEY (...)", name)
	case !d.Readable:
		problem = fmt.Sprintf("needs the SELECT privilege; run GRANT SELECT ON %s TO %s", name, quote(user))
	case d.RowSecurity:
		problem = fmt.Sprintf("has row security, which would hide rows; run ALTER ROLE %s BYPASSRLS", quote(user))
	case t.Columns != nil:
		problem = cmp.Or(p.planKey(), p.checkReplication(name, publication), p.planColumns(t),
			p.checkRenames(t.state.Columns))
	default:
		problem = p.planKey()
		for _, c := range d.Columns {
			if c.Sent {
				p.definition.AddColumn(string(c.Name), c.BaseType)
			}
		}
		p.signature = xxh3.HashString(fmt.Sprint(d.OID, d.Key))
	}
	if problem != "" {
		return nil, sdk.Definitive(fmt.Errorf("table %s %s", t.Source, problem))
	}
	return p, nil
}

// planKey sets keyNames. Like the methods below, it returns what is wrong with the table, or "".
func (p *tablePlan) planKey() (problem string) {
	for _, number := range p.Key {
		i := slices.IndexFunc(p.Columns, func(c sourceColumn) bool { return c.Number == number && c.Sent })
		if i < 0 {
			return "has a key column that the server does not send; add it to the publication's column list"
		}
		p.keyNames = append(p.keyNames, string(p.Columns[i].Name))
	}
	return ""
}

func (p *tablePlan) checkReplication(name, publication string) (problem string) {
	switch {
	case p.NoIdentity:
		return fmt.Sprintf("has no replica identity; run ALTER TABLE %s REPLICA IDENTITY DEFAULT", name)
	case len(p.Unpublished) > 0:
		return fmt.Sprintf("would differ from its copy, because the publication omits %s; run ALTER PUBLICATION %s "+
			"SET (publish = 'insert, update, delete, truncate')", strings.Join(p.Unpublished, ", "), quote(publication))
	}
	return ""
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
	signature := fmt.Append(nil, p.OID, p.Key, p.Membership, p.RowFilter, t.Snapshot)
	var key []int
	for _, declared := range t.Columns {
		label := "column " + declared.Name + " of " + t.Source
		i := matchColumn(declared.Name, names)
		switch {
		case i < 0 && declared.Required:
			return fmt.Sprintf("has no column %s; its columns are %s",
				quote(declared.Name), quoteAll(names[:min(len(names), 40)], ", "))
		case i < 0:
			p.use.Missing++
			p.warnings[label] = "the source table lacks it, so it is null until it is added there; check its spelling"
			continue
		case !p.Columns[i].Sent:
			return fmt.Sprintf("does not publish its column %s; add it to the publication's column list or, "+
				"if it is generated, compute it with AS", quote(names[i]))
		}
		c := p.Columns[i]
		p.use.add(c.Number)
		if precision, scale := c.numericLimits(); declared.Scale != nil && scale > *declared.Scale {
			return fmt.Sprintf("would have its column %s rounded; declare DECIMAL(%d,%d)", quote(names[i]), precision, scale)
		}
		p.warnings[label] = ""
		p.definition.AddColumn(string(c.Name), c.BaseType)
		if _, fits := p.definition.Columns[len(p.definition.Columns)-1].Converter(declared); !fits {
			return fmt.Sprintf("has another type in its column %s; declare the matching type, or VARCHAR for its text",
				quote(names[i]))
		}
		signature = fmt.Appendln(signature, c.Number, c.BaseType, c.TypeModifier)
		if declared.Key {
			key = append(key, c.Number)
		}
	}
	slices.Sort(key)
	if !slices.Equal(key, slices.Sorted(slices.Values(p.Key))) {
		return fmt.Sprintf("has another key; declare PRIMARY KEY (%s)", quoteAll(p.keyNames, ", "))
	}
	p.signature = xxh3.Hash(signature)
	return ""
}

// partitionHash summarizes the partitions up to an OID. Later ones count only if they can have rows that
// the log does not show, so that creating a partition needs no snapshot.
func (p *tablePlan) partitionHash(through uint32) (hash uint64) {
	for _, leaf := range p.Leaves {
		if leaf.OID <= through || leaf.Attached || leaf.File != leaf.OID {
			hash = xxh3.HashString(fmt.Sprint(hash, leaf.OID, leaf.File))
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
// with them by operator, which is > or IN.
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
	query = fmt.Sprintf("SELECT %s FROM %s WHERE %s ORDER BY %s LIMIT %d",
		quoteAll(columns, ", "), p.relation(), condition, order, limit)
	return query, parameters
}
