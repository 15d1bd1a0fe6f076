// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// rowConstraints describes the constraints between the rows of one table.
type rowConstraints struct {
	Columns []tableColumn
	Indexes []uniqueIndex
	// SelfReferences are the foreign keys that refer to the table itself.
	SelfReferences []struct{ From, To []string }
	// Replaceable means that a statement which deletes a row and inserts it again has no side effect.
	Replaceable bool
}

type tableColumn struct {
	Name string
	// Generated is the expression of a generated column.
	Generated string
	// OnUpdate has pg_constraint.confupdtype for each foreign key that refers to the column.
	OnUpdate string
}

// uniqueIndex is a unique index or an exclusion constraint. Two rows that satisfy Predicate conflict
// if all their Terms match.
type uniqueIndex struct {
	Terms      []struct{ Expression, Operator string }
	Predicate  string
	NullsEqual bool
	// Columns are those that the index reads.
	Columns []string
}

// rowConstraintsQuery returns the rowConstraints of the table $1. It leaves out the unique indexes that
// have all columns of the JSON array $2, which is the key. The bits of tgtype are INSERT 4, DELETE 8 and
// UPDATE 16. Strategy 3 of a B-tree is equality.
const rowConstraintsQuery = `
WITH tree AS (
  SELECT pg_catalog.to_regclass($1)::oid AS id
  UNION SELECT relid FROM pg_catalog.pg_partition_tree(pg_catalog.to_regclass($1))),
columns AS (
  SELECT attnum, attname, attgenerated FROM pg_catalog.pg_attribute
  WHERE attrelid = pg_catalog.to_regclass($1) AND attnum > 0 AND NOT attisdropped)
SELECT json_build_object(
  'Columns', ARRAY(SELECT json_build_object('Name', attname,
      'Generated', (SELECT pg_catalog.pg_get_expr(adbin, adrelid) FROM pg_catalog.pg_attrdef
        WHERE adrelid = c.oid AND adnum = attnum AND attgenerated <> ''),
      'OnUpdate', (SELECT string_agg(confupdtype::text, '') FROM pg_catalog.pg_constraint
        WHERE confrelid = c.oid AND attnum = ANY (confkey)))
    FROM columns ORDER BY attnum),
  'Indexes', ARRAY(SELECT json_build_object(
      'Terms', ARRAY(SELECT json_build_object(
          'Expression', '(' || pg_catalog.pg_get_indexdef(indexrelid, n, false) || ')' || coalesce((
            SELECT format(' COLLATE %s.%I', collnamespace::regnamespace, collname)
            FROM pg_catalog.pg_collation l WHERE l.oid = indcollation[n - 1]), ''),
          'Operator', (SELECT format('OPERATOR(%s.%s)', oprnamespace::regnamespace, oprname)
            FROM pg_catalog.pg_operator o WHERE o.oid = coalesce(
              (SELECT conexclop[n] FROM pg_catalog.pg_constraint WHERE conindid = indexrelid AND conexclop IS NOT NULL),
              (SELECT amopopr FROM pg_catalog.pg_opclass p JOIN pg_catalog.pg_amop ON amopfamily = opcfamily
                WHERE p.oid = indclass[n - 1] AND amopstrategy = 3 LIMIT 1))))
        FROM generate_series(1, indnkeyatts) n),
      'Predicate', coalesce(pg_catalog.pg_get_expr(indpred, indrelid), 'true'),
      'NullsEqual', to_jsonb(i)->'indnullsnotdistinct',
      'Columns', ARRAY(SELECT attname FROM columns
        WHERE attnum = ANY (indkey[0:indnkeyatts - 1]) OR indexprs IS NOT NULL AND attnum IN (
          SELECT refobjsubid FROM pg_catalog.pg_depend
          WHERE classid = 'pg_catalog.pg_class'::regclass AND objid = indexrelid AND refobjid = c.oid)))
    FROM pg_catalog.pg_index i
    WHERE indrelid = c.oid AND (indisexclusion OR indisunique AND NOT $2::jsonb <@ (
      SELECT coalesce(jsonb_agg(attname), '[]') FROM columns WHERE attnum = ANY (indkey[0:indnkeyatts - 1])))),
  'SelfReferences', ARRAY(SELECT json_build_object(
      'From', ARRAY(SELECT attname FROM columns WHERE attnum = ANY (conkey) ORDER BY array_position(conkey, attnum)),
      'To', ARRAY(SELECT attname FROM columns WHERE attnum = ANY (confkey) ORDER BY array_position(confkey, attnum)))
    FROM pg_catalog.pg_constraint WHERE conrelid = c.oid AND confrelid = c.oid),
  'Replaceable', NOT (relhasrules OR pg_catalog.row_security_active(c.oid) OR relhassubclass AND relkind <> 'p'
    OR EXISTS (SELECT FROM pg_catalog.pg_trigger JOIN tree ON tgrelid = id
      WHERE NOT tgisinternal AND tgenabled <> 'D' AND tgtype & 28 <> 0)
    OR EXISTS (SELECT FROM pg_catalog.pg_constraint JOIN tree ON confrelid = id
      WHERE confdeltype <> 'a' OR confupdtype <> 'a')))
FROM pg_catalog.pg_class c WHERE c.oid = pg_catalog.to_regclass($1)`

