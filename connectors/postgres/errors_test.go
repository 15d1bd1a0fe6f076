// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// req: P-056
func TestCauseQuotesOnlyMessagesWithoutValues(t *testing.T) {
	for _, c := range []struct {
		err    pgconn.PgError
		quoted bool
	}{
		{pgconn.PgError{Code: "42601", Message: `syntax error in tsvector: "private"`}, false},
		{pgconn.PgError{Code: "42P01", Message: `relation "t_private" does not exist`, InternalPosition: 13}, false},
		{pgconn.PgError{Code: "3F000", Message: `schema "private" does not exist`}, false},
		{pgconn.PgError{Code: "42501", Message: "private", Routine: "exec_stmt_raise"}, false},
		{pgconn.PgError{Code: "42703", Message: `column "id" does not exist`, Position: 80}, true},
		{pgconn.PgError{Code: "42501", Message: "permission denied for table t"}, true},
		{pgconn.PgError{Code: "40P01", Message: "deadlock detected"}, true},
	} {
		if got := cause(&c.err); strings.Contains(got, c.err.Message) != c.quoted || !strings.Contains(got, c.err.Code) {
			t.Errorf("%s: got %q", c.err.Message, got)
		}
	}
}

// The server cannot parse a timestamp as a time of day, so every row would be rejected.
func TestDatetimeDoesNotFillATimeColumn(t *testing.T) {
	const oidTime = 1083
	if _, ok := newColumn("at", "DATETIME", pgType{oid: oidTime, category: "D"}); ok {
		t.Error("the column was accepted")
	}
}

// The binary format would wrap these values around without an error.
func TestIntegersOutsideTheColumn(t *testing.T) {
	for oid, values := range map[uint32]integers{
		oidInt2: integerColumn[int32]{-1<<15 - 1, -1 << 15, 1<<15 - 1, 1 << 15},
		oidInt4: integerColumn[int64]{-1<<31 - 1, -1 << 31, 1<<31 - 1, 1 << 31},
		oidInt8: integerColumn[uint64]{1<<64 - 1, 0, 1<<63 - 1, 1 << 63},
	} {
		var rows []int
		if values.outside(oid, func(row int) { rows = append(rows, row) }); !slices.Equal(rows, []int{0, 3}) {
			t.Errorf("type %d: rejected rows %v", oid, rows)
		}
	}
}
