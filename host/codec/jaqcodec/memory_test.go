// SPDX-License-Identifier: Apache-2.0

package jaqcodec

import (
	"fmt"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/itchyny/gojq"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestComplexity(t *testing.T) {
	for _, c := range []struct{ open, close string }{
		{"[", "]"}, {"(", ")"}, {"{a:", "}"}, {"-", ""}, {"try ", ""}, {`"\(`, `)"`}, {"", "|."}, {"", "+1"}, {"", "?"},
		{"", "[0]"}, {"if . then ", " end"}, {"def f: ", "; f"}, {". as $x|", ""}, {"", ",1,1,1,1,1"},
	} {
		program := func(n int) string { return strings.Repeat(c.open, n) + "." + strings.Repeat(c.close, n) }
		if err := CheckComplexity(program(1000)); err != nil {
			t.Errorf("1,000 of %q: %v", c, err)
		}
		for _, n := range []int{11_000, 900_000} {
			if CheckComplexity(program(n)) == nil {
				t.Errorf("%d of %q are accepted", n, c)
			}
		}
	}
}

// runOnNull runs a program with the steps of a long payload.
func runOnNull(t *testing.T, text string) (all []any, failure *codec.Reject) {
	t.Helper()
	p, err := Compile("ON INGESTION", text)
	require.NoError(t, err)
	var m meter
	m.reset(decodeSteps, 1<<20)
	failure = p.run(&m, nil, func(v any) *codec.Reject {
		all = append(all, v)
		return nil
	})
	return all, failure
}

func TestProgramsStayWithinMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(96 << 20))
	const shared, deep = `reduce range(60) as $i (1; [., .]) | `, `reduce range(20000) as $i (1; [.]) | `
	for program, want := range map[string]error{
		`[range(200) | "x" * 2e6] | length`:                     errMemory,
		`("x" * 2e6) as $s | [range(200) | $s | ascii_upcase]`:  errMemory,
		`[repeat({a: .})]`:                                      errMemory,
		`def f: 1 + f; f`:                                       errMemory,
		shared + `tojson`:                                       errMemory,
		shared + `"\(.)"`:                                       errMemory,
		shared + `@json`:                                        errMemory,
		shared + `flatten`:                                      errMemory,
		shared + `error`:                                        errMemory,
		shared + `. == .`:                                       errMemory,
		shared + `[., .] | sort`:                                errMemory,
		`reduce range(60) as $i ({}; {a: ., b: .}) | . * .`:     errMemory,
		`("x" * 1e6) as $s | [range(1000) | $s] | add`:          errMemory,
		`[range(1000) | ""] | join("x" * 1e6)`:                  errMemory,
		`"x" * 2e6 | explode`:                                   errMemory,
		`"x" * 2e6 | . / ""`:                                    errMemory,
		`"x" * 2e6 | split("x")`:                                errMemory,
		`"x" * 2e6 | [scan(".")]`:                               errMemory,
		`"[" + "{}," * 5e5 + "1]" | fromjson`:                   errMemory,
		`[[range(1e4)], (range(1e4) | [])] | transpose`:         errMemory,
		`"" | test("a{1000}" * 1000)`:                           errPattern,
		deep + `tojson`:                                         errNesting,
		deep + `. < .`:                                          errNesting,
		`setpath([range(20000) | 0]; 1)`:                        errNesting,
		`"x" * 2e6 | test("x") and match("x").offset == 0`:      nil,
		`("x" * 1e6) as $s | [range(1e5) | $s] | length`:        nil,
		`reduce range(200) as $i (0; . + ("x" * 2e6 | length))`: nil,
	} {
		_, failure := runOnNull(t, program)
		if want == nil && failure != nil || want != nil && (failure == nil || !strings.Contains(failure.Text, want.Error())) {
			t.Errorf("%s: got %+v, want %v", program, failure, want)
		}
	}
	if _, _, failure := (JSON{}).next(new(scratch), []byte("["+strings.Repeat(`{"":0},`, 1e5)+"0]"), 0); failure == nil {
		t.Error("a payload whose values exceed the room is parsed")
	}
}

func TestChecksChangeNoResult(t *testing.T) {
	for _, text := range []string{
		`[3, 1] | sort[0], (tojson | fromjson), @csv, @json "a\(.)", add(.[]), (. - [1]), index(1), contains([3])`,
		`"a,b" | . / ",", split(",", "a"), [scan("[ab]")], gsub("(?<x>a)"; .x + .x), test(["A", "i"]), match("B"; "i").offset`,
		`[(6, 8) / (1, 2 | .)], [([1], [2]) < ([0], [3])], {"k\(1)": 2}`,
		`def join(f): f |= 1; def sort: .a; {a: 0} | join(.a), path(sort)`,
		`try error({a: 1}) catch .a, ([{a: 2}, {a: 1}] | sort_by(.a, 0), INDEX(.a))`,
	} {
		query, _ := gojq.Parse(text)
		var want []any
		for plain := query.Run(nil); ; {
			v, ok := plain.Next()
			if !ok {
				break
			}
			want = append(want, v)
		}
		if got, failure := runOnNull(t, text); failure != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, %+v, want %v", text, got, failure, want)
		}
	}
}

func TestCachedPatternsAreDropped(t *testing.T) {
	p, _ := Compile("ON INGESTION", `test("x{1000}" + .)`)
	first := p.currentCode()
	var m meter
	for i := 0; p.currentCode() == first; i++ {
		m.reset(decodeSteps, 0)
		if failure := p.run(&m, fmt.Sprint(i), func(any) *codec.Reject { return nil }); failure != nil || i > 1000 {
			t.Fatalf("pattern %d: %+v", i, failure)
		}
	}
}
