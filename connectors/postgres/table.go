// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// target is what an emitter asks for.
type target struct {
	table  string // quoted
	values []descriptor.Column
	into   string // the table and its column list
	// conflict is the emitter's ON CONFLICT clause, or "". See conflictClause for the one that is sent.
	conflict string
	// keys, under DO UPDATE, are the indexes of the values that are conflict columns.
	keys []int
	// action and keyNames are the options on_conflict and conflict_columns.
	action   string
	keyNames []string
	// updating means that the rows are the changes of a view. bundled.DeletedValue then follows the values.
	updating bool
	// createsTable means that the emitter has CREATE IF MISSING.
	createsTable bool
	// wanted is nil unless it does.
	wanted *descriptor.TargetTable
	// probeSQL is empty until the names have been resolved against the table.
	probeSQL string
	// pendingTable is quoted, and has the schema qualifier of table.
	pendingTable string
	// copies has the quoted names of descriptor.CopiesOption.
	copies []string
}

func quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

func quoteAll(names []string, separator string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote(name)
	}
	return strings.Join(quoted, separator)
}

func newTarget(r sdk.SinkRequest) (*target, error) {
	t := &target{
		table:  quoteAll(descriptor.SplitTableName(r.Options["table"]), "."),
		values: slices.Clone(r.Values), action: r.Options["on_conflict"], createsTable: r.Target != nil, wanted: r.Target,
	}
	path := descriptor.SplitTableName(r.Options["table"])
	path[len(path)-1] = "nervix_pending"
	t.pendingTable = quoteAll(path, ".")
	if at := r.ValueIndex(bundled.DeletedValue); at >= 0 {
		t.updating, t.values = true, t.values[:at]
	}
	if text := r.Options["conflict_columns"]; text != "" && json.Unmarshal([]byte(text), &t.keyNames) != nil {
		return nil, errors.New(`conflict_columns must be a JSON array of names, such as ["id"]`)
	}
	_ = json.Unmarshal([]byte(r.Options[descriptor.CopiesOption]), &t.copies) // it may be absent
	for i, name := range t.copies {
		t.copies[i] = quoteAll(descriptor.SplitTableName(name), ".")
	}
	t.buildClauses()
	switch {
	case len(t.values) == 0:
		return nil, errors.New("the emitter has no VALUES")
	case strings.ContainsRune(t.into+t.conflict, 0):
		return nil, errors.New("a table or column name contains NUL")
	case t.action == "" && len(t.keyNames) > 0:
		return nil, errors.New("conflict_columns needs on_conflict")
	case t.action == "update" && len(t.keyNames) == 0:
		return nil, errors.New("DO UPDATE needs conflict columns")
	}
	return t, nil
}

// buildClauses sets into, conflict and keys from the current names.
func (t *target) buildClauses() {
	var names, assignments []string
	t.keys = nil
	for i, v := range t.values {
		names = append(names, v.Name)
		if slices.Contains(t.keyNames, v.Name) {
			t.keys = append(t.keys, i)
		} else {
			assignments = append(assignments, quote(v.Name)+" = EXCLUDED."+quote(v.Name))
		}
	}
	t.into = t.table + " (" + quoteAll(names, ", ") + ")"
	t.conflict = " ON CONFLICT"
	if len(t.keyNames) > 0 {
		t.conflict += " (" + quoteAll(t.keyNames, ", ") + ")"
	}
	switch {
	case t.action == "":
		t.conflict = ""
	case t.action == "update" && len(assignments) > 0:
		t.conflict += " DO UPDATE SET " + strings.Join(assignments, ", ")
	default: // also an update in which every column is a key
		t.conflict, t.keys = t.conflict+" DO NOTHING", nil
	}
}

