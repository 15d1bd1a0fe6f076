// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

func TestFitOfKeys(t *testing.T) {
	text, timestamp := arrow.BinaryTypes.String, arrow.FixedWidthTypes.Timestamp_ns
	decimal := &arrow.Decimal128Type{Precision: 20, Scale: 2}
	varchar3 := pgType{oid: oidVarchar, hasModifier: true, modifier: 7}
	seconds := pgType{oid: oidTimestamp, category: categoryTime, hasModifier: true}
	const id = `"0a000000-0000-0000-0000-000000000000"`
	for _, c := range []struct {
		typ    pgType
		from   arrow.DataType
		values string // an exact one, and one with the fit want
		want   keyFit
	}{
		{varchar3, text, `"éé ", "éé  "`, keyRounded},
		{pgType{element: &varchar3}, arrow.ListOf(arrow.ListOf(text)), `[["abc", null]], [["abc ", "a"]]`, keyRounded},
		{pgType{oid: oidName}, text, `"` + strings.Repeat("a", 63) + `", "` + strings.Repeat("é", 32) + `"`, keyRounded},
		{pgType{oid: oidNumeric, hasModifier: true, modifier: 8<<16 + 1 + 4}, decimal, `"1.10", "1.12"`, keyRounded},
		{pgType{oid: oidNumeric, hasModifier: true, modifier: 8<<16 + 0x7ff + 4}, text, `"10", "11"`, keyRounded},
		{seconds, timestamp, `-1000000000, 200000000`, keyRounded},
		{seconds, text, `"2026-01-01 00:00:00.0", "2026-01-01 00:00:00.2"`, keyRounded},
		{pgType{oid: oidTimestamptz, category: categoryTime}, timestamp, `1000, 200`, keyNormalized},
		{pgType{oid: oidDate, category: categoryTime}, timestamp, `86400000000000, 1000`, keyNormalized},
		{pgType{oid: oidFloat4}, decimal, `"0.10", "16777217.00"`, keyNormalized},
		{pgType{oid: oidUUID}, text, id + "," + strings.ToUpper(id), keyRespelled},
		{pgType{oid: oidChar}, text, `"ab", "ab "`, keyRespelled},
	} {
		keys, _, err := array.FromJSON(memory.DefaultAllocator, c.from, strings.NewReader("["+c.values+"]"))
		if err != nil {
			t.Fatal(err)
		}
		if first, second := c.typ.fit(keys, 0), c.typ.fit(keys, 1); first != keyExact || second != c.want {
			t.Errorf("%s have the fits %d and %d, want 0 and %d", c.values, first, second, c.want)
		}
	}
}
