// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// These are how long the steps of a migration are retried, so that a server may restart during one.
// The table waits for the first. The second deletes rows, so it must not come much later.
const ownershipTimeout, cleanupTimeout = 10 * time.Second, 10 * time.Minute

// retry calls f until it succeeds, or timeout has passed since its first failure.
func retry(ctx context.Context, timeout time.Duration, f func() error) error {
	err := f()
	deadline, backoff := osclock.After(timeout), osclock.Backoff{Min: time.Second, Max: 10 * time.Second}
	for err != nil && deadline.Left() > 0 && osclock.Wait(ctx, backoff.Next()) == nil {
		err = f()
	}
	return err
}

// An Inspection reads the targets of the tables that one refresh resets. All tables of the refresh wait for it,
// so the targets that fail share one ownershipTimeout. It is not safe for concurrent use.
type Inspection struct {
	*Verifier
	deadline osclock.Deadline
	// unresponsive reports that a probe has timed out. The tables of a mirror share one server, so
	// the remaining ones are skipped.
	unresponsive bool
}

// BeginInspection starts the timeout of an Inspection.
func (v *Verifier) BeginInspection() *Inspection {
	return &Inspection{Verifier: v, deadline: osclock.After(ownershipTimeout)}
}

// inspect is withTable, but gives up if the target fails after the deadline. f must keep its own result, since
// any error only means that nothing is known.
func (v *Inspection) inspect(ctx context.Context, ref ident.Ref, f func(context.Context, *table) error) {
	if v.unresponsive {
		return
	}
	work := func(ctx context.Context) error {
		err := v.withTable(ctx, ref, false, func(t *table) error { return f(ctx, t) })
		return cmp.Or(err, context.Canceled) // this ends watch
	}
	watch := func(ctx context.Context) error {
		for delay := v.deadline.Left(); osclock.Wait(ctx, delay) == nil; delay = ownershipTimeout {
			if err := v.probeTarget(ctx, ref); err != nil {
				return err
			}
		}
		return nil
	}
	_ = runAll(ctx, work, watch)
}

// probeTarget fails if the emitter of a table has an error, or its target cannot be read.
func (v *Inspection) probeTarget(ctx context.Context, ref ident.Ref) error {
	t, err := v.resolve(ref)
	if err != nil || t.emitter == nil {
		return err
	}
	ctx, cancel := osclock.WithTimeout(ctx, columnsTimeout)
	defer cancel()
	if status, _ := t.sinkStatus(ctx); status.TransientError != "" {
		return errors.New(status.TransientError)
	}
	_, err = t.readPage(ctx, sideTarget, nil, 0)
	v.unresponsive = errors.Is(ctx.Err(), context.DeadlineExceeded)
	return err
}

// OwnsTarget reports whether the target of a table is known to have no key that the table lacks.
func (v *Inspection) OwnsTarget(ctx context.Context, ref ident.Ref) (owns bool) {
	v.inspect(ctx, ref, func(ctx context.Context, t *table) error {
		var err error
		owns, err = t.ownsTarget(ctx)
		return err
	})
	return owns
}

func (t *table) ownsTarget(ctx context.Context) (bool, error) {
	if t.emitter == nil {
		return false, nil
	}
	var found *differences
	err := retry(ctx, ownershipTimeout, func() (err error) {
		found, err = t.compare(ctx, false)
		return err
	})
	if err != nil {
		return false, err
	}
	defer found.close()
	return found.Surplus == 0, nil
}

// destination identifies the client and the table of the target. It is empty if there is none.
func (t *table) destination() string {
	if t.emitter == nil {
		return ""
	}
	return fmt.Sprint(t.emitter.Client.Fingerprint, t.emitter.Sink.Options[bundled.TableOption])
}

// DeleteLeftovers repairs tables for which OwnsTarget has held before their reset, as a change by user.
func (v *Verifier) DeleteLeftovers(ctx context.Context, tables []ident.Ref, user ident.Name) error {
	left := map[ident.Ref]Options{}
	for _, ref := range tables {
		t, err := v.resolve(ref)
		if err != nil {
			return err
		}
		left[ref] = Options{Repair: true, User: user, destination: t.destination()}
	}
	return retry(ctx, cleanupTimeout, func() (firstErr error) {
		for ref, o := range left {
			result, err := v.Verify(ctx, ref, o)
			if err == nil && result.Counts == nil { // it awaits a further migration
				err = errors.New(result.Reason)
			}
			if err == nil {
				delete(left, ref)
			}
			firstErr = cmp.Or(firstErr, err)
		}
		return firstErr
	})
}
