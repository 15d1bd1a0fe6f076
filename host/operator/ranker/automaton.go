// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"math"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A state of an automaton is one occurrence of a variable in the pattern, whose quantifiers are written out.
type state int16

// accept stands in a list of states for the end of the pattern or, during construction, of its part.
const accept state = -1

// An automaton is the position automaton of a pattern: each state consumes one row. Lists of states are in
// the order in which a backtracking matcher would try them.
type automaton struct {
	// start lists the states for the first row.
	start []state
	// variables has the variable of each state, and follow the states for the row after its own.
	variables []int
	follow    [][]state
}

// A fragment is the states of a part of the pattern. Those from index first on belong to it.
type fragment struct {
	start []state
	first int
}

// newAutomaton compiles the pattern of a model.RowMatch.
func newAutomaton(p *ast.Pattern) *automaton {
	a := new(automaton)
	a.start = a.repetition(p, 0).start
	return a
}

// substitute returns list with accept replaced by next.
func substitute(list, next []state) []state {
	at := slices.Index(list, accept)
	if at < 0 {
		return list
	}
	return union(list[:at], next, list[at+1:])
}

// union concatenates lists without repetitions, because only the first occurrence of a state can matter.
func union(lists ...[]state) (result []state) {
	var seen [ast.MaxPatternStates + 1]bool
	for _, s := range slices.Concat(lists...) {
		if !seen[s-accept] {
			seen[s-accept] = true
			result = append(result, s)
		}
	}
	return result
}

func (a *automaton) emptyFragment() fragment { return fragment{[]state{accept}, len(a.follow)} }

// concat returns a fragment followed by the one that was built just after it.
func (a *automaton) concat(f, next fragment) fragment {
	for s := f.first; s < next.first; s++ {
		a.follow[s] = substitute(a.follow[s], next.start)
	}
	return fragment{substitute(f.start, next.start), f.first}
}

// repetition builds the repetitions of p that remain after so many.
func (a *automaton) repetition(p *ast.Pattern, done int) fragment {
	if done == p.Max {
		return a.emptyFragment()
	}
	optional := func(start []state) []state {
		if p.Reluctant {
			return union([]state{accept}, start)
		}
		return union(start, []state{accept})
	}
	f := a.body(p)
	if p.Max < 0 && done+1 >= p.Min {
		// The last copy loops. An iteration without rows leaves the loop, because f.start keeps its accept.
		a.concat(f, fragment{optional(f.start), len(a.follow)})
	} else {
		all := a.concat(f, a.repetition(p, done+1))
		if done+1 < p.Min { // otherwise an iteration without rows is the last, as in a loop
			f = all
		}
	}
	if done >= p.Min {
		f.start = optional(f.start)
	}
	return f
}

// body builds p without its quantifier.
func (a *automaton) body(p *ast.Pattern) fragment {
	f := a.emptyFragment()
	switch {
	case p.Variable != "":
		variable, _ := strconv.Atoi(p.Variable) // the model wrote it
		f.start = []state{state(f.first)}
		a.variables = append(a.variables, variable)
		a.follow = append(a.follow, []state{accept})
	case p.Alternatives:
		f.start = nil
		for _, part := range p.Parts {
			f.start = union(f.start, a.repetition(part, 0).start)
		}
	default:
		for _, part := range p.Parts {
			f = a.concat(f, a.repetition(part, 0))
		}
	}
	return f
}

// An attempt looks for the preferred match that starts at one row. It follows all ways of matching at
// once. Of those that reach one state it keeps the most preferred, since they have the same future.
type attempt struct {
	*automaton
	// threads are the ways that may still give a better match than the one so far, the preferred first.
	threads, previous []thread
	// rows counts the consumed rows.
	rows int
	// length is the number of rows of the match so far, or -1. last is the history of its last row.
	length int
	last   int32
	// history records the state that consumed a row, for the first maxMatchRows rows.
	history []thread
	queued  [ast.MaxPatternStates]bool
}

// A thread is a state, and the index in attempt.history of the row before.
type thread struct {
	state  state
	parent int32
}

func (t *attempt) reset() {
	t.threads, t.history = t.threads[:0], t.history[:0]
	t.rows, t.length = 0, -1
	clear(t.queued[:len(t.follow)])
	t.enqueue(t.start, -1)
}

// enqueue adds threads, and reports whether they include the end of the pattern. Later ones could only
// find a less preferred match.
func (t *attempt) enqueue(states []state, parent int32) (accepted bool) {
	for _, s := range states {
		if s == accept {
			t.length, t.last = t.rows, parent
			return true
		}
		if !t.queued[s] {
			t.queued[s] = true
			t.threads = append(t.threads, thread{s, parent})
		}
	}
	return false
}

// consume advances by a row. matches tells whether that satisfies the condition of a variable.
func (t *attempt) consume(matches func(variable int) bool) {
	t.previous, t.threads = t.threads, t.previous[:0]
	t.rows++
	clear(t.queued[:len(t.follow)])
	for _, current := range t.previous {
		if !matches(t.variables[current.state]) {
			continue
		}
		if t.rows <= maxMatchRows {
			t.history = append(t.history, current)
		}
		if t.enqueue(t.follow[current.state], int32(len(t.history)-1)) {
			return
		}
	}
}

// matchedVariables overwrites dst with the variable of each row of the match.
func (t *attempt) matchedVariables(dst []int) []int {
	dst = dst[:0]
	for at := t.last; at >= 0; at = t.history[at].parent {
		dst = append(dst, t.variables[t.history[at].state])
	}
	slices.Reverse(dst)
	return dst
}

// earliestEnds returns, for each of so many rows, the index after the shortest match that starts there,
// or math.MaxInt32.
func (a *automaton) earliestEnds(rows int, matches func(row, variable int) bool) []int32 {
	// byState has the earliest end of a match in which that state consumes the row.
	byState := slices.Repeat([]int32{math.MaxInt32}, len(a.follow))
	earliest := func(states []state, row int) int32 {
		end := int32(math.MaxInt32)
		for _, s := range states {
			if s == accept {
				return int32(row)
			}
			end = min(end, byState[s])
		}
		return end
	}
	ends, next := make([]int32, rows), slices.Clone(byState)
	for row := rows - 1; row >= 0; row-- {
		for s, variable := range a.variables {
			next[s] = math.MaxInt32
			if matches(row, variable) {
				next[s] = earliest(a.follow[s], row+1)
			}
		}
		byState, next = next, byState
		ends[row] = earliest(a.start, row)
	}
	return ends
}
