// SPDX-License-Identifier: Apache-2.0

package jaqcodec

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/itchyny/gojq"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/test/kit/require"
)

// The deadline ends a program that is still below its step limit.
func TestDeadline(t *testing.T) {
	p, err := Compile("ON INGESTION", "def f: f; try f catch {}")
	require.NoError(t, err)
	var m meter
	m.reset(10*clockSteps, 0)
	m.started = time.Now().Add(-deadline - time.Second)
	if failure := p.run(&m, nil, nil); failure == nil || failure.Text != errDeadline.Error() {
		t.Fatalf("got %+v", failure)
	}
}

// The replacements of growth.go must not change what a program yields.
func TestGuardsKeepResults(t *testing.T) {
	outputs := func(code *gojq.Code) (all []any) {
		input := map[string]any{"a": []any{1, 2, 3}, "b": map[string]any{"c": "x"}, "i": 1}
		for iter := code.Run(input); ; {
			v, ok := iter.Next()
			if _, failed := v.(error); failed {
				return append(all, "error")
			} else if !ok {
				return all
			}
			all = append(all, v)
		}
	}
	for _, text := range []string{
		`.a[5] = (1, 2)`, `.a[.i] |= . + 1`, `.a[-1] += .i`, `.a[1:] = [9]`, `.a[1:][0] *= 2`, `.a[0, 2] |= empty`,
		`(.a[] | select(. > 1)) -= 1`, `(.. | numbers) %= 2`, `.x[2].y //= 3`, `.b.c[0]? = 1`, `.b.c[0] = 1`, `.a[-9] = 1`,
		`(1 | .) = 2`, `.["b"].c = 1`, `del(.a[0])`, `setpath(["a", 0], ["z", 1]; 7, 8)`, `setpath(1; 1)`,
		`pick(.a[1], .b.c)`, `fromstream(tostream)`, `fromstream(1 | truncate_stream([[0], 1], [[1, 0], 2], [[1, 0]], [[1]]))`,
		`range(2, 3)`, `range(0, 1; 2, 3)`, `range(5; 0; -2)`, `range(0; 1; 0.25)`, `range(0; 3; 0)`, `range("a")`,
		`first(range(1; infinite))`, `[limit(3; range(0; -1e9; -1))]`, `100000000000000000000 * 3`,
	} {
		query, err := gojq.Parse(text)
		require.NoError(t, err)
		plain, err := gojq.Compile(query)
		guarded, failure := Compile("ON INGESTION", text)
		if err != nil || failure != nil {
			t.Fatal(text, err, failure)
		}
		if got, want := outputs(guarded.currentCode().Code), outputs(plain); !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ngot  %v\nwant %v", text, got, want)
		}
	}
}

// A long payload allows enough steps to collect a range of many millions.
func TestRangeLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a program to its limit")
	}
	p, err := Compile("ON INGESTION", "range(.)")
	require.NoError(t, err)
	var m meter
	m.reset(decodeSteps, 1<<20)
	m.started = time.Now().Add(time.Hour) // a slow machine must not reach the deadline
	values := 0
	failure := p.run(&m, maxElements+1, func(any) *codec.Reject { values++; return nil })
	if values != maxElements || failure == nil || !strings.Contains(failure.Text, errGrowth.Error()) {
		t.Errorf("%d values, then %+v", values, failure)
	}
}
