// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/rowsum"
)

// deleteUnfitKeys deletes those of some keys that the type of the table's key cannot hold.
//
// Only a target without a schema has such rows, as when a copy of documents with integer ids gets
// one with an object id. Such a target reports no columns. Its sink is opened once more, with
// descriptor.TargetColumn.AsText for the key, and gets the texts that its checksums have reported.
func (r *repairer) deleteUnfitKeys(ctx context.Context, keys []string) error {
	if r.keyColumns(keys)[0].Len() == len(keys) {
		return nil
	}
	page, err := r.readPage(ctx, sideTarget, nil, 0)
	if err != nil || len(page.Columns) > 0 {
		return err
	}
	unfit := slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		return r.hasNull(key) || r.keyColumns([]string{key})[0].Len() > 0
	})

	// Change the key of a copy of the emitter to text.
	emitter, target := *r.emitter, *r.emitter.Sink.Target
	target.Columns = slices.Clone(target.Columns)
	emitter.Sink.Target = &target
	emitter.Sink.Values = slices.Clone(emitter.Sink.Values)
	var textTypes []arrow.DataType
	for _, at := range r.scan.Key {
		target.Columns[at].AsText = true
		emitter.Sink.Values[at].Type = types.Of(types.String)
		textTypes = append(textTypes, arrow.BinaryTypes.String)
	}
	sink, err := openRepairSink(ctx, r.Connectors, &emitter, false)
	if err != nil {
		return err
	}
	defer sink.close()
	err = sink.publish(r.deleteRows(rowsum.ParseKeys(unfit, textTypes)), true)
	if err != nil {
		return err
	}
	return sink.commit()
}

// deleteRows returns the columns of rows that have some keys, and are otherwise null.
func (t *table) deleteRows(keys []arrow.Array) (columns []arrow.Array) {
	for i := range t.fields {
		columns = append(columns, batch.Nulls(t.columnType(i), keys[0].Len(), memory.DefaultAllocator))
	}
	for i, at := range t.scan.Key {
		columns[at] = keys[i]
	}
	return columns
}
