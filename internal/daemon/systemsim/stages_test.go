// SPDX-License-Identifier: Apache-2.0

package systemsim

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/internal/soak"
)

// A stage changes the amounts of a query before they are summed, with an operator that can lag.
type stage struct {
	name string
	// sql selects k and amount from the operand of FROM in its argument.
	sql string
	// amount returns the result for a row, given the amounts of its k that are smaller. keep is false to omit it.
	amount func(own int, smaller []int) (_ int, keep bool)
}

var stages = []*stage{
	{
		name:   "window",
		sql:    "SELECT k, amount + rank() OVER (PARTITION BY k ORDER BY amount) AS amount FROM %s",
		amount: func(own int, smaller []int) (int, bool) { return own + len(smaller) + 1, true },
	},
	{
		name: "top",
		sql: `SELECT k, amount + r AS amount
			FROM (SELECT k, amount, rank() OVER (PARTITION BY k ORDER BY amount) AS r FROM %s) t WHERE r <= 3`,
		amount: func(own int, smaller []int) (int, bool) { return own + len(smaller) + 1, len(smaller) < 3 },
	},
	{
		name: "asof",
		sql: `SELECT x.k, x.amount + coalesce(y.amount, 0) AS amount FROM (SELECT k, amount FROM %[1]s) x
			ASOF LEFT JOIN (SELECT k, amount FROM %[1]s) y ON x.k = y.k AND x.amount > y.amount`,
		amount: func(own int, smaller []int) (int, bool) {
			if len(smaller) > 0 {
				own += slices.Max(smaller)
			}
			return own, true
		},
	},
	{
		name:   "list",
		sql:    "SELECT k, unnest(amounts) AS amount FROM (SELECT k, list(amount ORDER BY amount) AS amounts FROM %s GROUP BY k) l",
		amount: func(own int, _ []int) (int, bool) { return own, true },
	},
	{
		name:   "function",
		sql:    "SELECT k, amount + levenshtein(amount::VARCHAR, 'x') AS amount FROM %s",
		amount: func(own int, _ []int) (int, bool) { return own + len(strconv.Itoa(own)), true },
	},
}

// wrap returns an operand of FROM that applies the stage, which may be nil, to another.
func (st *stage) wrap(from string) string {
	if st == nil {
		return from
	}
	return "(" + fmt.Sprintf(st.sql, from) + ") s"
}

// apply returns the results of the stage, which may be nil.
func (st *stage) apply(rows []row) (results []row) {
	if st == nil {
		return rows
	}
	for _, r := range rows {
		var smaller []int
		for _, other := range rows {
			if other.K == r.K && other.Amount < r.Amount {
				smaller = append(smaller, other.Amount)
			}
		}
		if amount, keep := st.amount(r.Amount, smaller); keep {
			results = append(results, row{K: r.K, Amount: amount})
		}
	}
	return results
}

// TestLaggingStages runs statements and crashes beside a view of each stage, which lags after most commits.
func TestLaggingStages(t *testing.T) {
	soak.Only(t, "takes seconds, and TestRandom also draws the stages")
	for _, st := range stages {
		t.Run(st.name, func(t *testing.T) {
			eachSeed(t, 1, 50, func(t *testing.T, seed uint64) {
				simulate(t, 1+2*int(seed%2), 2*seed+1, func(s *simulation) {
					s.execute(s.createView("staged", query{inputs: []*relation{s.orders}, stage: st, factor: 1}))
					s.changeLaggingView(s.view("staged"))
				})
			})
		})
	}
}

// TestViewsFollowTargets joins and concatenates lagging rankings with other inputs, under dense traffic.
func TestViewsFollowTargets(t *testing.T) {
	eachSeed(t, 2, 100, func(t *testing.T, seed uint64) {
		simulate(t, 1+2*int(seed%2), 2*seed+1, func(s *simulation) {
			create := func(name string, st *stage, inputs ...*relation) *relation {
				join := len(inputs) > 1 && s.rng.IntN(2) == 0
				s.execute(s.createView(name, query{inputs: inputs, join: join, stage: st, factor: 1}))
				return s.view(name)
			}
			first, second := create("one", stages[0], s.orders), create("two", pick(s.rng, stages), s.orders)
			mixed := create("mixed", nil, first, pick(s.rng, []*relation{s.orders, s.orders, s.events}))
			s.execute(s.createEmitter(&sink{name: "saver", input: mixed, exactlyOnce: true}))
			if s.rng.IntN(2) == 0 {
				s.execute(s.rescale(mixed, 3))
			}
			s.traffic(40, 2*time.Millisecond)
			time.Sleep(upTo(s.rng, 80*time.Millisecond))
			create("joint", nil, second, mixed)
			s.traffic(30, 2*time.Millisecond)
			s.converge()
		})
	})
}

// TestSubscribersOfStackedLags subscribes to views whose inputs begin to lag at different times, while other
// views come and go.
func TestSubscribersOfStackedLags(t *testing.T) {
	eachSeed(t, 2, 100, func(t *testing.T, seed uint64) {
		simulate(t, 1+2*int(seed%2), 2*seed+1, func(s *simulation) {
			create := func(name string, st *stage, inputs ...*relation) *relation {
				s.execute(s.createView(name, query{inputs: inputs, join: len(inputs) > 1, stage: st, factor: 1}))
				return s.view(name)
			}
			ranked := create("ranked", stages[0], s.orders)
			pairs := create("pairs", nil, s.orders, s.orders)
			for _, v := range []*relation{create("mixed", nil, ranked, pairs), create("joint", nil, ranked, s.orders)} {
				s.Work.Go(func() {
					for osclock.Wait(s.t.Context(), 10*time.Millisecond) == nil {
						s.subscribe(s.t.Context(), s.Nodes[0], v)
					}
				})
			}
			for i := range 3 {
				s.traffic(10, 2*time.Millisecond)
				time.Sleep(upTo(s.rng, 20*time.Millisecond))
				s.execute(s.dropView(create(fmt.Sprint("other", i), nil, s.orders)))
			}
			s.converge()
		})
	})
}
