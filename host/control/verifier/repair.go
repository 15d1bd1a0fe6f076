// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/plugins/rowsum"
)

const (
	// repairKeys is the number of keys that are looked up and committed together.
	repairKeys = 16_384
	// maxRewrites bounds how often a key is written that keeps changing.
	maxRewrites = 8
)

// A repairer writes the stored rows of some keys to the target.
//
// The emitter keeps running, so a write can replace a newer row with an older one. The repairer
// therefore looks each key up again after its commit, and repeats those that have changed. Any
// later change reaches the target after the repair.
type repairer struct {
	*table
	sink *repairSink
	// unsettled counts the keys that have changed after each of their writes.
	unsettled uint64
}

// repairTarget writes the keys in which the target differs, and returns for how many that has failed.
// Only with deletes does it delete surplus rows, or create a missing table.
func (t *table) repairTarget(ctx context.Context, found *differences, deletes bool) (failed uint64, _ error) {
	sink, err := openRepairSink(ctx, t.Connectors, t.emitter, deletes)
	if err != nil {
		return 0, err
	}
	defer sink.close()
	r := &repairer{table: t, sink: sink}
	var keys []string
	current := actionDelete
	err = found.eachKey(func(action byte, key []byte) (err error) {
		if action != current || len(keys) == repairKeys {
			err = r.repair(ctx, keys)
			keys, current = nil, action
		}
		if action == actionUpsert || action == actionDelete && deletes {
			keys = append(keys, string(key))
		}
		return err
	})
	if err == nil {
		err = r.repair(ctx, keys)
	}
	return r.unsettled + sink.rejected, err
}

func (r *repairer) repair(ctx context.Context, keys []string) error {
	if err := r.deleteUnfitKeys(ctx, keys); err != nil {
		return err
	}
	for round := 0; round < maxRewrites && len(keys) > 0; round++ {
		written, err := r.write(ctx, keys)
		if err != nil {
			return err
		}
		current, err := r.lookUp(ctx, keys, func([]arrow.Array) error { return nil })
		if err != nil {
			return err
		}
		keys = slices.DeleteFunc(keys, func(key string) bool { return written[key] == current[key] })
	}
	r.unsettled += uint64(len(keys))
	return nil
}

// write upserts the keys that have a stored row, deletes the others, and commits. It returns the
// result of lookUp.
func (r *repairer) write(ctx context.Context, keys []string) (map[string]digest, error) {
	if err := r.checkCurrent(); err != nil {
		return nil, err
	}
	written, err := r.lookUp(ctx, keys, func(columns []arrow.Array) error { return r.sink.publish(columns, false) })
	if err != nil {
		return nil, err
	}
	absent := r.keyColumns(slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		return written[key].rows > 0 || r.hasNull(key) && !r.emitter.Sink.Target.Rekeyed
	}))
	if err := r.sink.publish(r.deleteRows(absent), true); err != nil {
		return nil, err
	}
	return written, r.sink.commit()
}

func (t *table) columnType(i int) arrow.DataType {
	at, _ := t.relation.Schema.Index(t.fields[i])
	return t.relation.Schema.Field(at).Type.Arrow()
}

func (t *table) keyColumns(keys []string) []arrow.Array {
	var types []arrow.DataType
	for _, at := range t.scan.Key {
		types = append(types, t.columnType(at))
	}
	return rowsum.ParseKeys(keys, types)
}

// hasNull reports whether a key has a null, which is possible only in a target.
func (t *table) hasNull(key string) bool {
	values, _ := rowsum.SplitKey([]byte(key), len(t.scan.Key))
	return slices.ContainsFunc(values, func(text []byte) bool { return text == nil })
}

// lookUp calls visit with the current rows of some keys, and returns their digests by key.
func (t *table) lookUp(ctx context.Context, keys []string, visit func([]arrow.Array) error) (map[string]digest, error) {
	keys = slices.DeleteFunc(slices.Clone(keys), t.hasNull)
	snapshot, err := t.Engine.QueryStore().Snapshot(ctx, t.domain, []ident.Name{t.ref.Name}, query.ReadOptions{Eventual: true})
	if err != nil {
		return nil, err
	}
	defer snapshot.Release()
	rows, err := snapshot.Scan(ctx, query.Scan{Relation: t.ref.Name, Fields: t.fields, Keys: t.keyColumns(keys)})
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	found := map[string]digest{}
	encoder := rowsum.NewEncoder(t.scan)
	var entry []byte
	for {
		record, err := rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err == nil {
			err = visit(record.Columns())
		}
		if err != nil {
			return nil, err
		}
		for row := range int(record.NumRows()) {
			entry = encoder.AppendRow(entry[:0], record.Columns(), row)
			key, checksum, _, _ := rowsum.CutEntry(entry) // it is whole
			found[string(key)] = digest{1, checksum}
		}
	}
}
