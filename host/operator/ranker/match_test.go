// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/internal/soak"
)

// testVariables is the number of variables in the tests. A row matches one of the first two if its value
// has that bit, and the third if its value is at least that of the match's first row.
const testVariables = 3

func satisfies(rows []event, row, variable int) bool {
	if variable == 2 {
		return rows[row].value >= rows[0].value
	}
	return rows[row].value>>variable&1 != 0
}

func randomPattern(random *rand.Rand, depth int) *ast.Pattern {
	quantifiers := [][2]int{{1, 1}, {1, 1}, {1, 1}, {0, 1}, {0, -1}, {1, -1}, {1, -1}, {2, -1}, {2, 2}, {1, 3}, {0, 2}}
	bounds := choose(random, quantifiers...)
	p := &ast.Pattern{Min: bounds[0], Max: bounds[1], Reluctant: random.IntN(3) == 0}
	if depth == 0 {
		p.Variable = strconv.Itoa(random.IntN(testVariables))
		return p
	}
	p.Alternatives = random.IntN(3) == 0
	for range 1 + random.IntN(3) {
		p.Parts = append(p.Parts, randomPattern(random, random.IntN(depth)))
	}
	return p
}

func patternText(p *ast.Pattern) string {
	var parts []string
	for _, part := range p.Parts {
		parts = append(parts, patternText(part))
	}
	text := "sequence(" + strings.Join(parts, ", ") + ")"
	if p.Variable != "" {
		text = string(p.Variable[0] + 1)
	} else if p.Alternatives {
		text = "either(" + strings.Join(parts, ", ") + ")"
	}
	text += fmt.Sprint(", ", p.Min)
	if p.Max >= 0 {
		text += fmt.Sprint(", ", p.Max)
	}
	if p.Reluctant {
		return "reluctant(" + text + ")"
	}
	return "greedy(" + text + ")"
}

// A backtracker tries the ways of matching one after the other. Each method calls next for each of its
// matches, until that returns true.
type backtracker struct {
	rows      []event
	variables []int
}

// backtrack returns the variable of each row in the preferred match at the start of rows.
func backtrack(p *ast.Pattern, rows []event) (variables []int, found bool) {
	b := backtracker{rows: rows}
	found = b.repeat(p, 0, func() bool { return true })
	return b.variables, found
}

// repeat matches the repetitions after so many. Once there are enough, an empty one is the last.
func (b *backtracker) repeat(p *ast.Pattern, done int, next func() bool) bool {
	start := len(b.variables)
	stop := func() bool { return done >= p.Min && next() }
	again := func() bool {
		failed := map[int]bool{} // by position; avoids exponential time
		return done != p.Max && b.once(p, p.Parts, func() bool {
			end := len(b.variables)
			if failed[end] {
				return false
			}
			failed[end] = true
			if end == start && done+1 >= p.Min {
				return next()
			}
			return b.repeat(p, done+1, next)
		})
	}
	if p.Reluctant {
		return stop() || again()
	}
	return again() || stop()
}

// once matches the variable of p, or its remaining parts.
func (b *backtracker) once(p *ast.Pattern, parts []*ast.Pattern, next func() bool) bool {
	switch {
	case p.Alternatives:
		return slices.ContainsFunc(parts, func(part *ast.Pattern) bool { return b.repeat(part, 0, next) })
	case len(parts) > 0:
		return b.repeat(parts[0], 0, func() bool { return b.once(p, parts[1:], next) })
	case p.Variable == "":
		return next()
	}
	row, variable := len(b.variables), int(p.Variable[0]-'0')
	if row == len(b.rows) || !satisfies(b.rows, row, variable) {
		return false
	}
	b.variables = append(b.variables, variable)
	if next() {
		return true
	}
	b.variables = b.variables[:row]
	return false
}

func TestAutomatonEqualsBacktracking(t *testing.T) {
	for seed := range soak.Seeds(3000, 200_000) {
		random := rand.New(rand.NewPCG(seed, 0))
		pattern := randomPattern(random, 2)
		rows := make([]event, random.IntN(9))
		for i := range rows {
			rows[i].value = random.IntN(4)
		}
		run := attempt{automaton: newAutomaton(pattern)}
		run.reset()
		for row := range rows {
			run.consume(func(variable int) bool { return satisfies(rows, row, variable) })
		}
		want, found := backtrack(pattern, rows)
		if found != (run.length >= 0) || found && !slices.Equal(run.matchedVariables(nil), want) {
			t.Fatalf("seed %d: %s matches %d of %v, want %v", seed, patternText(pattern), run.length, rows, want)
		}
		if len(rows) == 0 {
			continue
		}
		earliest := run.earliestEnds(len(rows), func(row, variable int) bool { return satisfies(rows, row, variable) })[0]
		length := random.IntN(len(rows) + 1)
		if _, found := backtrack(pattern, rows[:length]); found != (int(earliest) <= length) {
			t.Fatalf("seed %d: the shortest match of %s in %v has not %d rows", seed, patternText(pattern), rows, earliest)
		}
	}
}