// resolveNames respells the emitter's columns as the table does, because the names of fields are
// lower-case. A name stays as it is unless exactly one column equals it apart from case.
func (t *target) resolveNames(columns []string) {
	resolve := func(name string) string {
		similar := slices.DeleteFunc(slices.Clone(columns), func(c string) bool { return !strings.EqualFold(c, name) })
		if len(similar) == 1 {
			return similar[0]
		}
		return name
	}
	for i := range t.values {
		t.values[i].Name = resolve(t.values[i].Name)
	}
	for i, name := range t.keyNames {
		t.keyNames[i] = resolve(name)
	}
	t.buildClauses()
	t.probeSQL = t.probe()
}

// insert returns an INSERT statement. Like COPY, it writes the given values to identity columns.
func (t *target) insert(source string) string {
	return "INSERT INTO " + t.into + " OVERRIDING SYSTEM VALUE " + source
}

// probe returns a statement whose parameters have the types of the columns. It is never executed.
func (t *target) probe() string {
	parameters := make([]string, len(t.values))
	for i := range parameters {
		parameters[i] = "$" + strconv.Itoa(i+1)
	}
	return t.insert("VALUES (" + strings.Join(parameters, ", ") + ")")
}

// pgType is the type of a column, with domains resolved to their base type.
type pgType struct {
	oid uint32
	// name is the SQL name without a length. A cast to a type with a length would truncate silently;
	// the assignment to the column validates it instead.
	name     string
	category string // pg_type.typcategory
	element  *pgType
	// operatorSchema has the type's comparison operators. It is quoted, and empty if the search path finds them.
	operatorSchema string
	// hasModifier means that the column has a length, precision or scale.
	hasModifier bool
	// modifier encodes that size, as in pg_attribute.atttypmod. An array's applies to its elements.
	modifier int
	// nondeterministic means that the column or a unique index on it has such a collation.
	nondeterministic bool
	notNull          bool
}

const columnsQuery = `
WITH RECURSIVE c (number, name, base, modifier, collation_id) AS (
  SELECT attnum, attname, atttypid, atttypmod, attcollation FROM pg_catalog.pg_attribute
  WHERE attrelid = pg_catalog.to_regclass($1) AND attnum > 0 AND NOT attisdropped
  UNION ALL
  SELECT number, name, typbasetype, typtypmod, collation_id
  FROM c JOIN pg_catalog.pg_type ON oid = base WHERE typtype = 'd')
SELECT name, base, pg_catalog.format_type(base, -1), t.typcategory,
  coalesce(nullif(e.typbasetype, 0), e.oid), e.typcategory, modifier >= 0,
  EXISTS (SELECT FROM pg_catalog.pg_collation l WHERE NOT collisdeterministic AND (l.oid = collation_id
    OR EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = pg_catalog.to_regclass($1) AND indisunique
      AND number = ANY (indkey) AND l.oid = ANY (indcollation)))),
  (SELECT opcnamespace::regnamespace FROM pg_catalog.pg_opclass o JOIN pg_catalog.pg_am m ON m.oid = opcmethod
    WHERE opcintype = base AND opcdefault AND amname = 'btree' AND NOT pg_catalog.pg_opclass_is_visible(o.oid)),
  (SELECT attnotnull FROM pg_catalog.pg_attribute WHERE attrelid = pg_catalog.to_regclass($1) AND attnum = number),
  modifier
FROM c JOIN pg_catalog.pg_type t ON t.oid = base AND t.typtype <> 'd'
  LEFT JOIN pg_catalog.pg_type e ON e.oid = t.typelem AND t.typcategory = 'A'
ORDER BY number`

