// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
)

func TestFunctionsForSQL(t *testing.T) {
	const hour = int64(3600e9)
	for src, want := range map[string]any{
		// Stored state depends on these. They are the reference library's XXH3 of the little-endian values.
		"key_bucket('ann', 0)":                   int64(712),
		"key_bucket(42, 7)":                      int64(805),
		"key_bucket(TRUE, 0)":                    int64(747),
		"key_bucket(1.5, 0)":                     int64(88),
		"key_bucket('1.50' AS DECIMAL(9, 2), 0)": int64(849),
		"key_bucket(nullif(1, 1), 7)":            int64(7),

		"not_null(nullif(1, 1))":                          expr.InvalidArgument,
		"IF FALSE THEN not_null(nullif(1, 1)) ELSE 2 END": int64(2),

		"to_datetime(' 1970-01-02 ')":              24 * hour,
		"to_datetime('1970-01-01 03:00+01')":       2 * hour,
		"to_datetime('1970-01-01T03:00:00 -0100')": 4 * hour,
		"to_datetime('1970-01-01 00:00:00.5 UTC')": int64(5e8),
		"to_datetime('1970-02-30')":                expr.CastFailed,
		"to_datetime('1970-01-01 03:00 CET')":      expr.CastFailed,
	} {
		if got := one(t, src); got != want {
			t.Errorf("%s = %v, want %v", src, got, want)
		}
	}
}

func TestKeyBucketOfColumnsEqualsThatOfConstants(t *testing.T) {
	w := newWorld(col{name: "n", kind: types.I64, values: []any{int64(1), int64(2), int64(3)}})
	for row, got := range w.run(t, "key_bucket(n, n + 1)") {
		if want := one(t, fmt.Sprintf("key_bucket(%d, %d)", row+1, row+2)); got != want {
			t.Errorf("row %d has the bucket %v, want %v", row, got, want)
		}
	}
}