// matcherWorld defines a ranker whose results are the time of a match, its partition, its length and the
// values of each variable.
func matcherWorld(t *testing.T, pattern, clauses string) (*nodetest.World, *model.Ranker) {
	t.Log(pattern, clauses)
	w := nodetest.New(t, fmt.Sprintf(`
		CREATE SCHEMA i (p I64, o DATETIME, v STRING, a BOOL, b BOOL, label STRING);
		CREATE SCHEMA o (label STRING, n I64, a STRING, b STRING, c STRING, w I64);
		CREATE RELAY ins SCHEMA i UNBRANCHED; CREATE RELAY out SCHEMA o UNBRANCHED;
		CREATE RANKER k FROM ins PARTITION BY p ORDER BY o
		COMPUTE measure(sql_aggregate('count')), measure(%[1]s, 1), measure(%[1]s, 2), measure(%[1]s, 3)
		PATTERN %s DEFINE a, b, v >= match_first(v) %s CLOSE AT o ALLOWED LATENESS 0s
		TO out SET label = input.label, n = input._1, a = coalesce(input._2, ''), b = coalesce(input._3, ''),
			c = coalesce(input._4, ''), w = input._weight ON MESSAGE ERROR WARN;`,
		"sql_aggregate('string_agg', v, '')", pattern, clauses), 1)
	t.Cleanup(w.Close)
	return w, model.Find[model.Ranker](w.Graph, "k")
}

func matchRow(e event) statefultest.Row {
	return statefultest.Row{Time: int64(e.order), Values: fmt.Sprintf("%d|%s|%d|%t|%t|%d %[1]d",
		e.partition, statefultest.Datetime(e.order), e.value, e.value&1 != 0, e.value&2 != 0, e.order)}
}

func naiveMatches(table []event, pattern *ast.Pattern, within int, overlapping bool) statefultest.Bag {
	slices.SortFunc(table, func(a, b event) int { return cmp.Or(a.partition-b.partition, a.order-b.order, a.value-b.value) })
	want := statefultest.Bag{}
	for start := 0; start < len(table); start++ {
		rows := slices.DeleteFunc(slices.Clone(table[start:]), func(e event) bool {
			return e.partition != table[start].partition || e.order > table[start].order+within
		})
		variables, found := backtrack(pattern, rows)
		if !found {
			continue
		}
		values := make([]string, testVariables)
		for row, variable := range variables {
			values[variable] += strconv.Itoa(rows[row].value)
		}
		last := max(len(variables)-1, 0)
		want.Add(fmt.Sprintf("%d %d|%d|%s", rows[last].order, rows[last].partition, len(variables), strings.Join(values, "|")), 1)
		if !overlapping {
			start += last
		}
	}
	return want
}

func TestMatchesEqualBacktracking(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64, random *rand.Rand) {
		pattern, within, skip := randomPattern(random, 2), 1+random.IntN(8), choose(random, "", "OVERLAPPING")
		w, plan := matcherWorld(t, patternText(pattern), fmt.Sprintf("WITHIN %dns %s", within, skip))
		h, got := statefultest.Vary(t, w, &plan.Node, Spec(plan), seed), finalOutput{Bag: statefultest.Bag{}}
		var table []event
		for watermark := 2; watermark < 35; watermark += 1 + random.IntN(8) {
			h.SetProgress(int64(watermark))
			var rows []statefultest.Row
			for range random.IntN(16) {
				e := event{partition: random.IntN(2), order: watermark - 1 + random.IntN(9), value: random.IntN(4)}
				rows = append(rows, matchRow(e))
				if e.order >= watermark {
					table = append(table, e)
				}
			}
			h.Feed(0, rows...)
			got.take(t, h)
			if random.IntN(4) == 0 {
				h.Restart(1 + random.IntN(2))
			}
		}
		choose(random, h.Final, func() { h.SetProgress(100) })()
		got.take(t, h)
		got.Require(t, naiveMatches(table, pattern, within, skip != ""))
		if state := h.Op.Observe(); state.Keys != 0 || state.Rows != 0 {
			t.Errorf("after all matches, the state is %+v", state)
		}
	})
}

// observedMatcher counts the work of a machine.
type observedMatcher struct {
	*matcher
	work *atomic.Int64
}

func (m observedMatcher) Finish(s *stateful.Step) {
	m.work.Add(int64(m.page.work))
	m.matcher.Finish(s)
}

func TestLongMatches(t *testing.T) {
	// The pattern is `a+ b`, and the input is a long run of a, followed by b, a and b.
	for name, test := range map[string]struct {
		run, within int
		lengths     []string
	}{
		"at the limit":       {maxMatchRows - 1, 1e9, []string{"10000", "2"}},
		"above the limit":    {maxMatchRows, 1e9, []string{"2"}},
		"longer than WITHIN": {5000, 1000, []string{"1001", "2"}},
	} {
		t.Run(name, func(t *testing.T) {
			w, plan := matcherWorld(t, "sequence(greedy(1, 1), 2)", fmt.Sprintf("WITHIN %dns", test.within))
			spec, work := Spec(plan), new(atomic.Int64)
			spec.New = func() stateful.Machine { return observedMatcher{newMatcher(plan), work} }
			h := statefultest.New(t, w, &plan.Node, spec, 0)
			var rows []statefultest.Row
			for order, value := range append(slices.Repeat([]int{1}, test.run), 2, 1, 2) {
				rows = append(rows, matchRow(event{order: order, value: value}))
			}
			h.Feed(0, rows...)
			h.SetProgress(int64(len(rows))) // a complete match does not wait for WITHIN

			var lengths []string
			for _, out := range h.Take("out") {
				lengths = append(lengths, strings.Split(out.Values, "|")[1])
			}
			if !slices.Equal(lengths, test.lengths) || work.Load() > int64(10*len(rows)) {
				t.Errorf("the matches have %v rows and took %d visits, want %v in linear time", lengths, work.Load(), test.lengths)
			}
		})
	}
}
