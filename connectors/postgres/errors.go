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

// rowError reports whether err is a data exception or a constraint violation.
func rowError(err error) bool {
	code := sqlState(err)
	return strings.HasPrefix(code, "22") || strings.HasPrefix(code, "23")
}

// cardinalityViolation is the error of an upsert statement that has one key twice.
const cardinalityViolation = "21000"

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
	"23502": "null in a NOT NULL column",
	"23503": "foreign key violation",
	"23505": "duplicate key",
	"23514": "check constraint violation, or no partition for the row",
	"23P01": "exclusion constraint violation",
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
	"08", "0A", "25", "28", "3D", "40", "53", "54", "55", "57", "58", "42501", "42809", "428C9", "42P10", "42P17",
}

// quiet reports whether the message of e is free of values. An error with a position is about the text
// of our statement, which has none.
func quiet(e *pgconn.PgError) bool {
	return e.Position > 0 || slices.ContainsFunc(quietCodes, func(code string) bool { return strings.HasPrefix(e.Code, code) })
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
	case connecting, quiet(e):
		return e.Message + " (SQLSTATE " + e.Code + ")"
	}
	return "SQLSTATE " + e.Code + "; the server's log has its message"
}
