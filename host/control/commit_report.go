// SPDX-License-Identifier: Apache-2.0

package control

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// OperationStatus is what happened to an operation after its COMMIT was admitted.
type OperationStatus uint8

// The statuses. At most one operation fails; the others without effect are not applied.
const (
	OperationApplied    OperationStatus = 1
	OperationFailed     OperationStatus = 2
	OperationNotApplied OperationStatus = 3
)

func (f OperationStatus) String() string {
	switch f {
	case OperationApplied:
		return "applied"
	case OperationFailed:
		return "failed"
	default:
		return "not applied"
	}
}

// OperationResult is the result of one operation. Its diagnostics have no location, because the
// text came with an earlier request.
type OperationResult struct {
	Number      uint32          // from 1, in queued order
	Status      OperationStatus `json:"Fate"` // the key that released nodes exchange
	Text        string
	Diagnostics fault.Diagnostics // why it failed
}

// CommitReport is the result of an admitted COMMIT. Steps before a failed one stay applied.
type CommitReport struct {
	Applied    uint32            // operations 1 to Applied stay applied
	Failed     uint32            // the number of the operation that failed; zero for none
	Operations []OperationResult // of more than 1,024, only the one that failed
}

// report builds the result of a COMMIT from the finished transaction, so that a retry gets the same
// one. It returns nil for other statements, for a rejected COMMIT and after the transaction was
// forgotten.
func (ld *Leader) report(h call, o registry.Outcome) *CommitReport {
	if _, commit := h.stmt.(*ast.Commit); !commit || o.Transaction.IsZero() {
		return nil
	}
	t, known := ld.State().Transaction(o.Transaction)
	if !known || t.Commit != h.reference || !t.State.Finished() {
		return nil
	}
	return reportOf(t)
}

func reportOf(t *registry.Transaction) *CommitReport {
	r := &CommitReport{Applied: t.Progress}
	if t.State == registry.TransactionFailed {
		r.Failed = t.FailedOperation
		r.Applied = keptOperations(t.Progress, t.FailedOperation)
	}
	for n := uint32(1); n <= t.Count; n++ {
		if t.Count > maxListed && n != r.Failed {
			continue
		}
		one := OperationResult{Number: n, Status: OperationNotApplied}
		switch {
		case n <= r.Applied:
			one.Status = OperationApplied
		case n == r.Failed:
			one.Status, one.Diagnostics = OperationFailed, reasons(t.Failure)
		}
		if one.Status != OperationFailed {
			one.Text = fmt.Sprintf("operation %d of %d %s", n, t.Count, one.Status)
		}
		r.Operations = append(r.Operations, one)
	}
	return r
}

// reasons returns the diagnostics that fail stored, without the leading summary.
func reasons(failure registry.Outcome) fault.Diagnostics {
	if len(failure.Diagnostics) > 1 {
		return failure.Diagnostics[1:]
	}
	return failure.Diagnostics
}

// keptOperations returns how many operations of a failed transaction stay applied. A failed START
// does not count, although it was committed, because the domain was stopped again.
func keptOperations(progress, failed uint32) uint32 { return min(progress, failed-1) }

func keptText(operations uint32) string {
	switch operations {
	case 0:
		return "nothing was applied"
	case 1:
		return "operation 1 stays applied"
	default:
		return fmt.Sprintf("operations 1 to %d stay applied", operations)
	}
}
