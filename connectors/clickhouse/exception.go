// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// exception is an error response of the server, or of a proxy before it.
type exception struct {
	status int
	// code and name, such as 60 and UNKNOWN_TABLE, are empty if the response is not from ClickHouse.
	code, name string
	// message can quote values, so it is shown only for statements that have none.
	message string
}

var (
	exceptionForm  = regexp.MustCompile(`(?s)Code: (\d+)\. (?:DB::\w+: )?(.*)\(([A-Z][A-Z_0-9]+)\)`)
	constraintForm = regexp.MustCompile("^Constraint (`[^`]*`) for table")
)

func parseException(status int, body []byte) *exception {
	match := exceptionForm.FindStringSubmatch(string(body))
	if match == nil {
		return &exception{status: status}
	}
	return &exception{status: status, code: match[1], message: strings.TrimSpace(match[2]), name: match[3]}
}

var remedies = map[string]string{
	"AUTHENTICATION_FAILED": "check the user and password in addr",
	"ACCESS_DENIED":         "grant SELECT and INSERT, and for CREATE IF MISSING also CREATE TABLE and ALTER ADD COLUMN",
	"TOO_MANY_PARTS":        "merges are behind; if this lasts, raise FLUSH EACH or use fewer partitions",
	"MEMORY_LIMIT_EXCEEDED": "if this lasts, lower MAX BATCH SIZE or give the server more memory",
}

func (e *exception) Error() string {
	if e.name == "" {
		return fmt.Sprintf("unexpected response with HTTP status %d; "+
			"if this lasts, check that addr names the HTTP interface, usually on port 8123 or 8443", e.status)
	}
	text := e.name + " (code " + e.code + ")"
	if match := constraintForm.FindStringSubmatch(e.message); match != nil {
		return text + ", constraint " + match[1]
	}
	if e.inView() {
		text += " in a materialized view"
	}
	if remedy := remedies[e.name]; remedy != "" {
		return text + "; " + remedy
	}
	return text + "; see system.query_log"
}

func (e *exception) inView() bool { return strings.Contains(e.message, "while pushing to view") }

// isException reports whether err is an exception with one of the names.
func isException(err error, names ...string) bool {
	e, ok := errors.AsType[*exception](err)
	return ok && slices.Contains(names, e.name)
}

// isRowError reports whether an insert has stored nothing because of the values of some row. A
// materialized view fails only after the table has stored the rows.
func isRowError(err error) bool {
	e, ok := errors.AsType[*exception](err)
	if !ok || e.inView() {
		return false
	}
	return strings.HasPrefix(e.name, "CANNOT_PARSE_") || isException(err,
		"VIOLATED_CONSTRAINT", "INCORRECT_DATA", "SIZES_OF_ARRAYS_DONT_MATCH", "ILLEGAL_DIVISION", "DECIMAL_OVERFLOW",
		"CANNOT_INSERT_NULL_IN_ORDINARY_COLUMN", "FUNCTION_THROW_IF_VALUE_IS_NON_ZERO", "UNKNOWN_ELEMENT_OF_ENUM")
}

// needsReopen reports whether err calls for new secrets, or for the host's current permission to create
// the table.
func needsReopen(err error) bool {
	e, ok := errors.AsType[*exception](err)
	return ok && (e.status == http.StatusUnauthorized || e.status == http.StatusForbidden) ||
		isException(err, "AUTHENTICATION_FAILED", "UNKNOWN_TABLE", "UNKNOWN_DATABASE")
}
