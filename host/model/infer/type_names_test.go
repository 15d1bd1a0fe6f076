// SPDX-License-Identifier: Apache-2.0

package infer

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestWithCanonicalTypes(t *testing.T) {
	// Each canonical spelling must also stay as it is.
	for want, others := range map[string]string{
		"TIMESTAMP":     "timestamp|TIMESTAMPTZ|TIMESTAMP WITH TIME ZONE|TIMESTAMP(6)|timestamp(3) without time zone|DATETIME",
		"TIMESTAMP[]":   "timestamptz[]|TIMESTAMP ARRAY",
		"DATE":          "date",
		"TIME":          "time(3)",
		"INTERVAL":      "interval",
		"BIGINT":        "int8|INTEGER|I64",
		"SMALLINT":      "int2",
		"UBIGINT":       "uint64",
		"REAL":          "float4",
		"DOUBLE":        "double precision",
		"BOOLEAN":       "bool",
		"DECIMAL(20,0)": "numeric(20)|DECIMAL(20, 0)",
		"VARCHAR":       "text|varchar(20)|UUID",
		"BLOB":          "bytea",
		"BIGINT[3]":     "BIGINT[3]",
		"MEDIUMTEXT":    "MEDIUMTEXT",
		"":              "",
	} {
		for spelling := range strings.SplitSeq(want+"|"+others, "|") {
			table := descriptor.SourceTable{Columns: []descriptor.SourceColumn{{Type: spelling}}}
			if got := WithCanonicalTypes(table).Columns[0].Type; got != want {
				t.Errorf("%q becomes %q, want %q", spelling, got, want)
			}
		}
	}
}

func TestCanonicalTypeKeepsNarrowIntegers(t *testing.T) {
	table := descriptor.SourceTable{Columns: []descriptor.SourceColumn{{Type: "BIGINT", PostgresType: "int4"}}}
	table = SourceTypes.Apply(table)
	for _, got := range []string{table.Columns[0].Type, WithCanonicalTypes(table).Columns[0].Type} {
		if got != "INTEGER" {
			t.Errorf("got %q", got)
		}
	}
}
