// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
)

// TestDatetimeExpectedValues compares with the results of testdata/datetime_cases.py.
func TestDatetimeExpectedValues(t *testing.T) {
	text, err := os.ReadFile("testdata/datetime.ndjson")
	if err != nil || len(text) == 0 {
		t.Fatal("no expected values:", err)
	}
	for line := range bytes.Lines(text) {
		var c struct {
			Expr string
			Rows [][4]any
		}
		require.NoError(t, json.Unmarshal(line, &c))
		cols := []col{{name: "a", kind: types.Datetime}, {name: "b", kind: types.Datetime}, {name: "s", kind: types.String}}
		c.Rows = append(c.Rows, [4]any{}) // null in, null out
		for i := range cols {
			cols[i].optional = true
			for _, row := range c.Rows {
				if digits, ok := row[i].(string); ok && cols[i].kind == types.Datetime {
					row[i], _ = strconv.ParseInt(digits, 10, 64)
				}
				cols[i].values = append(cols[i].values, row[i])
			}
		}
		for i, got := range newWorld(cols...).run(t, c.Expr) {
			if want := c.Rows[i][3]; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s of %v = %v, want %v", c.Expr, c.Rows[i][:3], got, want)
			}
		}
	}
}

func TestDatetimeEdges(t *testing.T) {
	names := strings.NewReplacer("FIRST", "(-9223372036854775807 - 1) AS DATETIME", "LAST", "9223372036854775807 AS DATETIME",
		"HUGE", "'18446744073709551615' AS U64", "DATE(", "parse_datetime('%F', ")
	over, mismatch := expr.Overflow, expr.CastFailed
	for src, want := range map[string]any{
		"to_unix('nanosecond', FIRST)":                                             int64(math.MinInt64),
		"to_unix('Week', (-1) AS DATETIME)":                                        int64(-1),
		"from_unix('second', (-2) AS I8)":                                          int64(-2e9),
		"from_unix('second', 200 AS U8)":                                           int64(200e9),
		"from_unix('second', 1767225600000)":                                       over,
		"from_unix('nanosecond', HUGE)":                                            over,
		"date_add('nanosecond', HUGE, FIRST) = LAST":                               true,
		"date_add('nanosecond', 1, LAST)":                                          over,
		"date_add('day', -1, FIRST, 'asia/tokyo')":                                 over,
		"date_add('year', HUGE, FIRST)":                                            over,
		"date_diff('nanosecond', FIRST, LAST)":                                     over,
		"date_diff('year', LAST, FIRST)":                                           int64(-584),
		"date_diff('month', DATE('2026-01-31'), DATE('2026-02-28'))":               int64(0),
		"date_diff('month', DATE('2026-03-31'), DATE('2026-02-28'))":               int64(-1),
		"date_trunc('second', FIRST)":                                              over,
		"date_trunc('year', FIRST)":                                                over,
		"date_bin('nanosecond', 5, FIRST, LAST) = FIRST":                           true,
		"date_part('millisecond', LAST)":                                           int64(854),
		"date_part('microsecond', LAST)":                                           int64(854775),
		"date_part('nanosecond', (-1) AS DATETIME)":                                int64(999999999),
		"format_datetime('%F %f', parse_datetime('%s%3f', '1767225600123'))":       "2026-01-01 123000000",
		"format_datetime('%F %f', parse_datetime('%s%9f', '1767225600123456789'))": "2026-01-01 123456789",
		"format_datetime('%s%.f %f %1f %:z %Q', 1500000000 AS DATETIME, '-00:30')": "1.500 500000000 5 -00:30 -00:30",
		"format_datetime('%::z %Q', FIRST, 'america/new_york')":                    "-04:56:02 America/New_York",
		"parse_datetime('%b %e %Y %-I%p', 'JAN  1 1970 1am')":                      int64(3600e9),
		"parse_datetime('%FT%T%.f%:z', '1970-01-01T00:00:00.5Z')":                  int64(5e8),
		"parse_datetime('%F %T', '2016-12-31 23:59:60')":                           mismatch,
		"parse_datetime('%F %R', '2016-12-31 24:00')":                              mismatch,
		"parse_datetime('%F %z', '2016-12-31 +2400')":                              mismatch,
		"parse_datetime('%a %F', 'Fri 1970-01-01')":                                mismatch,
		"parse_datetime('%Y %j', '2025 366')":                                      mismatch,
		"parse_datetime('%G %V %u', '2025 53 1')":                                  mismatch,
		"parse_datetime('%F %b', '2025-01-01 Feb')":                                mismatch,
		"parse_datetime('%s', '99999999999999')":                                   over,
		"DATE('2026-02-30')":                                                       mismatch,
		"DATE('2026-2-03')":                                                        mismatch,
		"DATE('2026-02-03 ')":                                                      mismatch,
		"DATE('')":                                                                 mismatch,
		"DATE('9999-12-31')":                                                       over,
	} {
		if got := one(t, names.Replace(src)); got != want {
			t.Errorf("%s = %v, want %v", src, got, want)
		}
	}
}

func TestDatetimeLiterals(t *testing.T) {
	w := newWorld(col{name: "s", kind: types.String}, col{name: "t", kind: types.Datetime})
	for src, want := range map[string]string{
		"date_trunc(s, t)":                                       "`unit` must be a literal",
		"date_trunc('days', t)":                                  "unknown unit",
		"date_part('dow', t)":                                    "day_of_week",
		"to_unix('month', t)":                                    "fixed length",
		"date_bin('day', 0, t, t)":                               "out of range",
		"date_bin('week', 20000, t, t)":                          "out of range",
		"date_part('day', t, 'Europe/Berln')":                    "'Europe/Berlin'",
		"date_part('day', t, 'Local')":                           "unknown time zone",
		"date_part('day', t, '+24:00')":                          "unknown time zone",
		"format_datetime('%C', t)":                               `"%C"`,
		"format_datetime('%-Y', t)":                              `"%-Y"`,
		"format_datetime('100%', t)":                             `"%"`,
		"format_datetime('" + strings.Repeat("%B", 29) + "', t)": "256 bytes",
		"parse_datetime('%b %e %T', s)":                          "no complete date",
		"parse_datetime('%F %Z', s)":                             "not parsed",
		"parse_datetime('%F %I', s)":                             "together",
		"parse_datetime('%F %M', s)":                             "incomplete time",
		"parse_datetime('%s %F', s)":                             "cannot be combined",
		"parse_datetime('%F %z', s, 'UTC')":                      "remove the zone",
		"parse_datetime('%F', s, 'UTC', 'first')":                "earlier",
		"strptime(s, '%F')":                                      "use parse_datetime(format",
	} {
		if d := refused(t, w, src); len(d) != 1 || !strings.Contains(d[0].Message+"; "+d[0].Hint, want) {
			t.Errorf("%s: %+v, want %s", src, d, want)
		}
	}
}
