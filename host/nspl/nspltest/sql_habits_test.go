// SPDX-License-Identifier: Apache-2.0

package nspltest

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

func TestSQLTypeNames(t *testing.T) {
	for src, want := range map[string]string{
		"CAST(int AS int)":                "int AS I64",
		"CAST(a + b AS DOUBLE PRECISION)": "(a + b) AS F64",
		"TRY_CAST(text AS TIMESTAMP)":     "TRY_CAST(text AS DATETIME)",
		"date AS SMALLINT AS VARCHAR":     "date AS I16 AS STRING",
	} {
		e, errs := parse.Expr(src)
		if errs != nil {
			t.Errorf("%s: %v", src, errs)
		} else if got := print.Expr(e); got != want {
			t.Errorf("%s is printed as %s, want %s", src, got, want)
		}
	}
}

func TestHintsForSQLHabits(t *testing.T) {
	for src, want := range map[string]string{
		"s::int":                  "CAST(x AS type)",
		"s = 'it''s'":             "cannot be doubled",
		"input.buyer.name":        "buyer_name",
		"buyer.name":              "buyer_name",
		"CAST(n AS VARCHAR(10))":  "VARCHAR alone",
		"t > DATE '2026-03-01'":   "string alone",
		"now() - INTERVAL 1 HOUR": "date_add",
		"EXTRACT(YEAR FROM t)":    "date_part",
	} {
		if _, errs := parse.Expr(src); len(errs) != 1 || !strings.Contains(errs[0].Hint, want) {
			t.Errorf("%s: %+v, want the hint %q", src, errs, want)
		}
	}
}
