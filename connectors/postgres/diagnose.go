// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// defaultsQuery describes the columns of the table $1 that get their default if they are left out. $2,
// $3 and $4 are the schema, table and constraint that an error names. For each column it returns:
//
//  1. Its name, and its default as an expression.
//  2. Whether the error is about this table or one of its partitions, and not one that a trigger writes.
//  3. Whether the column is a key of that constraint, and whether it is the only one.
//  4. Whether its default comes from a sequence.
//  5. Whether a trigger may fill it from the row's values. Any BEFORE INSERT trigger may, but one that
//     overrides a sequence is rare enough that it has to name the column.
const defaultsQuery = `
WITH tree AS (
  SELECT pg_catalog.to_regclass($1)::oid AS id
  UNION SELECT relid FROM pg_catalog.pg_partition_tree(pg_catalog.to_regclass($1))),
failed AS (
  SELECT id FROM tree JOIN pg_catalog.pg_class c ON c.oid = id JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
  WHERE nspname = $2 AND relname = $3)
SELECT a.attname, '(' || expression || ')::' || pg_catalog.format_type(a.atttypid, a.atttypmod),
  EXISTS (SELECT FROM failed), only_key IS NOT NULL, only_key, serial,
  EXISTS (SELECT FROM pg_catalog.pg_trigger JOIN tree ON tgrelid = id JOIN pg_catalog.pg_proc p ON p.oid = tgfoid
    WHERE NOT tgisinternal AND tgenabled <> 'D' AND tgtype & 7 = 7
      AND (NOT serial OR lower(a.attname) = ANY (regexp_split_to_array(lower(prosrc), '[^[:alnum:]_]+'))))
FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid
  LEFT JOIN LATERAL (SELECT indnkeyatts = 1 AND indpred IS NULL AS only_key
    FROM pg_catalog.pg_index JOIN failed ON indrelid = id JOIN pg_catalog.pg_class i ON i.oid = indexrelid
      JOIN pg_catalog.pg_attribute k ON k.attrelid = id AND k.attnum = ANY (indkey[0:indnkeyatts - 1])
    WHERE i.relname = $4 AND k.attname = a.attname) violated ON true
  LEFT JOIN pg_catalog.pg_attrdef ON adrelid = a.attrelid AND adnum = a.attnum,
  pg_catalog.pg_get_expr(adbin, adrelid) expression,
  LATERAL (SELECT a.attidentity <> '' OR coalesce(expression, '') LIKE '%nextval(%' AS serial) origin
WHERE a.attrelid = pg_catalog.to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
  AND relkind IN ('r', 'p') AND NOT relhasrules`

// The SQLSTATEs that are diagnosed.
const (
	dataException       = "22" // a class
	outOfRange          = "22003"
	notNull             = "23502"
	foreignKeyViolation = "23503"
	duplicateKey        = "23505"
	exclusionViolation  = "23P01"
)

// omittedColumn is a row of defaultsQuery for a column that the emitter does not write.
type omittedColumn struct {
	name, expression     string
	inKey, onlyKey       bool
	serial, triggerFills bool
}

// generated reports whether each row gets a new value in the column. A duplicate of it means that the
// sequence lags behind the table, and says nothing about the row.
func (c omittedColumn) generated() bool { return c.serial && !c.triggerFills }

// omittedColumns describes the columns outside VALUES in relation to e, which may be zero. ownTable
// reports whether e is about the emitter's table or one of its partitions.
func (t *target) omittedColumns(
	ctx context.Context, conn *pgconn.PgConn, e *pgconn.PgError,
) (columns []omittedColumn, ownTable bool, err error) {
	parameters := asBytes([]string{t.table, e.SchemaName, e.TableName, e.ConstraintName})
	result := conn.ExecParams(ctx, defaultsQuery, parameters, nil, nil, nil).Read()
	for _, row := range result.Rows {
		holds := func(i int) bool { return string(row[i]) == "t" }
		ownTable = holds(2)
		c := omittedColumn{
			name: string(row[0]), expression: string(row[1]),
			inKey: holds(3), onlyKey: holds(4), serial: holds(5), triggerFills: holds(6),
		}
		if !slices.ContainsFunc(t.values, func(v descriptor.Column) bool { return v.Name == c.name }) {
			columns = append(columns, c)
		}
	}
	return columns, ownTable, result.Err
}

