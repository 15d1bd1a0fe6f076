// SPDX-License-Identifier: Apache-2.0

package scalar

import "github.com/nervix-go/nervix/host/kernel/heap"

// foldingCost counts the reserved bytes and the polls of evaluations. Unlike time, it is the same on
// every node. An ordinary constant neither reserves nor polls, and is therefore always folded.
type foldingCost struct{ bytes, polls int }

// The budgets of folding. A constant that is not folded is evaluated again with each call around it,
// so the statement needs a budget too.
var (
	constantBudget  = foldingCost{bytes: 8 << 20, polls: 16}
	statementBudget = foldingCost{bytes: 32 << 20, polls: 32}
)

// add adds more to c if the sum is within budget, and reports whether it is.
func (c *foldingCost) add(more, budget foldingCost) bool {
	if more.bytes > budget.bytes-c.bytes || more.polls > budget.polls-c.polls {
		return false
	}
	c.bytes += more.bytes
	c.polls += more.polls
	return true
}

// A foldingMeter is the expr.Meter of one constant. It interrupts an evaluation that exceeds a budget,
// which leaves the constant to run time.
type foldingMeter struct {
	constant  foldingCost
	statement *foldingCost
}

func (m *foldingMeter) spend(cost foldingCost) bool {
	return m.constant.add(cost, constantBudget) && m.statement.add(cost, statementBudget)
}

func (m *foldingMeter) Reserve(bytes int, _ bool) bool { return m.spend(foldingCost{bytes: bytes}) }
func (m *foldingMeter) Continue() bool                 { return m.spend(foldingCost{polls: 1}) }
func (m *foldingMeter) HeapLimit() int64               { return heap.Limit() }
func (m *foldingMeter) Release()                       {}
func (m *foldingMeter) AdmitLargeRows() bool           { return true }
