// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// progressTimeout is how long an Inspection waits for a sign of progress.
	progressTimeout = 10 * time.Second
	// maxCommitWait bounds how much longer it waits for the next commit of a sink.
	maxCommitWait = 2 * time.Minute
)

var errStalled = errors.New("the target is locked or does not respond")

// An Inspection reads the targets of the tables that one refresh changes. All tables of the refresh
// wait for it, so they share its timeouts. A large table may take longer, as long as it makes
// progress. An Inspection is not safe for concurrent use.
type Inspection struct {
	*Verifier
	// deadline ends the retries for targets that fail.
	deadline osclock.Deadline
	// catalogWait and rowWait are the time spent on reads that have failed or stalled. Once one reaches
	// progressTimeout, such reads are skipped. They are separate because a lock blocks only rows.
	catalogWait, rowWait time.Duration
}

// BeginInspection starts the timeout of an Inspection.
func (v *Verifier) BeginInspection() *Inspection {
	return &Inspection{Verifier: v, deadline: osclock.After(ownershipTimeout)}
}

// stalled reports whether no more rows are read.
func (v *Inspection) stalled() bool { return max(v.catalogWait, v.rowWait) >= progressTimeout }

// inspect is withTable, but gives up if the target stalls, or fails after the deadline. An error only
// means that nothing is known.
func (v *Inspection) inspect(ctx context.Context, ref ident.Ref, f func(context.Context, *table) error) error {
	work := func(ctx context.Context) error {
		return v.withTable(ctx, ref, false, func(t *table) error { return f(ctx, t) })
	}
	// A sink with COMMIT EACH shows no progress between two commits.
	idleTimeout := progressTimeout
	if t, err := v.resolve(ref); err == nil && t.emitter != nil {
		idleTimeout += min(t.emitter.Sink.Commit.Each, maxCommitWait)
	}
	state := v.stateOf(ref)
	progress, idleDeadline := state.progress.Load(), osclock.After(idleTimeout)
	check := func(ctx context.Context) error {
		if err := v.probeTarget(ctx, ref); err != nil {
			return err
		}
		// The target is readable, so a page in flight is merely slow. But its writes may be blocked.
		latest := state.progress.Load()
		if latest != progress || state.scans.Load() > 0 {
			progress, idleDeadline = latest, osclock.After(idleTimeout)
		} else if idleDeadline.Left() <= 0 {
			v.rowWait += progressTimeout
			return errStalled
		}
		return nil
	}
	return v.supervise(ctx, work, check)
}

// supervise runs work. From the deadline on it calls check periodically, whose error cancels work.
func (v *Inspection) supervise(ctx context.Context, work, check task) error {
	if v.stalled() {
		return errStalled
	}
	watch := func(ctx context.Context) error {
		for tick := range osclock.Ticks(ctx, v.deadline.Left()) {
			tick.Interval = progressTimeout
			if err := check(ctx); err != nil {
				return err
			}
		}
		return nil
	}
	finished := errors.New("finished")
	err := runAll(ctx, watch, func(ctx context.Context) error { return cmp.Or(work(ctx), finished) })
	if errors.Is(err, finished) {
		return nil
	}
	return err
}

// probeTarget fails if the emitter of a table has an error, or its target cannot be read.
func (v *Inspection) probeTarget(ctx context.Context, ref ident.Ref) error {
	t, err := v.resolve(ref)
	if err != nil || t.emitter == nil {
		return err
	}
	bounded, cancel := osclock.WithTimeout(ctx, progressTimeout)
	defer cancel()
	if status, _ := t.sinkStatus(bounded); status.TransientError != "" {
		return errors.New(status.TransientError)
	}
	return v.probeRows(ctx, t)
}

// probeRows reads one row of a target, which is quick unless the table is locked.
func (v *Inspection) probeRows(ctx context.Context, t *table) error {
	_, err := t.onlyKey().probe(ctx, 1, &v.rowWait)
	return err
}

// probe reads up to limit rows of the target within progressTimeout. If the target fails, probe adds
// the time that it took to waited. It reads nothing once that has reached progressTimeout.
func (t *table) probe(ctx context.Context, limit int, waited *time.Duration) (descriptor.ChecksumPage, error) {
	if *waited >= progressTimeout {
		return descriptor.ChecksumPage{}, errStalled
	}
	began := osclock.Mono()
	bounded, cancel := osclock.WithTimeout(ctx, progressTimeout)
	defer cancel()
	page, err := t.readPage(bounded, sideTarget, nil, limit)
	if err != nil && ctx.Err() == nil {
		*waited += osclock.Mono().Sub(began)
	}
	return page, err
}
