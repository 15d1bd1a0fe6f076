// SPDX-License-Identifier: Apache-2.0

package outline

import (
	"slices"

	"github.com/nervix-go/nervix/host/model"
)

// feeders has, for each element of Outline.Plans, the indexes of the plans that write to its inputs, in
// the order of its inputs and their Writers. Those of plan i are indexes[starts[i]:starts[i+1]]:
//
//	a -> c <- b     starts 0 0 0 2, indexes 0 1
//
// One change can move any operator in UpstreamFirst, so the order is always computed again. With these
// integers that takes no lookup by name, and reads no plan.
type feeders struct{ starts, indexes []int32 }

func (f feeders) of(plan int32) []int32 { return f.indexes[f.starts[plan]:f.starts[plan+1]] }

// noIndex stands for a plan that is not in a list.
const noIndex = -1

// planMoves relates two results of PlansOf.
type planMoves struct {
	// removed has the plans that only the first has, and added those that only the second has.
	removed, added []*model.Node
	// former has the index in the first of each plan of the second, or noIndex if it is added.
	former []int32
	// next has the index in the second of each operator of the first, even if it has another plan there.
	// It is noIndex for a dropped operator.
	next []int32
}

func findMoves(before, after []*model.Node) planMoves {
	m := planMoves{former: make([]int32, 0, len(after)), next: make([]int32, 0, len(before))}
	for i, j := 0, 0; i < len(before) || j < len(after); i, j = len(m.next), len(m.former) {
		var order int
		switch {
		case j == len(after):
			order = -1
		case i == len(before):
			order = 1
		case before[i] == after[j]:
			m.former, m.next = append(m.former, int32(i)), append(m.next, int32(j))
			continue
		default:
			order = Compare(before[i].Ref, after[j].Ref)
		}
		switch {
		case order < 0:
			m.removed, m.next = append(m.removed, before[i]), append(m.next, noIndex)
		case order > 0:
			m.added, m.former = append(m.added, after[j]), append(m.former, noIndex)
		default:
			m.removed, m.next = append(m.removed, before[i]), append(m.next, int32(j))
			m.added, m.former = append(m.added, after[j]), append(m.former, noIndex)
		}
	}
	return m
}

// findFeeders returns the feeders of o. It renumbers those of the previous outline, except for the added
// plans and the stale ones, whose inputs have gained or lost a writer.
func (o *Outline) findFeeders(previous feeders, moves planMoves, stale map[*model.Node]bool) feeders {
	f := feeders{starts: make([]int32, 1, len(o.Plans)+1), indexes: make([]int32, 0, len(previous.indexes)+len(moves.added))}
	byRef := func(a, b *model.Node) int { return Compare(a.Ref, b.Ref) }
	for i, plan := range o.Plans {
		if former := moves.former[i]; former != noIndex && !stale[plan] {
			for _, feeder := range previous.of(former) {
				f.indexes = append(f.indexes, moves.next[feeder])
			}
		} else {
			for _, relay := range InputsOf(plan) {
				for _, writer := range o.Writers(relay) {
					at, _ := slices.BinarySearchFunc(o.Plans, writer, byRef)
					f.indexes = append(f.indexes, int32(at))
				}
			}
		}
		f.starts = append(f.starts, int32(len(f.indexes)))
	}
	return f
}

// order returns Outline.UpstreamFirst, which equals Upstream(plans), and Outline.Stages.
func (f feeders) order(plans []*model.Node) (upstreamFirst []*model.Node, stages [][]*model.Node) {
	upstreamFirst = make([]*model.Node, 0, len(plans))
	seen := make([]bool, len(plans))
	nextStage := make([]int, len(plans)) // the earliest for the readers of a plan
	var visit func(plan int32)
	visit = func(plan int32) {
		if seen[plan] {
			return
		}
		seen[plan] = true
		stage := 0
		for _, feeder := range f.of(plan) {
			visit(feeder)
			stage = max(stage, nextStage[feeder])
		}
		nextStage[plan] = stage + 1
		if stage == len(stages) {
			stages = append(stages, nil)
		}
		stages[stage] = append(stages[stage], plans[plan])
		upstreamFirst = append(upstreamFirst, plans[plan])
	}
	for plan := range int32(len(plans)) {
		visit(plan)
	}
	return upstreamFirst, stages
}
