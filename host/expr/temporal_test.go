// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/columns"
)

func TestTemporalValues(t *testing.T) {
	for src, want := range map[string]any{
		"key_bucket('1 month' AS INTERVAL, 0) = key_bucket('720 hours' AS INTERVAL, 0)": true,
		"('1 day' AS INTERVAL) IN ('2 days', '24 hours')":                               true,
		"greatest('1 month' AS INTERVAL, '31 days') AS STRING":                          "31 days",
		"('9:30' AS TIME) < '10:00'":                                                    true,
		"(('1969-12-31T23:00:00Z' AS DATETIME) AS DATE) AS STRING":                      "1969-12-31",
		"('9999-12-31' AS DATE) AS DATETIME":                                            expr.Overflow,
		"('2026-02-30' AS DATE) AS STRING":                                              expr.CastFailed,
	} {
		if got := one(t, src); got != want {
			t.Errorf("%s = %v, want %v", src, got, want)
		}
	}
}

func TestConvertDatesInsideNestedValues(t *testing.T) {
	from := types.ListOf(types.StructOf(types.Member{Name: "d", Type: types.Of(types.Date)}))
	list := func(first, second any) any { return []any{[]any{first}, nil, []any{second}} }
	// The skipped rows and the null hide random dates, most of which are out of range.
	column := columns.Build(from, []any{list(int64(-1), nil), nil, list(int64(0), int64(temporal.MaxDate))}, 20)
	alloc := columns.DirtyAllocator()
	converted, failed := expr.ConvertDates(column.Data(), from.Replace(types.Date, types.Datetime).Arrow(), alloc)
	got, want := columns.Values(converted)[:2], []any{list(int64(-temporal.NanosPerDay), nil), nil}
	if !reflect.DeepEqual(got, want) || !slices.Equal(failed, []int{2}) {
		t.Errorf("got %v with the failed rows %v, want %v and row 2", got, failed, want)
	}
	converted.Release()
	alloc.AssertSize(t, 0)
}