// jointPlan builds the statements that write changes which depend on each other.
type jointPlan struct {
	rowConstraints
	target *target
	plan   *plan
	// nullKeys makes the statements also find the rows whose key contains a null, which is slower.
	nullKeys bool
}

// planJoint reads the catalog.
func (t *target) planJoint(ctx context.Context, conn *pgconn.PgConn, p *plan) (*jointPlan, error) {
	j := &jointPlan{target: t, plan: p}
	key, _ := json.Marshal(t.keyNames)
	result := conn.ExecParams(ctx, rowConstraintsQuery, [][]byte{[]byte(t.table), key}, nil, nil, nil).Read()
	if len(result.Rows) == 0 {
		return j, result.Err
	}
	err := json.Unmarshal(result.Rows[0][0], &j.rowConstraints)
	return j, err
}

// written returns the index of a column among the emitter's values, or -1.
func (j *jointPlan) written(name string) int {
	return slices.IndexFunc(j.plan.columns, func(c column) bool { return c.name == name })
}

func orBothNull(condition, a, b string) string {
	return "(" + condition + " OR " + a + " IS NULL AND " + b + " IS NULL)"
}

// changes returns a table v of the changes, numbered from 1 in v.n, and the condition that a row t of the
// target has the key of one. It reads the arrays of all columns.
func (j *jointPlan) changes() (casts []string, from, sameKey string) {
	casts, from = unnestNumbered(j.plan.columns)
	var conditions []string
	for _, i := range j.plan.viewKey {
		c := j.plan.columns[i]
		stored, changed := "t."+quote(c.name), "v."+casts[i]
		condition := c.sameKey(stored, changed)
		if j.nullKeys {
			condition = orBothNull(condition, stored, changed)
		}
		conditions = append(conditions, condition)
	}
	return casts, from, strings.Join(conditions, " AND ")
}

// newRow returns the columns that are not generated, and a select list of t after the change v.
func (j *jointPlan) newRow(casts []string) (names []string, list string) {
	var values []string
	for _, c := range j.Columns {
		if c.Generated != "" {
			continue
		}
		value := "t." + quote(c.Name)
		if i := j.written(c.Name); i >= 0 {
			value = "v." + casts[i]
		}
		names = append(names, c.Name)
		values = append(values, value+" AS "+quote(c.Name))
	}
	return names, strings.Join(values, ", ")
}

// The causes of a dependency other than a unique index, which is identified by its position in Indexes.
const (
	needsParent = -1 // an upsert refers to a row that is missing
	hasChild    = -2 // the row of a delete is referred to
)

// dependenciesSQL returns a query with a row for each dependency: the number of a change, that of the
// change that it waits for or 0 if there is none, and the cause.
func (j *jointPlan) dependenciesSQL() string {
	casts, from, sameKey := j.changes()
	_, newRow := j.newRow(casts)
	table, generated := j.target.table, ""
	for _, c := range j.Columns {
		if c.Generated != "" {
			generated += ", " + c.Generated + " AS " + quote(c.Name)
		}
	}
	// In each part, a is the change that waits, b a stored row, and c the change that a waits for.
	const selection = "SELECT a.nervix_n, coalesce(c.nervix_n, 0), "
	const changeOfRow = " LEFT JOIN nervix_changes c ON c.nervix_table = b.tableoid AND c.nervix_row = b.ctid"
	var parts []string
	for i, index := range j.Indexes {
		terms, matches := "", []string{}
		for n, term := range index.Terms {
			name := "x" + strconv.Itoa(n)
			terms += ", " + term.Expression + " AS " + name
			match := "a." + name + " " + term.Operator + " b." + name
			if index.NullsEqual {
				match = orBothNull(match, "a."+name, "b."+name)
			}
			matches = append(matches, match)
		}
		parts = append(parts, fmt.Sprintf(selection+"%d FROM (SELECT nervix_n%s FROM nervix_changes WHERE %s) a "+
			"JOIN (SELECT tableoid, ctid%[2]s FROM %[4]s WHERE %[3]s) b ON %[5]s"+changeOfRow,
			i, terms, index.Predicate, table, strings.Join(matches, " AND ")))
	}
	for _, key := range j.SelfReferences {
		of := func(alias string, columns []string) string {
			return "(" + alias + "." + quoteAll(columns, ", "+alias+".") + ")"
		}
		parts = append(parts,
			fmt.Sprintf(selection+"%d FROM nervix_changes a LEFT JOIN nervix_changes c ON %s = %s "+
				"WHERE %[2]s IS NOT NULL AND NOT EXISTS (SELECT FROM %[4]s b WHERE %[2]s = %[5]s)",
				needsParent, of("a", key.From), of("c", key.To), table, of("b", key.To)),
			fmt.Sprintf(selection+"%d FROM nervix_changes a JOIN %s b ON %s = %s"+changeOfRow,
				hasChild, table, of("b", key.From), of("a", key.To)))
	}
	return "WITH nervix_changes AS (SELECT *" + generated +
		" FROM (SELECT v.n AS nervix_n, t.tableoid AS nervix_table, t.ctid AS nervix_row, " + newRow +
		" FROM " + from + " LEFT JOIN " + table + " t ON " + sameKey + ") changed) " + strings.Join(parts, " UNION ")
}

