// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

// Propose stores an entry and gives the result of applying it. ctx bounds the wait only; without a deadline it waits for as long as the log
// is open. Errors: `control.unavailable` when nothing was stored, `control.closed` when the log was closed before anything was stored,
// `control.uncertain` otherwise: the same entry may be proposed again.
func (l *Log) Propose(ctx context.Context, entry []byte) (registry.Result, error) {
	if err := l.awaitRoom(ctx, entry); err != nil {
		return registry.Result{}, err
	}
	l.proposed.Store(true)
	session := l.host.GetNoOPSession(shardID)
	sent, timeout := false, l.requestTimeout
	for {
		if l.ctx.Err() != nil {
			return registry.Result{}, lost(sent, closedError())
		}
		r, wait := l.reigns.Load(), timeout
		if r.leader == l.self {
			wait = maxRequestTimeout // nothing is lost on the way, and a repetition would only wait for the same disk once more
		}
		try, cancel := r.attemptWith(ctx, wait, time.Duration(len(entry)>>20)*timeoutPerMiB)
		res, err := l.host.SyncPropose(try, session, entry)
		cancel()
		if err == nil {
			return stored.DecodeResult(res.Data)
		}
		again, stored := judge(err)
		sent, timeout = sent || stored, grown(timeout, err)
		if !again {
			return registry.Result{}, lost(sent, err)
		}
		if r.rest(ctx) != nil {
			return registry.Result{}, lost(sent, err)
		}
	}
}

// ProposeIn is Propose for what a leader has judged: it is tried once, only while this node leads in that term, and is never passed on to
// another leader. An entry that this node had appended may still be committed by the next one, before all of that one's own.
func (l *Log) ProposeIn(ctx context.Context, term uint64, entry []byte) (registry.Result, error) {
	if err := l.awaitRoom(ctx, entry); err != nil {
		return registry.Result{}, err
	}
	r := l.reigns.Load()
	if r.leader != l.self || r.term != term {
		return registry.Result{}, lost(false, fmt.Errorf("this node is not the leader in term %d", term))
	}
	try, cancel := r.attempt(ctx, maxRequestTimeout)
	defer cancel()
	res, err := l.host.SyncPropose(try, l.termSession, entry)
	if err != nil {
		_, sent := judge(err)
		return registry.Result{}, lost(sent, err)
	}
	return stored.DecodeResult(res.Data)
}

// grown is the timeout after an attempt that ended with err.
func grown(timeout time.Duration, err error) time.Duration {
	if errors.Is(err, dragonboat.ErrTimeout) || errors.Is(err, context.DeadlineExceeded) {
		return min(2*timeout, maxRequestTimeout)
	}
	return timeout
}

// judge says whether an attempt may be repeated and whether its entry may have been stored.
func judge(err error) (again, stored bool) {
	switch {
	case errors.Is(err, dragonboat.ErrShardNotReady), errors.Is(err, dragonboat.ErrSystemBusy), errors.Is(err, dragonboat.ErrTimeoutTooSmall):
		return true, false
	case errors.Is(err, dragonboat.ErrTimeout), errors.Is(err, dragonboat.ErrCanceled), errors.Is(err, context.DeadlineExceeded),
		errors.Is(err, context.Canceled), errors.Is(err, dragonboat.ErrAborted):
		return true, true
	case errors.Is(err, dragonboat.ErrPayloadTooBig), errors.Is(err, dragonboat.ErrInvalidDeadline), errors.Is(err, dragonboat.ErrDeadlineNotSet):
		return false, false
	default: // closed, or unknown: it may have been stored before
		return false, true
	}
}

// lost is the answer when no result arrived.
func lost(stored bool, err error) error {
	if !stored {
		if fault.Has(err, fault.ControlClosed) {
			return err
		}
		return fault.New(fault.ControlUnavailable, "dragon.Propose", ident.Ref{}, "the command was not stored", err)
	}
	return fault.New(fault.ControlUncertain, "dragon.Propose", ident.Ref{}, "the command may or may not have taken effect", err)
}

func closedError() error {
	return fault.New(fault.ControlClosed, "dragon.Propose", ident.Ref{}, "", nil)
}
