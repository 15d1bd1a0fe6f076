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
	"github.com/nervix-go/nervix/plugins/descriptor"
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

// OwnsTarget reports whether the target of a table has no key that the table lacks. It fails if the two
// cannot be compared in time.
func (v *Inspection) OwnsTarget(ctx context.Context, ref ident.Ref) (owns bool, err error) {
	err = v.inspect(ctx, ref, func(ctx context.Context, t *table) error {
		var err error
		owns, err = t.ownsTarget(ctx)
		return err
	})
	return owns, err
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
	return fmt.Sprint(t.emitter.Client.Fingerprint, t.emitter.Sink.Options[descriptor.TableOption])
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
