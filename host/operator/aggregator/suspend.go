// SPDX-License-Identifier: Apache-2.0

package aggregator

import (
	"errors"
	"iter"
	"slices"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Some aggregates read their whole group for one result. For a large group that runs as a coroutine,
// which suspends its scan at the end of each step. It keeps the machine's working memory, so other
// groups wait, and any other call abandons it. The group stays marked until its result is sent.

// errAbandoned is the panic that unwinds a suspended scan. Ending the scan early instead would let the
// aggregate store the result of a part of its group.
var errAbandoned = errors.New("the result was abandoned")

// largeGroup is the coroutine of a group. It is zero while there is none.
type largeGroup struct {
	resume func() (_ struct{}, suspended bool)
	stop   func()
}

// startLargeGroup prepares emitGroup for the selected group, whose entry has been read.
func (m *machine) startLargeGroup(g *group, keyRow, sent []byte) {
	g.key = slices.Clone(g.key)
	m.large.resume, m.large.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			g.suspend = nil
			if cause := recover(); cause != nil && cause != errAbandoned {
				panic(cause)
			}
		}()
		g.suspend = func() {
			if !yield(struct{}{}) {
				panic(errAbandoned)
			}
		}
		m.emitGroup(g, keyRow, sent)
	})
}

// continueLargeGroup runs the coroutine for one step, and reports whether it has ended. If not, it
// keeps the mark of the key that the step was to emit.
func (m *machine) continueLargeGroup(s *stateful.Step, b keyed.Branch, key []byte) (ended bool) {
	m.group.step = s
	if _, suspended := m.large.resume(); suspended {
		s.MarkChanged(b, key)
		return false
	}
	m.large = largeGroup{}
	return true
}

// Abandon implements stateful.Suspender.
func (m *machine) Abandon() {
	if m.large.stop != nil {
		m.large.stop()
		m.large = largeGroup{}
	}
}