// errorKind identifies the errors that have the same diagnosis.
type errorKind struct{ code, schema, table, column, constraint string }

// rejectOrFail rolls back a statement of one row that failed with a rowError, and rejects that row, or
// skips it if DO NOTHING covers the error. It returns an error instead if a column that the emitter does
// not write is at fault: the row would then fail whatever its values are, so it has to wait until the
// table is repaired.
func (t *transaction) rejectOrFail(ctx context.Context, row int, failure error) error {
	err := t.exec(ctx, "ROLLBACK TO chunk")
	if err != nil {
		return err
	}
	e, _ := errors.AsType[*pgconn.PgError](failure)
	if t.deleted(row) && strings.HasPrefix(e.Code, dataException) {
		// The table has no such row if the key itself is invalid, as a malformed UUID is.
		valid, err := t.isValidKey(ctx, row)
		if err != nil || !valid {
			return err
		}
	}
	key := errorKind{e.Code, e.SchemaName, e.TableName, e.ColumnName, e.ConstraintName}
	skip, known := t.diagnosed[key]
	if !known {
		skip, err = t.diagnose(ctx, e)
		if err != nil {
			return err
		}
		if t.diagnosed == nil {
			t.diagnosed = map[errorKind]bool{}
		}
		t.diagnosed[key] = skip
	}
	if e.Code == duplicateKey || e.Code == exclusionViolation || e.Code == foreignKeyViolation {
		t.conflicting = append(t.conflicting, int32(row))
	}
	if !skip {
		t.reject(row, t.target.rejection(failure))
	}
	return nil
}

// isValidKey reports whether the key of a change can be converted to the types of its columns.
func (t *transaction) isValidKey(ctx context.Context, row int) (bool, error) {
	var key []column
	for _, i := range t.plan.viewKey {
		key = append(key, t.plan.columns[i])
	}
	if len(key) == 0 {
		return true, nil
	}
	casts, from := unnest(key)
	sql := "SELECT " + strings.Join(casts, ", ") + " FROM " + from
	err := t.conn.ExecParams(ctx, sql, t.keyArrays([]int32{int32(row)}), nil, allBinary, nil).Read().Err
	if strings.HasPrefix(sqlState(err), dataException) {
		return false, t.exec(ctx, "ROLLBACK TO chunk")
	}
	return true, err
}

// diagnose returns an error if a column outside VALUES explains e. Otherwise it reports whether e is a
// conflict for which the row is skipped.
func (t *transaction) diagnose(ctx context.Context, e *pgconn.PgError) (skip bool, err error) {
	skippable := t.plan.skipsConflicts && (e.Code == duplicateKey || e.Code == exclusionViolation)
	if !skippable && e.Code != outOfRange && e.Code != notNull && e.Code != duplicateKey {
		return false, nil
	}
	columns, ownTable, err := t.target.omittedColumns(ctx, t.conn, e)
	if err != nil {
		return false, err
	}
	for _, c := range columns {
		problem := ""
		switch {
		case e.Code == notNull && ownTable && e.ColumnName == c.name && !c.triggerFills:
			problem = "is NOT NULL; add it to VALUES or give it a default"
		case e.Code == duplicateKey && (c.inKey && c.generated() || c.onlyKey && !c.triggerFills && !skippable):
			problem = "gets a default that is already in use; advance its sequence with setval"
		case e.Code == outOfRange && strings.Contains(c.expression, "nextval("): // defaults precede triggers
			err := t.exec(ctx, "SELECT "+c.expression)
			if sqlState(err) == outOfRange {
				problem = "is too narrow for the values of its sequence; change its type to bigint"
			} else if err != nil {
				return false, err
			}
		}
		if problem != "" {
			return false, fmt.Errorf("the column %s of %s, which the emitter does not write, %s (SQLSTATE %s)",
				quote(c.name), t.target.table, problem, e.Code)
		}
	}
	return skippable && ownTable, nil
}
