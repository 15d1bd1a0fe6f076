// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

// blockJoin is a hash join that stores all append-only rows in runs.
type blockJoin struct {
	*hashJoin
	resumed *atomic.Bool // replaces stateful.ErrInputResumed
}

func (j blockJoin) Rows(s *stateful.Step, in *stateful.Input) {
	j.run.streak = [2]int{quietRows, quietRows}
	j.hashJoin.Rows(s, in)
	if errors.Is(s.Err, stateful.ErrInputResumed) {
		s.Err = nil
		j.resumed.Store(true)
	}
}

// blockTrial runs a blockJoin beside the naive model.
type blockTrial struct {
	*statefultest.Harness
	join    join
	tables  [2][]row
	got     statefultest.Bag
	resumed atomic.Bool
}

func newBlockTrial(t *testing.T, j join, temporary bool) *blockTrial {
	x := &blockTrial{Harness: j.start(t, 0), join: j, got: statefultest.Bag{}}
	newMachine := x.Spec.New
	x.Spec.New = func() stateful.Machine { return blockJoin{newMachine().(*hashJoin), &x.resumed} }
	if temporary {
		x.Unwritten = new(atomic.Int32)
	}
	x.Restart(1)
	return x
}

// feed inserts rows of one branch, whose keys are twice those given, and checks the results.
func (x *blockTrial) feed(t *testing.T, side keyed.Table, count int, key func(i int) int) {
	t.Helper()
	var rows []statefultest.Row
	for i := range count {
		r := row{2 * key(i), i % 3, 0}
		x.tables[side] = append(x.tables[side], r)
		rows = append(rows, x.join.encode(int(side), r, 1))
	}
	x.Feed(int(side), rows...)
	x.got.Fold(t, x.Take("out"))
	x.got.Require(t, x.join.result(x.tables))
}

func (x *blockTrial) entries(table keyed.Table) (n int64) {
	x.Op.View(0, func(state keyed.State) { n = state.(*keyed.Tables).Count(table) })
	return n
}

var blockJoins = []join{
	{matches: always},
	{clauses: "AND left.v > right.v", matches: func(l, r row) bool { return l.value > r.value }},
}

// Both sides are stored in blocks. At the end one finishes, and a temporary store discards the rows of the other.
func TestSearchedBlocksEqualNestedLoops(t *testing.T) {
	eachVariant(t, blockJoins, func(t *testing.T, j join, seed uint64, random *rand.Rand) {
		j.padding = 0
		temporary := seed%4 < 2
		x := newBlockTrial(t, j, temporary)
		for range 8 {
			first, spread := random.IntN(30)-5, 1+random.IntN(12)
			x.feed(t, keyed.Table(random.IntN(2)), 25, func(int) int { return first + random.IntN(spread) })
			if random.IntN(8) == 0 {
				x.Restart(1)
			}
		}
		last, before := keyed.Table(seed%2), x.Op.Observe().Rows
		x.Upstream.Set(origin.Progress{Phase: origin.Exhausted})
		x.feed(t, last, 10, func(i int) int { return 100 + i })
		if temporary && x.Op.Observe().Rows > before {
			t.Error("rows were stored opposite a finished side")
		}
		x.feed(t, last, 40, func(i int) int { return i - 1 })
		x.Restart(1)
		if temporary {
			x.Feed(int(right-last), j.encode(0, row{}, 1))
		} else {
			x.feed(t, right-last, 10, func(i int) int { return 101 })
		}
		require.Equal(t, x.resumed.Load(), temporary)
	})
}

func TestBlocksAreIndexedAsNeededAndWhenIdle(t *testing.T) {
	const rows = 4 * maxBlockRows
	x := newBlockTrial(t, join{kind: ast.InnerJoin, matches: always}, false)
	x.feed(t, left, rows, func(i int) int { return i })
	x.feed(t, right, 1, func(int) int { return 5 })
	if indexed := x.entries(left); indexed > rows/2 {
		t.Errorf("one probe has indexed %d rows", indexed)
	}
	x.Upstream.Set(origin.Progress{Phase: origin.Quiescent})
	for deadline := time.Now().Add(time.Minute); x.entries(leftRuns) > 0 && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	require.Equal(t, x.entries(left), rows)
	x.feed(t, right, 20, func(i int) int { return 50 * i })
}
