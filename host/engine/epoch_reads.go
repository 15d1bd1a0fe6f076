// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// PinEpochs returns the published epochs of result tables, and keeps them readable until release is called
// or epoch.MaxPin has passed. It waits while one of them is loading. It works on any node, and also for a
// stopped domain.
func (e *Engine) PinEpochs(
	ctx context.Context, d *registry.Domain, tables ...ident.Name,
) (_ epoch.Snapshot, release func(), _ error) {
	return nil, func() {}, nil
}

// epochStatus describes the epochs of a result table of the execution's domain. It does not wait. ok is
// false if the shard has no part in the table's group. x may be nil.
func (x *execution) epochStatus(table ident.Name) (_ epoch.Status, ok bool) {
	return epoch.Status{}, false
}
