// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// sqlState returns the code of a server error, or "" for any other error.
func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// rowCodes are the SQLSTATE classes and codes that the values of a row can cause: failures of
// triggers and functions, data exceptions, constraint and view check violations, and size limits.
var rowCodes = []string{"09", "20", "21", "22", "23", "27", "2F005", "38000", "39004", "44", "54000", "54001", "P0"}

// serverClasses describe the state of the server, even if a function raises them.
var serverClasses = []string{"08", "25", "40", "53", "55", "57", "58", "XX"}

// serverLimitFiles are the server's source files whose code 54000 means that it has run out of
// transaction ids or of room in a table. Unlike messages, file names are never translated.
var serverLimitFiles = []string{"varsup.c", "multixact.c", "xact.c", "md.c", "bufmgr.c", "localbuf.c"}

// parserFiles parse the values of types that report bad input outside class 22.
var parserFiles = []string{
	"tsvector_parser.c", "tsvector.c", "tsquery.c", "jsonpath_scan.l", "regproc.c", "ltree_io.c", "ltxtquery_io.c",
	"hstore_io.c", "lwgeom_pg.c",
}

func hasCode(e *pgconn.PgError, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(e.Code, prefix) })
}

// rowError reports whether the values of a row may have caused err. Any other error is retried.
func rowError(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case !ok, e.Code == "2200H": // a sequence is exhausted
		return false
	case e.Routine == "exec_stmt_raise":
		return !hasCode(e, serverClasses)
	case e.Code == "42501": // a row security policy, as opposed to a missing privilege
		return e.Routine == "ExecWithCheckOptions"
	case e.Code == "54000":
		return !slices.Contains(serverLimitFiles, e.File)
	}
	return hasCode(e, rowCodes) || slices.Contains(parserFiles, e.File)
}

// conditions describes the common codes of rowError. The server's own messages quote values.
var conditions = map[string]string{
	"22001": "a value is too long for its column",
	"22003": "a number is out of range",
	"22007": "a date or time is malformed",
	"22008": "a date or time is out of range",
	"22012": "division by zero",
	"22021": "a string has a character that PostgreSQL cannot store",
	"22P02": "a value is not valid for the type of its column",
	"22P05": "a string has a character that the database cannot store",
	"23001": "another row still refers to it",
	"23502": "null in a NOT NULL column",
	"23503": "foreign key violation",
	"23505": "duplicate key",
	"23514": "check constraint violation, or no partition for the row",
	"23P01": "exclusion constraint violation",
	"2F005": "a trigger or function ended without RETURN",
	"42501": "not permitted by row security or a trigger",
	"44000": "the row fails the check option of a view",
	"54000": "a value is too large for its index, row or type",
	"54001": "a value is nested too deeply",
	"P0001": "a trigger or function raised an exception",
}

// rejection returns the reason for a rowError, without any value of the row.
func (t *target) rejection(err error) string {
	e, _ := errors.AsType[*pgconn.PgError](err)
	reason := fmt.Sprintf("%s (SQLSTATE %s)", cmp.Or(conditions[e.Code], "invalid data"), e.Code)
	if column := cmp.Or(e.ColumnName, t.copyColumn(e.Where)); column != "" {
		reason += ", column " + quote(column)
	}
	if e.ConstraintName != "" {
		reason += ", constraint " + quote(e.ConstraintName)
	}
	if t.updating && e.Code == notNull && slices.Contains(t.keyNames, e.ColumnName) {
		reason += "; the view's key is null, so use a UNIQUE column that allows nulls, or COALESCE in the view"
	}
	return "PostgreSQL rejected the row: " + reason
}

// copyColumn returns the column that the context of a failed COPY of one row names, or "". Only known
// names are returned, because the context also quotes the value.
func (t *target) copyColumn(where string) string {
	_, rest, _ := strings.Cut(where, ", line 1, column ")
	for _, c := range t.values {
		if after, ok := strings.CutPrefix(rest, c.Name); ok && (after == "" || after[0] == ':') {
			return c.Name
		}
	}
	return ""
}

// quietCodes are the SQLSTATE classes and codes whose messages name objects and conditions, but no
// values. Most of class 42 is missing: types such as tsvector and regclass use it for bad input, and
// so does dynamic SQL in a trigger.
var quietCodes = []string{
	"08", "0A", "2200H", "25", "28", "3D", "40", "53", "54", "55", "57", "58", "42501", "42809", "428C9", "42P10",
	"42P17",
}

// quiet reports whether the message of e is free of values. An error with a position is about the text
// of our statement, which has none.
func quiet(e *pgconn.PgError) bool {
	return e.Position > 0 || hasCode(e, quietCodes)
}

// cause returns err without the connection settings and without text that may quote a row.
func cause(err error) string {
	e, ok := errors.AsType[*pgconn.PgError](err)
	connect, connecting := errors.AsType[*pgconn.ConnectError](err)
	network, unreachable := errors.AsType[*net.OpError](err)
	switch {
	case !ok && connecting && unreachable:
		return "cannot connect: " + network.Error()
	case !ok && connecting:
		return "cannot connect: " + strings.ReplaceAll(connect.Unwrap().Error(), "\n", "; ")
	case !ok:
		return err.Error()
	case !connecting && e.Routine == "exec_stmt_raise":
		return "a trigger or function raised SQLSTATE " + e.Code + "; the server's log has its message"
	case e.Code == "428C9":
		return e.Message + " (SQLSTATE 428C9); leave a generated column out of VALUES, or for an identity run " +
			"ALTER TABLE ... ALTER COLUMN ... SET GENERATED BY DEFAULT"
	case connecting, quiet(e):
		return e.Message + " (SQLSTATE " + e.Code + ")"
	}
	return "SQLSTATE " + e.Code + "; the server's log has its message"
}
