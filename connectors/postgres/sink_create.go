// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// createMissing applies CREATE IF MISSING: it creates the table, or adds the columns that it lacks. If
// nothing is missing, it needs no lock and no privilege.
func createMissing(ctx context.Context, conn *pgconn.PgConn, r sdk.SinkRequest) error {
	schema, err := sinkrows.SchemaOf(r)
	if err != nil {
		return err
	}
	path := descriptor.SplitTableName(r.Options["table"])
	table := quoteAll(path, ".")
	existing, err := queryTexts(ctx, conn, `SELECT attname FROM pg_catalog.pg_attribute
WHERE attrelid = pg_catalog.to_regclass($1) AND attnum > 0 AND NOT attisdropped`, table)
	creates := len(existing) == 0
	switch {
	case err != nil:
		return err
	case creates && !r.Target.MayCreate:
		return sdk.MissingTarget(table)
	}

	for former, name := range schema.Renames(existing) {
		if err := alterTable(ctx, conn, table, "RENAME "+quote(former)+" TO "+quote(name)); err != nil {
			return definitionError(table, err)
		}
		existing = append(existing, name)
	}
	if err := cmp.Or(schema.CheckMirroredKey(table, existing), checkScales(ctx, conn, table, schema)); err != nil {
		return err
	}

	// An added column is nullable, because the rows that exist have no value for it.
	var definitions []string
	names := path
	for i, c := range schema.Columns {
		if schema.Match(c.Name, existing) >= 0 || c.InKey && !creates {
			continue
		}
		typ := createdType(c.Type)
		if r.Target.SourceKind == "postgres" {
			builtin, err := isBuiltinType(ctx, conn, r.Target.Columns[i].SourceType)
			if err != nil {
				return err
			}
			if builtin {
				typ = r.Target.Columns[i].SourceType
			}
		}
		if creates && !c.Nullable {
			typ += " NOT NULL"
		}
		definitions = append(definitions, quote(c.Name)+" "+typ)
		names = append(names, c.Name)
	}
	if err := checkNameLengths(names); err != nil {
		return sdk.UnusableTarget(table, err.Error())
	}
	if len(definitions) == 0 {
		return nil
	}
	if !creates {
		const add = " ADD COLUMN IF NOT EXISTS "
		err := alterTable(ctx, conn, table, add+strings.Join(definitions, ","+add))
		return definitionError(table, err)
	}

	// IF NOT EXISTS can fail beside a concurrent creation, so the statements share a transaction with a lock.
	sql := fmt.Sprintf("SELECT pg_catalog.pg_advisory_xact_lock(%d);", lockKey("CREATE IF MISSING"))
	if len(path) > 1 {
		namespace := path[len(path)-2]
		found, err := queryTexts(ctx, conn, "SELECT nspname FROM pg_catalog.pg_namespace WHERE nspname = $1", namespace)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			sql += "CREATE SCHEMA IF NOT EXISTS " + quote(namespace) + ";"
		}
	}
	sql += "CREATE TABLE IF NOT EXISTS " + table + " (" + strings.Join(definitions, ", ") + keyConstraint(schema) + ")"
	return definitionError(table, conn.Exec(ctx, sql).Close())
}

// alterTable runs ALTER TABLE with an action, or returns database.ErrTableInUse. Further statements
// of the same transaction may follow the action.
//
// The first lock blocks neither readers nor writers. Its wait exceeds the default deadlock_timeout,
// after which the server cancels an autovacuum that is in the way.
func alterTable(ctx context.Context, conn *pgconn.PgConn, table, action string) error {
	return alterTableWithin(ctx, conn, table, action, 0)
}

// alterTableWithin is alterTable, but has the server cancel the action after a limit, unless that is 0.
func alterTableWithin(ctx context.Context, conn *pgconn.PgConn, table, action string, limit time.Duration) error {
	sql := fmt.Sprintf(`SET LOCAL statement_timeout = 0;
SET LOCAL lock_timeout = '2s'; LOCK TABLE %[1]s IN SHARE UPDATE EXCLUSIVE MODE;
SET LOCAL lock_timeout = %[2]d; SET LOCAL statement_timeout = %[3]d; ALTER TABLE %[1]s %[4]s`,
		table, database.MaxLockWait.Milliseconds(), limit.Milliseconds(), action)
	err := conn.Exec(ctx, sql).Close()
	if sqlState(err) == lockNotAvailable {
		return database.ErrTableInUse
	}
	return err
}

