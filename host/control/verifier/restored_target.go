// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A target can lose writes without an error, as when it is restored from a backup. It stores nothing
// of ours but the rows, so those are compared with the stored table whenever that may have happened:
// after a restart, a failover or a failure of the sink, and when the incarnation of the table changes.

const (
	// Without writes, a target is asked after minIdleInterval. That doubles up to maxIdleInterval, so
	// that a server which suspends itself when idle can do so.
	minIdleInterval, maxIdleInterval = 10 * time.Second, time.Hour
	// firstKeyRows is how far the former first key of a target is searched.
	firstKeyRows = 10_000
)

// targetState is what is known about the target of a table.
type targetState struct {
	// version is table.targetVersion. It is empty before the first check of a term.
	version string
	// incarnation is descriptor.ChecksumPage.Incarnation as of published, which counts the emitter's rows.
	incarnation string
	published   uint64
	// failures is the last sinkStatus.Failures.
	failures uint64
	// firstKey is the least key of a target that hides truncation, or is empty.
	firstKey string
	// askAt is when to ask the target even without a write.
	askAt osclock.Deadline
	idle  osclock.Backoff
	// doubtful means that the target has yet to be compared.
	doubtful bool
}

// CheckTargets repairs the targets of a mirror that may have lost writes. It returns the first
// error, and the next call tries again.
func (v *Verifier) CheckTargets(ctx context.Context, tables []ident.Ref) (firstErr error) {
	eachTarget := func(f func(*table) error) {
		for _, ref := range tables {
			err := v.withTable(ctx, ref, true, func(t *table) error {
				if !t.canReadTarget() {
					return nil
				}
				switch err := t.checkSwapped(ctx); {
				case errors.Is(err, errNotSwapped):
					return nil
				case err != nil:
					return err
				}
				return f(t)
			})
			firstErr = cmp.Or(firstErr, err)
		}
	}
	anyDoubtful := false
	eachTarget(func(t *table) error {
		was := t.state.target.doubtful
		err := t.observeTarget(ctx, false)
		anyDoubtful = anyDoubtful || t.state.target.doubtful && !was
		return err
	})
	if anyDoubtful { // a restore also affects the tables without new writes
		eachTarget(func(t *table) error { return t.observeTarget(ctx, true) })
	}
	eachTarget(func(t *table) error { return t.checkTarget(ctx) })
	return firstErr
}

// observeTarget updates the targetState. It asks the target after new writes, at askAt, or if forced.
func (t *table) observeTarget(ctx context.Context, forced bool) error {
	s := &t.state.target
	if version := t.targetVersion(); version != s.version {
		created := t.domain.Definitions.At(registry.Key{Kind: ident.KindEmitter, Name: t.ref.Name}).Created
		isNew := s.version == "" && created > t.began // it has no earlier writes to lose
		*s = targetState{version: version, doubtful: !isNew}
	}
	status, err := t.sinkStatus(ctx)
	switch {
	case err != nil:
		return err
	case status.TransientError != "":
		s.doubtful = true
		return nil
	case status.Published != s.published, status.Failures != s.failures, forced:
		s.idle = osclock.Backoff{Min: minIdleInterval, Max: maxIdleInterval}
	case s.incarnation == "", s.askAt.Left() > 0:
		return nil
	}
	s.askAt = osclock.After(s.idle.Next())
	page, err := t.readPage(ctx, sideTarget, nil, 0)
	if err != nil {
		return err
	}
	reconnected := status.Published < s.published || status.Failures != s.failures
	s.doubtful = s.doubtful || reconnected || s.incarnation != "" && s.incarnation != page.Incarnation
	s.incarnation, s.published, s.failures = page.Incarnation, status.Published, status.Failures
	if page.HidesTruncation {
		return t.observeFirstKey(ctx)
	}
	return nil
}

// observeFirstKey doubts a target that has lost its former first key while the stored table has it.
func (t *table) observeFirstKey(ctx context.Context) error {
	s := &t.state.target
	first, err := t.firstKeys(ctx, 1)
	if err != nil {
		return err
	}
	if s.firstKey != "" && !slices.Contains(first, s.firstKey) {
		stored, err := t.lookUp(ctx, []string{s.firstKey}, func([]arrow.Array) error { return nil })
		if err == nil && len(stored) > 0 { // lesser keys may have been inserted
			first, err = t.firstKeys(ctx, firstKeyRows)
			s.doubtful = s.doubtful || !slices.Contains(first, s.firstKey)
		}
		if err != nil {
			return err
		}
	}
	s.firstKey = cmp.Or(first...)
	return nil
}

func (t *table) firstKeys(ctx context.Context, limit int) (keys []string, _ error) {
	page, err := t.onlyKey().readPage(ctx, sideTarget, nil, limit)
	if err != nil {
		return nil, err
	}
	err = eachEntry(page.Entries, func(key []byte, _ uint64) error {
		keys = append(keys, string(key))
		return nil
	})
	return keys, err
}

// isSettled reports whether the target should have all stored rows, apart from those in flight.
// Otherwise DESCRIBE already shows why it does not.
func (t *table) isSettled(ctx context.Context) (bool, error) {
	var source sourceStatus
	if err := t.control.Status(ctx, t.ingestor, &source); err != nil {
		return false, err
	}
	sink, err := t.sinkStatus(ctx)
	writes := err == nil && sink.TransientError == "" && sink.Pending.Count == 0
	return writes && t.snapshotState(source) == descriptor.SnapshotComplete, err
}

// checkTarget compares a doubtful target with the stored table, once both are settled.
func (t *table) checkTarget(ctx context.Context) error {
	if !t.state.target.doubtful {
		return nil
	}
	if settled, err := t.isSettled(ctx); !settled {
		return err
	}
	if err := t.observeTarget(ctx, true); err != nil {
		return err
	}
	found, err := t.compare(ctx, false)
	if err != nil {
		return err
	}
	defer found.close()
	if settled, err := t.isSettled(ctx); !settled {
		return err
	}
	err = t.rewriteLostRows(ctx, found)
	if err != nil {
		return err
	}
	t.state.target.doubtful = false
	return t.observeTarget(ctx, true) // the repair may have written its first key
}

// rewriteLostRows writes the rows that the target lacks, or has with other values. A surplus row may
// be a lost delete or belong to someone else, so it only marks the emitter.
func (t *table) rewriteLostRows(ctx context.Context, found *differences) error {
	const cause = "the target has lost writes or was changed by others, as after a restore"
	before := t.currentMark(ident.KindEmitter)
	if found.target == found.Surplus && before.Acknowledged { // the user has chosen to keep such rows
		return nil
	}
	if err := t.mark(ident.KindEmitter, found.target, cause); err != nil || found.target == found.Surplus {
		return err
	}
	marked := t.currentMark(ident.KindEmitter)
	failed, err := t.repairTarget(ctx, found, false)
	if err != nil || failed+found.Surplus+before.Total().Count() > 0 {
		return err
	}
	return t.clearMark(marked)
}
