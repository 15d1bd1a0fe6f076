// SPDX-License-Identifier: Apache-2.0

package state

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// VerifyKeyed reads the keyed state of a shard, which checks its checksums, and returns the first
// error. When ctx ends, it skips the rest and returns nil. Logs and writers may stay open meanwhile.
func (s *Store) VerifyKeyed(ctx context.Context, scope Scope) error {
	for id := range s.KeyedHeads(scope) {
		if ctx.Err() != nil {
			break
		}
		// State that is replaced or deleted meanwhile is not damaged.
		if err := s.verifyKeyed(ctx, id); err != nil && !fault.Has(err, fault.StateStale) {
			return err
		}
	}
	return nil
}

func (s *Store) verifyKeyed(ctx context.Context, id keyed.ID) error {
	// Taking the view merges the deltas, so those are read too.
	return s.readKeyed(id, func(v mergedView) error {
		return v.scan(nil, nil, false, func(_, _ []byte) bool { return ctx.Err() == nil })
	})
}
