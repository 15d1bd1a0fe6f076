// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// A server that is restored from a copy of its disk keeps its system identifier, timeline and slot,
// and writes other transactions at LSNs that were read before. Its slot is then behind the stored
// position, but so is that of a server that has only crashed. The log distinguishes the two.
//
// Each position includes the last transaction with a published change. A session streams from that
// transaction, or from the slot if that is later, and checks two things:
//
//  1. The transaction is still there, with the same commit time. Otherwise changes were undone.
//  2. No other follows it before the stored position. Otherwise new changes would be skipped.
//
// The slot does not advance until both hold. If either fails, the session ends with errDiverged, and
// the next one restarts at the slot.

var errDiverged = errors.New("the server's log differs from what was read, as after a restore from a disk snapshot")

// history checks that the server's log continues what earlier sessions have read. It does no I/O.
// The zero value has nothing to check.
type history struct {
	// last is the latest transaction from which any session has read a change. Until there is one,
	// it has no time, and marks where reading began.
	last capture.Commit
	// resumedAt is the LSN of the stored position.
	resumedAt uint64
	// expectsLast means that the server has yet to send last again.
	expectsLast bool
	// unverified is set until the check has passed. Other goroutines may load it.
	unverified atomic.Bool
}

// lastCommit returns history.last for a session that resumes at a position. r has no partitions.
func lastCommit(r sdk.SourceRequest, opened sdk.SourceOpened, at position) capture.Commit {
	last := capture.ParseCommit(r.Position)
	if opened.Restarted || last.LSN == 0 {
		last = capture.Commit{LSN: at.LSN}
	}
	// Operators may have applied changes that were never acknowledged.
	for _, p := range r.Verify {
		furthest := capture.ParseCommit(p.Position)
		if !opened.Restarted && !slices.Contains(opened.Changed, p.Number) && furthest.LSN >= max(last.LSN, at.LSN) {
			last = furthest
		}
	}
	return last
}

// begin starts the check of h.last, and returns the LSN from which to stream. confirmed is the LSN
// of the slot, up to which the server has the same log.
func (h *history) begin(resumedAt, confirmed uint64) (from uint64) {
	from = max(confirmed, min(h.last.LSN, resumedAt))
	h.resumedAt = resumedAt
	h.expectsLast = h.last.Time != 0 && h.last.LSN >= from
	h.unverified.Store(h.expectsLast || from < resumedAt)
	return from
}

// observe records a transaction with a change. It returns errDiverged or nil.
func (h *history) observe(t capture.Transaction) error {
	commit := capture.Commit{LSN: t.LSN, Time: t.Time}
	switch {
	case h.expectsLast && commit.LSN < h.last.LSN: // it is redelivered
	case h.expectsLast && commit == h.last:
		h.expectsLast = false
	case h.expectsLast, commit.LSN < h.resumedAt:
		return errDiverged
	default:
		h.last = commit
		h.unverified.Store(false)
	}
	return nil
}

// reach records that the server has sent all transactions before an LSN. logEnd is where its log
// ended when the session began. It returns errDiverged or nil.
func (h *history) reach(lsn, logEnd uint64) error {
	switch {
	case h.expectsLast && (lsn > h.last.LSN || lsn >= logEnd):
		return errDiverged
	case !h.expectsLast && lsn >= h.resumedAt:
		h.unverified.Store(false)
	}
	return nil
}