// columns reads the table's definition and returns how each value is sent. It takes no lock.
func (t *target) columns(ctx context.Context, conn *pgconn.PgConn) ([]column, error) {
	result := conn.ExecParams(ctx, columnsQuery, [][]byte{[]byte(t.table)}, nil, nil, nil).Read()
	if result.Err != nil {
		return nil, result.Err
	}
	if len(result.Rows) == 0 {
		return nil, fmt.Errorf("the table %s does not exist; create it, or check its schema and the case of its name", t.table)
	}
	oid := func(text []byte) uint32 {
		n, _ := strconv.ParseUint(string(text), 10, 32)
		return uint32(n)
	}
	types, names := map[string]pgType{}, []string{}
	for _, row := range result.Rows {
		typ := pgType{oid: oid(row[1]), name: string(row[2]), category: string(row[3])}
		typ.hasModifier = string(row[6]) == "t"
		typ.nondeterministic = string(row[7]) == "t"
		typ.operatorSchema = string(row[8])
		typ.notNull = string(row[9]) == "t"
		typ.modifier, _ = strconv.Atoi(string(row[10]))
		if row[4] != nil {
			typ.element = &pgType{oid: oid(row[4]), category: string(row[5])}
			typ.element.hasModifier, typ.element.modifier = typ.hasModifier, typ.modifier
		}
		types[string(row[0])], names = typ, append(names, string(row[0]))
	}
	t.resolveNames(names)
	columns := make([]column, len(t.values))
	for i, v := range t.values {
		typ, ok := types[v.Name]
		if !ok {
			return nil, fmt.Errorf("the table %s has no column %s; its columns are %s",
				t.table, quote(v.Name), quoteAll(names[:min(len(names), 40)], ", "))
		}
		source, _ := v.Base()
		if columns[i], ok = newColumn(v.Name, source, typ); !ok {
			return nil, fmt.Errorf("the column %s of %s is %s and cannot take a value of type %s; convert the value in VALUES",
				quote(v.Name), t.table, typ.name, source)
		}
		columns[i].nullsInvalid = t.createsTable && t.updating && source == "STRING" && !typ.notNull &&
			!slices.Contains(t.keyNames, v.Name)
		columns[i].timeText = sinkrows.IsTimeText(t.wanted, i)
		columns[i].foreignTime = columns[i].timeText && t.wanted.SourceKind != "postgres"
	}
	return columns, nil
}

// behaviourQuery reports three things about a table:
//
//  1. Whether a statement with many rows could have another result than one statement per row. It can
//     with rules, with triggers other than BEFORE ROW, and with constraints between the table's own rows
//     that are checked at the end of a statement.
//  2. Whether row security rules out COPY.
//  3. Whether an insert may run further statements that rely on a deferred constraint, as a BEFORE
//     trigger does that writes a reference to the new row. The constraint may be on any table.
//
// The bits of tgtype are ROW 1, BEFORE 2, INSERT 4 and UPDATE 16.
const behaviourQuery = `
WITH tree AS (
  SELECT pg_catalog.to_regclass($1)::oid AS id
  UNION SELECT relid FROM pg_catalog.pg_partition_tree(pg_catalog.to_regclass($1))),
triggers AS (
  SELECT tgtype FROM pg_catalog.pg_trigger JOIN tree ON tgrelid = id
  WHERE NOT tgisinternal AND tgenabled <> 'D' AND tgtype & 20 <> 0)
SELECT relkind NOT IN ('r', 'p') OR relhasrules
  OR EXISTS (SELECT FROM triggers WHERE tgtype & 3 <> 3)
  OR EXISTS (SELECT FROM pg_catalog.pg_constraint JOIN tree ON conrelid = id
    WHERE confrelid IN (SELECT id FROM tree) OR condeferrable AND contype <> 'f'),
  relrowsecurity,
  (relhasrules OR EXISTS (SELECT FROM triggers)) AND EXISTS (SELECT FROM pg_catalog.pg_constraint WHERE condeferred)
FROM pg_catalog.pg_class WHERE oid = pg_catalog.to_regclass($1)`

