// SPDX-License-Identifier: Apache-2.0

package script

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/wire"
)

// Transaction is the outcome of Atomic.
type Transaction struct {
	// Results has one element for each statement up to the first that could not be queued.
	Results []Result
	// End is the result of the command that decided the outcome: a failed BEGIN or statement, or COMMIT.
	End Result
	// Partial is set if COMMIT stopped at one statement. The steps before it stay applied.
	Partial bool
}

// Atomic runs the statements in one transaction, and gives each the outcome that the transaction had
// for it. There must be at least one statement, and CheckAtomic must have accepted them.
func (s *Script) Atomic() Transaction {
	if begin := certain(s.imply(&ast.Begin{}, "BEGIN", 1)); !begin.Completed() {
		return Transaction{Results: []Result{begin}, End: begin}
	}
	var results []Result
	for i := range s.Statements {
		r := certain(s.send(i+1, true))
		if results = append(results, r); !r.Completed() {
			s.imply(&ast.Revert{}, "REVERT", i+1)
			s.undo(results, r, reverted(fmt.Sprintf("statement %d was rejected", i+1)))
			return Transaction{Results: results, End: r}
		}
	}
	last := len(results)
	commit := s.imply(&ast.Commit{}, "COMMIT", last)
	if commit.Completed() || s.divide(results, commit) {
		return Transaction{Results: results, End: commit, Partial: !commit.Completed()}
	}
	r, why := commit, commit.Diagnostics[:min(1, len(commit.Diagnostics))]
	if commit.Open && commit.Disposition != wire.DispositionUnknown {
		s.imply(&ast.Revert{}, "REVERT", last)
		why = reverted("it cannot be committed")
		if commit.Code() == fault.TransactionIncomplete { // its message says that the transaction stays open
			r.Diagnostics = append(s.at(last, why), commit.Diagnostics[1:]...)
		}
	}
	results[last-1] = r
	s.undo(results, r, why)
	return Transaction{Results: results, End: commit}
}

// imply sends a statement that is not in the text, and attributes its result to one that is.
func (s *Script) imply(stmt ast.Statement, text string, statement int) Result {
	_, commits := stmt.(*ast.Commit)
	r := s.Send(Command{Stmt: stmt, Text: text, Domain: s.Domain, Implied: true, Tentative: !commits})
	r.Statement, r.Diagnostics = statement, s.at(statement, r.Diagnostics)
	return r
}

// at locates diagnostics at a whole statement.
func (s *Script) at(statement int, list fault.Diagnostics) fault.Diagnostics {
	return Locate(s.Statements[statement-1].Span, Unlocated(list))
}

// certain turns an unknown outcome before COMMIT into a failure, since the command can have no effect.
func certain(r Result) Result {
	if r.Disposition == wire.DispositionUnknown {
		r.Disposition = wire.DispositionFailed
	}
	return r
}

func notApplied(stage fault.Stage, message string) fault.Diagnostics {
	code := fault.CLINotApplied
	return fault.Diagnostics{{Stage: stage, Code: code, Message: message, Hint: fault.Lookup(code).Hint}}
}

func reverted(because string) fault.Diagnostics {
	return notApplied(fault.StageAdmit, "nothing was applied, the transaction was reverted: "+because)
}

// operations returns the indexes of the results that the transaction has queued. Reads are not queued.
func (s *Script) operations(results []Result) (queued []int) {
	for i := range results {
		if !ast.TraitsOf(s.Statements[i].Stmt).Reads() {
			queued = append(queued, i)
		}
	}
	return queued
}

// undo sets the disposition of the other queued statements to that of cause.
func (s *Script) undo(results []Result, cause Result, why fault.Diagnostics) {
	for _, i := range s.operations(results) {
		if i+1 != cause.Statement {
			results[i] = Result{
				Statement: i + 1, Reference: results[i].Reference, Disposition: cause.Disposition,
				Diagnostics: s.at(i+1, why), Consequence: true,
			}
		}
	}
}

// divide sets the outcome of each queued statement if COMMIT stopped at one of them. It returns false,
// and changes nothing, unless the report of the COMMIT identifies that statement.
func (s *Script) divide(results []Result, commit Result) bool {
	queued, c := s.operations(results), commit.Commit
	if c == nil || len(commit.Diagnostics) == 0 || c.Failed < 1 || int(c.Failed) > len(queued) {
		return false
	}
	if len(c.Operations) != len(queued) && (len(c.Operations) != 1 || c.Operations[0].Fate != wire.FateFailed) {
		return false
	}
	failed := queued[c.Failed-1] + 1
	why := notApplied(fault.StageApply, fmt.Sprintf("it was not applied, because statement %d failed", failed))
	if c.Applied > 0 { // sending the whole text again would fail on what exists already
		why[0].Hint = fmt.Sprintf("fix statement %d, then send the statements that were not applied", failed)
	}
	for k, i := range queued {
		o := operationOf(c, k+1, len(queued))
		if o.Fate == wire.FateApplied {
			results[i].Text = o.Text
			continue
		}
		r := Result{Statement: i + 1, Reference: results[i].Reference, Disposition: wire.DispositionFailed}
		switch {
		case i+1 != failed:
			r.Diagnostics, r.Consequence = s.at(i+1, why), true
		case len(o.Diagnostics) > 0:
			r.Diagnostics = s.at(i+1, o.Diagnostics)
		default:
			r.Diagnostics = s.at(i+1, commit.Diagnostics)
		}
		results[i] = r
	}
	return true
}

// operationOf returns the outcome of an operation. The report of a large transaction lists only the one
// that failed.
func operationOf(c *wire.CommitReport, number, count int) wire.OperationResult {
	switch {
	case len(c.Operations) == count:
		return c.Operations[number-1]
	case number == int(c.Failed):
		return c.Operations[0]
	case number <= int(c.Applied):
		return wire.OperationResult{Fate: wire.FateApplied, Text: fmt.Sprintf("operation %d of %d applied", number, count)}
	}
	return wire.OperationResult{Fate: wire.FateNotApplied}
}