// definitionError converts the result of DDL. That has no values, so a refusal includes the server's message.
func definitionError(table string, err error) error {
	const invalidSchema, invalidOrDenied, limitExceeded = "3F", "42", "54"
	e, ok := errors.AsType[*pgconn.PgError](err)
	if ok && hasCode(e, []string{invalidSchema, invalidOrDenied, limitExceeded}) {
		return sdk.UnusableTarget(table, e.Message+" (SQLSTATE "+e.Code+")")
	}
	return err
}

// checkScales applies sinkrows.Column.CheckScale to the columns that exist.
func checkScales(ctx context.Context, conn *pgconn.PgConn, table string, schema *sinkrows.Schema) error {
	const query = `SELECT attname, atttypmod FROM pg_catalog.pg_attribute
WHERE attrelid = pg_catalog.to_regclass($1) AND atttypid = 'numeric'::regtype AND atttypmod >= 0`
	result := conn.ExecParams(ctx, query, [][]byte{[]byte(table)}, nil, nil, nil).Read()
	for _, row := range result.Rows {
		at := schema.Index(string(row[0]))
		if at < 0 {
			continue
		}
		modifier, _ := strconv.Atoi(string(row[1]))
		_, scale := sourceColumn{BaseType: oidNumeric, TypeModifier: modifier}.numericLimits()
		if err := schema.Columns[at].CheckScale(table, max(scale, 0)); err != nil { // as in sqlType
			return err
		}
	}
	return result.Err
}

// checkNameLengths rejects the names that the server would truncate, which could merge two tables.
func checkNameLengths(names []string) error {
	for _, name := range names {
		if len(name) > 63 {
			return errors.New("the name " + quote(name) + " is longer than PostgreSQL's limit of 63 bytes; use a shorter one")
		}
	}
	return nil
}

func keyConstraint(schema *sinkrows.Schema) string {
	if len(schema.Key) == 0 {
		return ""
	}
	kind, names := "PRIMARY KEY", []string(nil)
	for _, i := range schema.Key {
		names = append(names, schema.Columns[i].Name)
		if schema.Columns[i].Nullable {
			kind = "UNIQUE"
		}
	}
	return ", " + kind + " (" + quoteAll(names, ", ") + ")"
}

// queryTexts returns the first column of a query with one parameter.
func queryTexts(ctx context.Context, conn *pgconn.PgConn, sql, parameter string) (texts []string, _ error) {
	result := conn.ExecParams(ctx, sql, [][]byte{[]byte(parameter)}, nil, nil, nil).Read()
	for _, row := range result.Rows {
		texts = append(texts, string(row[0]))
	}
	return texts, result.Err
}

var typeSpelling = regexp.MustCompile(`^[a-z][a-z0-9_ ]*(\(\d+(,-?\d+)?\))?[a-z ]*(\[\])?$`)

// isBuiltinType reports whether text from another server is just the name of a type that means the same
// here. The reg types refer to that server's objects.
func isBuiltinType(ctx context.Context, conn *pgconn.PgConn, text string) (bool, error) {
	if !typeSpelling.MatchString(text) || strings.HasPrefix(text, "reg") {
		return false, nil
	}
	found, err := queryTexts(ctx, conn, `SELECT typname FROM pg_catalog.pg_type
WHERE oid = pg_catalog.to_regtype($1) AND typnamespace = 'pg_catalog'::regnamespace`, text)
	// An older server rejects some spellings of a newer one, such as a negative scale.
	const syntaxError = "42601"
	if code := sqlState(err); code == syntaxError || strings.HasPrefix(code, dataException) {
		return false, nil
	}
	return len(found) == 1, err
}

var createdScalars = map[types.Scalar]string{
	types.I8: "smallint", types.I16: "smallint", types.I32: "integer", types.I64: "bigint",
	types.U8: "smallint", types.U16: "integer", types.U32: "bigint", types.U64: "numeric(20)",
	types.F32: "real", types.F64: "double precision", types.Bool: "boolean", types.String: "text", types.Bytes: "bytea",
	types.Date: "date", types.Datetime: "timestamptz", types.Time: "time", types.Interval: "interval",
}

// createdType returns jsonb for nested lists too, because the rows of an array must have one length.
func createdType(t types.Type) string {
	switch {
	case t.Scalar == types.Decimal:
		return fmt.Sprintf("numeric(%d, %d)", t.Precision, t.Scale)
	case t.Scalar == types.List && t.Elem.IsScalar():
		return createdType(*t.Elem) + "[]"
	case t.IsScalar():
		return createdScalars[t.Scalar]
	}
	return "jsonb"
}