// plan is how rows are written to the table as it is currently defined.
type plan struct {
	columns []column
	// sql is a COPY if copies is set, and otherwise an INSERT with one array parameter per column.
	sql    string
	copies bool
	// binary is false for a COPY in text format, which is needed if the server must parse a column.
	binary bool
	// single limits each statement to one row.
	single bool
	// defers postpones deferrable constraints to the end of each row's statement. It implies single.
	defers bool
	// skipsConflicts means that sql covers fewer keys than the emitter's DO NOTHING. A row that fails on
	// one of the others is skipped, unless that key is generated.
	skipsConflicts bool
	// viewKey has the columns by which deleteSQL deletes the rows of an updating view, with an array for each.
	viewKey   []int
	deleteSQL string
	references
	// security is read for each transaction. It stays zero unless the rows are changes.
	security rowSecurity
	// comparesSpellings means that sql skips a row whose key the table has in another spelling.
	comparesSpellings bool
	// bulk, unless nil, inserts rows of an updating view whose keys findSQL does not find.
	bulk    *plan
	findSQL string
	// reinserts means that a change which violates a unique index becomes pending instead of being
	// rejected. pending is nil if the table can have no such rows.
	reinserts bool
	pending   *pendingPlan
	// joint is nil until a change has failed.
	joint *jointPlan
}

func (t *target) plan(ctx context.Context, conn *pgconn.PgConn) (*plan, error) {
	columns, err := t.columns(ctx, conn)
	if err != nil {
		return nil, err
	}
	result := conn.ExecParams(ctx, behaviourQuery, [][]byte{[]byte(t.table)}, nil, nil, nil).Read()
	if result.Err != nil {
		return nil, result.Err
	}
	if len(result.Rows) != 1 {
		return nil, fmt.Errorf("the table %s does not exist", t.table)
	}
	holds := func(i int) bool { return string(result.Rows[0][i]) == "t" }
	conflict, skipsConflicts, err := t.conflictClause(ctx, conn)
	if err != nil {
		return nil, err
	}
	p := &plan{columns: columns, single: holds(0) || holds(2), defers: holds(2), binary: true}
	p.skipsConflicts = skipsConflicts
	if t.updating {
		t.planDeletes(p)
		p.references, err = t.findReferences(ctx, conn)
		if err != nil {
			return nil, err
		}
	}
	filter := t.spellingFilter(p)
	p.comparesSpellings = filter != ""
	if conflict != "" && len(t.keys) > 0 { // DO UPDATE
		conflict += filter
	}
	if err := t.planConstraints(ctx, conn, p); err != nil {
		return nil, err
	}
	switch {
	case p.single || holds(1):
	case !t.updating && conflict == "":
		copying := t.copyPlan(columns)
		copying.skipsConflicts = skipsConflicts
		return copying, nil
	case len(p.viewKey) > 0:
		p.bulk = t.copyPlan(columns)
	}
	casts, from := unnest(columns)
	p.sql = t.insert("SELECT "+strings.Join(casts, ", ")+" FROM "+from) + conflict
	return p, nil
}

// unnest returns a table v that reads one array parameter for each column, and its values in their types.
func unnest(columns []column) (casts []string, from string) {
	casts, function, aliases := unnestParts(columns)
	return casts, function + " AS v (" + aliases + ")"
}

// unnestNumbered is unnest with a last column n, which counts the rows from 1.
func unnestNumbered(columns []column) (casts []string, from string) {
	casts, function, aliases := unnestParts(columns)
	return casts, function + " WITH ORDINALITY AS v (" + aliases + ", n)"
}

func unnestParts(columns []column) (casts []string, function, aliasList string) {
	var arrays, aliases []string
	for i, c := range columns {
		n, element := strconv.Itoa(i+1), "text"
		if c.native {
			element = c.typ.name
		}
		casts, aliases = append(casts, "c"+n+"::"+c.typ.name), append(aliases, "c"+n)
		arrays = append(arrays, "pg_catalog.unnest($"+n+"::"+element+"[])")
	}
	return casts, "ROWS FROM (" + strings.Join(arrays, ", ") + ")", strings.Join(aliases, ", ")
}
