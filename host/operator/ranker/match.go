// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"fmt"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// maxMatchRows is the length above which a match is reported instead of emitted.
	maxMatchRows = 10_000
	// longAttemptRows is the length of a failed attempt from which ruling out further ones pays off.
	longAttemptRows = 16
	// opMatch is error.operation for the failures of a pattern.
	opMatch = "match"
)

// matcher implements PATTERN. It tries each row of a partition in turn as the start of a match, and emits
// that once no later row can give a preferred one. Its only state is the rows from the first undecided
// start on, so an attempt that runs out of rows is repeated when there are more.
type matcher struct {
	finalStore
	match      *model.RowMatch
	attempt    attempt
	conditions conditionSet
	// items and accumulators have an element for each measure.
	items        []operand
	accumulators []*sqlagg.Accumulator
	variables    []int // scratch space
}

func newMatcher(plan *model.Ranker) *matcher {
	m := &matcher{match: plan.Match, attempt: attempt{automaton: newAutomaton(plan.Match.Pattern)}}
	m.machine = newMachine(plan)
	m.conditions = newConditionSet(plan, &m.page, &m.operands)
	for _, measure := range plan.Match.Measures {
		m.items = append(m.items, m.operands.addItem(measure.Aggregate))
		m.accumulators = append(m.accumulators, measure.Aggregate.NewAccumulator(nil))
	}
	return m
}

// Timer implements stateful.Machine. It decides the rows of one page, and sets the timer again if there
// are more.
func (m *matcher) Timer(s *stateful.Step, t keyed.Timer) {
	p, g := &m.current, &m.page
	if !p.load(s, t.Branch, t.Subkey) {
		return
	}
	// The page grows until half of it is decided, so that no row is loaded often.
	g.reset(p, nil, m.watermarkFor(s, t))
	yielded := false
	for !yielded && !g.atEnd && g.next <= len(g.rows)/2 {
		if g.size() > pageBytes && g.size() > stateful.MaxRowBytes()/2 {
			m.reportMatch(s, "a possible match has more rows than fit in memory")
			g.next = len(g.rows)
			break
		}
		g.extendForward(s, max(pageRows, len(g.rows)))
		yielded = m.decideRows(s)
	}
	if g.next > 0 {
		last := &g.rows[g.next-1]
		m.subkey = successor(m.subkey, last.subkey)
		m.deleteBefore(s, m.subkey)
	}
	for i := 0; s.Final && i < g.next; i++ {
		s.CloseEarly(g.rows[i].time+1, g.rows[i].time)
	}

	nextRow := timeAfter(g.pendingTime, 0)
	switch {
	case yielded || !g.atEnd:
		s.State.SetTimer(t)
	case g.next < len(g.rows):
		m.schedule(s, min(nextRow, m.deadline()), g.rows[g.next].time)
	case nextRow != never:
		m.schedule(s, nextRow, never)
	default:
		m.deletePartition(s)
		return
	}
	m.savePartition(s)
}

// deadline returns the first time that is too late for a match that starts at the next row.
func (m *matcher) deadline() int64 {
	return timeAfter(m.page.rows[m.page.next].time, uint64(m.match.Within))
}

// decideRows advances page.next until a match needs rows beyond the page, or the step should yield.
func (m *matcher) decideRows(s *stateful.Step) (yielded bool) {
	g, t := &m.page, &m.attempt
	var earliestEnds []int32
	for end := g.next; g.next < len(g.rows); {
		// The match must end before index end. It is complete if no further row can come in time.
		deadline := m.deadline()
		for end < len(g.rows) && g.rows[end].time < deadline {
			end++
		}
		complete := end < len(g.rows) || g.atEnd && deadline <= g.watermark
		if complete && earliestEnds != nil && int(earliestEnds[g.next]) > end {
			g.next++
			continue
		}

		t.reset()
		m.conditions.reset(span{g.next, end})
		for row := g.next; row < end && len(t.threads) > 0; row++ {
			g.work += len(t.threads)
			t.consume(func(variable int) bool { return m.conditions.holds(s, row, variable) })
		}
		if len(t.threads) > 0 && !complete {
			return false
		}
		if failed := m.conditions.failure; failed != nil {
			m.report(s, g.branch, g.rows[g.next].time, g.rows[g.next].fields, *failed)
		}

		switch {
		case t.length > maxMatchRows:
			m.reportMatch(s, fmt.Sprintf("a match has %d rows, and the limit is %d", t.length, maxMatchRows))
		case t.length >= 0:
			m.emitMatch(s)
		case t.rows >= longAttemptRows && earliestEnds == nil:
			// The rows of a long failure often fail in the same way, which would take quadratic time.
			earliestEnds = t.earliestEnds(len(g.rows), m.conditions.mayHold)
		}
		if m.match.Overlapping {
			g.next++
		} else {
			g.next += max(t.length, 1)
		}
		if g.shouldYield(s) {
			return true
		}
	}
	return false
}

// reportMatch reports that the match at the next row is too long.
func (m *matcher) reportMatch(s *stateful.Step, reason string) {
	first := &m.page.rows[m.page.next]
	reason += "; shorten WITHIN, or bound the quantifiers"
	m.report(s, m.page.branch, first.time, first.fields, failure(0, opMatch, expr.Overflow, reason))
}

// emitMatch emits the match of m.attempt. An empty match has the fields and time of the row at its start.
func (m *matcher) emitMatch(s *stateful.Step) {
	rows := m.page.rows[m.page.next:]
	m.variables = m.attempt.matchedVariables(m.variables)
	m.result.reset(len(m.items))
	for i, measure := range m.match.Measures {
		accumulator := m.accumulators[i]
		for row, variable := range m.variables {
			if measure.Variable == variable || measure.Variable == model.AllVariables {
				accumulator.Add(rows[row].operand(m.items[i]))
			}
		}
		m.result.add(accumulator.AppendResult(m.result.row))
		accumulator.Reset()
	}
	last := &rows[max(len(m.variables)-1, 0)]
	m.emitResult(s, m.page.branch, last.time, last.fields)
}
