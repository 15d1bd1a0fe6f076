// SPDX-License-Identifier: Apache-2.0

package statefultest

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

// Bag maps the values of rows to their summed weights. It has no zero weights.
type Bag map[string]int

// Add adds a weight to a row.
func (b Bag) Add(values string, weight int) {
	b[values] += weight
	if b[values] == 0 {
		delete(b, values)
	}
}

// Fold adds outputs whose last field is their weight.
func (b Bag) Fold(t testing.TB, outputs []Output) {
	t.Helper()
	for _, out := range outputs {
		split := strings.LastIndexByte(out.Values, '|')
		weight, err := strconv.Atoi(out.Values[split+1:])
		require.NoError(t, err)
		b.Add(out.Values[:split], weight)
	}
}

// Require ends the test unless b equals want.
func (b Bag) Require(t testing.TB, want Bag) {
	t.Helper()
	for _, bag := range []Bag{b, want} {
		for values := range bag {
			if b[values] != want[values] {
				t.Fatalf("row %.200s has the weight %d, want %d", values, b[values], want[values])
			}
		}
	}
}

// Interrupted returns a Spec whose steps are full after a few results. Each step gets a new machine, as
// after a restart.
func Interrupted(spec stateful.Spec) stateful.Spec {
	newMachine := spec.New
	spec.New = func() stateful.Machine {
		m := &interrupted{newMachine(), newMachine}
		if _, ok := m.Machine.(stateful.Differ); ok {
			return interruptedDiffer{m}
		}
		return m
	}
	return spec
}

type interrupted struct {
	stateful.Machine
	next func() stateful.Machine
}

func (m *interrupted) Rows(s *stateful.Step, in *stateful.Input) {
	s.CutEveryResult()
	m.Machine.Rows(s, in)
}

func (m *interrupted) Timer(s *stateful.Step, t keyed.Timer) {
	s.CutEveryResult()
	m.Machine.Timer(s, t)
}

func (m *interrupted) Finish(s *stateful.Step) {
	s.CutEveryResult()
	m.Machine.Finish(s)
	m.Machine = m.next()
}

func (m *interrupted) Oldest(state keyed.State) (low int64, ok bool) {
	if holder, ok := m.Machine.(stateful.Holder); ok {
		return holder.Oldest(state)
	}
	return 0, false
}

type interruptedDiffer struct{ *interrupted }

func (m interruptedDiffer) Start(s *stateful.Step) (done bool) {
	return m.Machine.(stateful.Differ).Start(s)
}

func (m interruptedDiffer) EmitChange(s *stateful.Step, b keyed.Branch, key []byte) {
	s.CutEveryResult()
	m.Machine.(stateful.Differ).EmitChange(s, b, key)
}

// Vary is New with the conditions that a seed selects: odd seeds are Interrupted, and every third spills.
func Vary(t testing.TB, w *nodetest.World, plan *model.Node, spec stateful.Spec, seed uint64) *Harness {
	if seed%2 == 1 {
		spec = Interrupted(spec)
	}
	h := New(t, w, plan, spec, seed)
	if seed%3 == 2 {
		h.Disk.Do(func(m *keyed.Memory) { m.Limit = 1 })
	}
	return h
}

// Datetime returns a value of Row.Values for nanoseconds since 1970.
func Datetime(ns int) string { return time.Unix(0, int64(ns)).UTC().Format(time.RFC3339Nano) }

// Optional returns a value of Row.Values, which is null for a negative number.
func Optional(n int) string {
	if n < 0 {
		return nodetest.Null
	}
	return strconv.Itoa(n)
}
