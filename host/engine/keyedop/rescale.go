// SPDX-License-Identifier: Apache-2.0

package keyedop

import (
	"bytes"
	"context"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Rescale divides the stored state of an operator among the subtasks that it has in d, unless that is
// done already. It must succeed before a subtask opens its state or leaves the node.
//
// The parallelism changes only while one shard holds all subtasks, so there is nothing to do otherwise.
// This node must own that shard.
func (b *Backend) Rescale(ctx context.Context, d *registry.Domain, ref ident.Ref) error {
	return b.rescaleWith(ctx, d, ref, stateful.Rescale)
}

func (b *Backend) rescaleWith(
	ctx context.Context, d *registry.Domain, ref ident.Ref, divide func(context.Context, []keyed.Log, int) error,
) error {
	key := registry.Key{Kind: ref.Kind, Name: ref.Name}
	if len(d.ShardsOf(key)) > 1 {
		return nil
	}
	id, parallelism := b.id(d, ref, 0), d.Parallelism(key)
	b.rescaling.Lock()
	defer b.rescaling.Unlock()
	stored := max(b.Store.KeyedSubtasks(id), 1)
	if parallelism == 1 && stored == 1 {
		return nil
	}
	// Opening the logs would take them from the subtasks that run already.
	if done, err := b.Store.GetKeyed(id, stateful.ParallelismKey()); err != nil || bytes.Equal(done, []byte{byte(parallelism)}) {
		return err
	}
	var logs []keyed.Log
	for i := range max(parallelism, stored) {
		id.Subtask = uint8(i)
		opened, err := b.open(ctx, d, d.ShardOf(key), id, 1)
		if err != nil {
			return err
		}
		defer opened[0].Close()
		logs = append(logs, opened[0])
	}
	return divide(ctx, logs, parallelism)
}

// open returns the logs of a subtask in a shard that this node owns.
func (b *Backend) open(
	ctx context.Context, d *registry.Domain, shard ident.Shard, id keyed.ID, partitions int,
) ([]keyed.Log, error) {
	if b.Standby != nil {
		return b.Standby.Primary(d, shard).OpenKeyed(ctx, id, partitions)
	}
	return b.Store.OpenKeyed(ctx, id, partitions) // even a temporary store, so that state can spill
}
