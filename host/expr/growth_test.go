// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
)

func repeated(function, argument string, n int) string {
	return function + "(" + strings.Repeat(argument+", ", n-1) + argument + ")"
}

func TestGrowth(t *testing.T) {
	w := newWorld(col{name: "s", kind: types.String})
	for src, want := range map[string]expr.Growth{
		"s":                         {Result: 1},
		"contains(s, 'x')":          {},
		"length(concat(s, s)) > 1":  {Work: 2},
		"upper(concat(s, trim(s)))": {Result: 2, Work: 5},
		"concat(s, '" + strings.Repeat("x", 640) + "')": {Result: 11, Work: 11},
	} {
		if got := expr.Compile(mustCheck(t, w, src)).Growth(); got != want {
			t.Errorf("%.40s: %+v, want %+v", src, got, want)
		}
	}
}

func TestARowFailsBeforeItsTextIsMade(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	for _, c := range []struct {
		src     string
		values  []any
		mostMiB uint64
	}{
		{repeated("concat", "s", 1000), []any{long, "short", long}, 8},
		{repeated("concat", "upper(s)", 1000), []any{long}, 80},
		{repeated("coalesce", "trim(s)", 1000), []any{long}, 290},
	} {
		w := newWorld(col{name: "s", kind: types.String, values: c.values})
		program := expr.Compile(mustCheck(t, w, c.src))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		result := program.Eval(&w.env)
		runtime.ReadMemStats(&after)
		result.Array.Release()
		for row, v := range c.values {
			if result.Failed.Failed(row) != (v == long) {
				t.Errorf("%.20s: row %d, failures %v", c.src, row, result.Failed)
			}
		}
		if took := (after.TotalAlloc - before.TotalAlloc) >> 20; took > c.mostMiB {
			t.Errorf("%.20s took %d MiB", c.src, took)
		}
	}
}