// releaseSQL returns alternative statements that make rows give up their entries in an index, by
// setting one column to a temporary value. The table's other constraints decide which of them works.
func (j *jointPlan) releaseSQL(index uniqueIndex) (alternatives []string) {
	_, from, sameKey := j.changes()
	for _, c := range slices.Backward(j.Columns) {
		i := j.written(c.Name)
		// ON UPDATE SET NULL and SET DEFAULT would detach the rows that refer to the column.
		if i < 0 || !slices.Contains(index.Columns, c.Name) || slices.Contains(j.plan.viewKey, i) ||
			strings.ContainsAny(c.OnUpdate, "nd") {
			continue
		}
		values := temporaryValues(j.plan.columns[i].typ)
		if c.OnUpdate == "" { // so would a null under ON UPDATE CASCADE
			values = slices.Insert(values, 0, "NULL")
		}
		names := strings.NewReplacer("$column", quote(c.Name), "$table", j.target.table)
		for _, value := range values {
			alternatives = append(alternatives,
				names.Replace("UPDATE $table AS t SET $column = "+value)+" FROM "+from+" WHERE "+sameKey)
		}
	}
	return alternatives
}

// temporaryValues returns expressions that are likely to be unused in $column, and to differ for each v.n.
func temporaryValues(typ pgType) []string {
	const greatest, least = "(SELECT max($column) FROM $table)", "(SELECT min($column) FROM $table)"
	const random = "md5(random()::text)"
	switch {
	case typ.category == categoryNumber:
		const firstGap = "(SELECT min($column) FROM $table a " +
			"WHERE NOT EXISTS (SELECT FROM $table b WHERE b.$column = a.$column + 1))"
		return []string{greatest + " + v.n", least + " - v.n", firstGap + " + v.n"}
	case typ.category == categoryString: // the first keeps a pattern such as an address, the others the length
		const letters = "translate(" + random + ", '0123456789', 'qrstuvwxyz')"
		return []string{
			"left(" + letters + ", 12) || t.$column",
			"left(" + letters + ", length(t.$column))",
			"upper(left(" + letters + ", length(t.$column)))",
			"regexp_replace(t.$column::text, '[0-9]', floor(10 * random())::text)",
		}
	case typ.category == categoryEnum:
		return []string{"(SELECT e FROM unnest(enum_range(t.$column)) e EXCEPT SELECT $column FROM $table LIMIT 1)"}
	case typ.category == categoryTime:
		return []string{greatest + " + v.n * interval '1 day 1 second'", least + " - v.n * interval '1 day 1 second'"}
	case typ.oid == oidBool:
		return []string{"NOT t.$column"}
	case typ.oid == oidUUID:
		return []string{random + "::uuid"}
	case typ.oid == oidBytea:
		return []string{"decode(" + random + ", 'hex')"}
	}
	return nil
}

// replaceSQL returns a statement that deletes the rows of some upserts, and inserts them with their new
// values and their other columns. Counting the deleted rows completes the deletion before the first insert.
func (j *jointPlan) replaceSQL() string {
	casts, from, sameKey := j.changes()
	names, newRow := j.newRow(casts)
	return "WITH nervix_changes AS (DELETE FROM " + j.target.table + " AS t USING " + from + " WHERE " + sameKey +
		" RETURNING " + newRow + ") INSERT INTO " + j.target.table + " (" + quoteAll(names, ", ") +
		") OVERRIDING SYSTEM VALUE SELECT * FROM nervix_changes WHERE (SELECT count(*) FROM nervix_changes) > 0"
}
