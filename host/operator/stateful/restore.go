// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// classUndeliverable counts stored results that were set aside because their relay has changed.
const classUndeliverable = "undeliverable"

// restored is the state of one unit before it starts.
type restored struct {
	log     keyed.Log
	state   *keyed.Tables
	tables  keyed.Table
	groups  []uint8 // the unit's key groups; the first has its own entries
	meta    meta
	applied []origin.Set
	parcels []*parcel
	// returned has the results that were set aside and have a route again.
	returned []*parcel
}

// restore loads the state of all units, which may have been written under another number of lanes.
func (o *Operator) restore(ctx context.Context) (all []*restored, err error) {
	logs := make([]keyed.Log, len(o.units))
	if o.config.Open != nil {
		if logs, err = o.config.Open(ctx, len(o.units)); err != nil {
			return nil, err
		}
		o.logs = logs
	}
	machine := o.spec.Load().New().Layouts()
	layouts := make([]keyed.Layout, tableCount)
	copy(layouts, machine)
	layouts[tableApplied], layouts[tableOutbox] = keyed.Ordered, keyed.Ordered
	layouts[SharedExtensionTable] = keyed.Ordered
	for i := 0; i < len(logs) && err == nil; i++ {
		r := &restored{log: logs[i], tables: keyed.Table(len(machine))}
		for g := i; g < batch.KeyGroups; g += len(logs) {
			r.groups = append(r.groups, uint8(g))
		}
		r.state, err = o.openState(keyed.Config{
			Layouts: layouts, Form: o.form, Lane: i, Lanes: len(logs), Log: logs[i], MostlyCold: o.spec.Load().MostlyCold,
		})
		all = append(all, r)
	}
	if err == nil {
		err = o.merge(ctx, all)
	}
	if err == nil {
		return all, nil
	}
	for _, r := range all {
		for _, p := range slices.Concat(r.parcels, r.returned) {
			p.release()
		}
	}
	o.closeLogs()
	return nil, err
}

func (o *Operator) closeLogs() {
	if !o.started { // nothing has used what it has inherited
		o.releaseKept()
	}
	for i, log := range o.logs {
		if o.kept[i].Load() == nil {
			log.Close()
		}
	}
	o.logs = nil
}

func (o *Operator) merge(ctx context.Context, all []*restored) error {
	// The stored shape decides whether the state is converted or reset, so it is read first. The
	// origins and the outbox are loaded last, and survive either.
	shape, err := o.mergeMeta(all)
	if err != nil {
		return o.unreadable(err)
	}
	kept, err := o.convert(ctx, all, shape)
	if err != nil {
		return err
	}
	if !kept {
		if err := o.reset(ctx, all); err != nil {
			return err
		}
	}
	all[0].state.SetFingerprint(o.built.State[:])
	if err := o.mergeInputs(all); err != nil {
		return o.unreadable(err)
	}
	if err := o.mergeOrigins(all); err != nil {
		return o.unreadable(err)
	}
	o.inherited = make(map[origin.Stream]*origin.Writer)
	for i, r := range all {
		err := o.loadOutbox(r)
		if extension := o.units[i].extension; extension != nil && err == nil {
			err = extension.Restore(r.state, r.groups)
		}
		if err := cmp.Or(err, r.state.Err()); err != nil {
			return o.unreadable(err)
		}
	}
	if err := o.restoreAging(all[0]); err != nil {
		return o.unreadable(err)
	}
	m := all[0].meta
	o.writer = &origin.Writer{Stream: m.stream}
	o.resetAt.Store(m.resetAt)
	o.joining.untimed.Store(m.resetAt == untilFirstRow)
	o.raiseWatermark(m.watermark)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.next = m.next
	return nil
}

func (o *Operator) unreadable(cause error) error {
	return fault.New(fault.StateUnreadable, "stateful.Start", o.Plan.Ref,
		"its stored state cannot be read; restore the data directory, or DROP the operator to discard the state", cause)
}

// mergeMeta sets the meta record of every unit to their union, and returns the shape that they were stored
// with. That is 0 if they disagree, and the plan's if there are none. A unit replaces the records in its
// groups with its own.
//
// Taking the greatest watermark is sound: it covers only acknowledged rows, which all units had stored.
func (o *Operator) mergeMeta(all []*restored) (shape model.StateShape, err error) {
	union := meta{
		watermark: origin.NoTime, latest: origin.NoTime, resetAt: origin.NoTime,
		shape: uint64(o.built.Shape()),
	}
	shape = o.built.Shape()
	held := make([]int64, len(all))
	for i, r := range all {
		for _, g := range r.groups {
			value, ok := r.state.Get(keyed.Shared(g), tableMeta, nil)
			if !ok {
				continue
			}
			m, err := decodeMeta(value)
			if err != nil {
				return 0, err
			}
			if union.stream == 0 {
				shape = model.StateShape(m.shape)
			} else if shape != model.StateShape(m.shape) {
				shape = 0
			}
			union.stream, union.next, union.latest = m.stream, max(union.next, m.next), max(union.latest, m.latest)
			union.watermark, union.resetAt = max(union.watermark, m.watermark), max(union.resetAt, m.resetAt)
			held[i] += m.held
			r.state.Delete(keyed.Shared(g), tableMeta, nil)
		}
		if err := r.state.Err(); err != nil {
			return 0, err
		}
	}
	if union.stream == 0 {
		union.stream = origin.Stream(o.random() | 1)
		o.joining.asking.Store(o.config.Missed != nil)
	}
	o.repairWatermark(&union)
	for i, r := range all {
		r.meta = union
		r.meta.held = held[i]
		r.putMeta(r.meta)
	}
	return shape, nil
}

func (r *restored) putMeta(m meta) {
	r.state.Put(keyed.Shared(r.groups[0]), tableMeta, nil, m.append(nil))
}

// reset drops every branch, because the definition of the state has changed. The outbox, the applied
// origins and the watermark stay.
//
// No unit takes input before all have finished, and each first stores a shape that matches no
// definition. So if the process dies meanwhile, the next start may and will reset all units again.
func (o *Operator) reset(ctx context.Context, all []*restored) error {
	var branches, rows int64
	for _, r := range all {
		branches, rows = branches+r.state.Stats().Branches, rows+r.meta.held
		r.meta.held, r.meta.resetAt = 0, max(r.meta.resetAt, r.meta.latest)
		invalid := r.meta
		invalid.shape = 0
		r.putMeta(invalid)
		for doomed := make([]keyed.Branch, 0, 1<<16); ; doomed = doomed[:0] {
			r.state.Branches(func(b keyed.Branch) bool {
				doomed = append(doomed, b)
				return len(doomed) < cap(doomed)
			})
			for _, b := range doomed {
				r.state.Drop(b)
			}
			if len(doomed) == 0 {
				if err := r.expireAll(ctx, o.spec.Load().New().Layouts()); err != nil {
					return err
				}
				r.putMeta(r.meta)
			}
			if err := r.commit(ctx); err != nil {
				return err
			}
			if len(doomed) == 0 {
				break
			}
		}
	}
	if branches > 0 {
		o.logger().Warn("the stored state is reset, because the definition of the operator has changed",
			"branches", branches, "rows", rows)
	}
	return nil
}

// expireAll removes the entries of the Expiring tables, which outlast their dropped branches.
func (r *restored) expireAll(ctx context.Context, layouts []keyed.Layout) error {
	for t, layout := range layouts {
		for layout == keyed.Expiring && r.state.Expire(keyed.Table(t), never, 1<<16) {
			if err := cmp.Or(r.commit(ctx), context.Cause(ctx)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *restored) commit(ctx context.Context) error {
	done := make(chan error, 1)
	if err := r.state.Err(); err != nil || !r.state.Commit(func(err error) { done <- err }) {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// mergeOrigins copies to each unit the origins that any unit has applied, since a key group may have
// changed hands. A unit deletes the entries in its groups; its first commit stores the whole union in
// their place, so no origin is ever missing from the store.
func (o *Operator) mergeOrigins(all []*restored) (err error) {
	for _, r := range all {
		r.applied = make([]origin.Set, len(o.built.Inputs))
	}
	for _, r := range all {
		for _, g := range r.groups {
			var keys [][]byte
			r.state.Scan(keyed.Shared(g), tableApplied, nil, nil, false, func(key, value []byte) bool {
				keys = append(keys, bytes.Clone(key))
				for i, in := range o.inputs {
					if page, ok := bytes.CutPrefix(key, in.prefix()); ok {
						for _, to := range all {
							err = cmp.Or(err, to.applied[i].Load(page, value))
						}
					}
				}
				return err == nil
			})
			for _, key := range keys {
				r.state.Delete(keyed.Shared(g), tableApplied, key)
			}
		}
	}
	return err
}

// destinationsOf returns the first destination of each relay that an operator writes to, by relayID.
func destinationsOf(plan *model.Node) map[uint64]destination {
	destinations := make(map[uint64]destination)
	for i := range slices.Backward(plan.Routes) {
		for _, t := range []destination{{i, true}, {i, false}} {
			if relay := t.relay(plan); relay != nil {
				destinations[relayID(relay)] = t
			}
		}
	}
	return destinations
}

// KeepsDestinations reports whether next can send every result that old has stored. next is nil if the
// operator is dropped.
func KeepsDestinations(old, next *model.Node) bool {
	if next == nil {
		return false
	}
	kept := destinationsOf(next)
	for id := range destinationsOf(old) {
		if _, ok := kept[id]; !ok {
			return false
		}
	}
	return true
}

// storedDestination is where the entries with one relayID go, and the schema of their rows.
type storedDestination struct {
	destination
	schema *types.Schema
}

// storedDestinations returns the destinations of all entries that the operator can send, by relayID.
func (o *Operator) storedDestinations() map[uint64]storedDestination {
	all := make(map[uint64]storedDestination)
	for id, to := range destinationsOf(o.built) {
		all[id] = storedDestination{to, to.relay(o.built).Schema}
	}
	earlierSchemas := o.spec.Load().EarlierSchemas
	if earlierSchemas == nil {
		return all
	}
	for i, route := range o.built.Routes {
		earlier := *route.Relay
		for _, schema := range earlierSchemas(i) {
			earlier.Schema = schema
			all[relayID(&earlier)] = storedDestination{destination{route: i}, schema}
		}
	}
	return all
}

// record returns the decoded rows, with nulls in the fields that only the current schema has.
func (d *parcelDecoder) record(current *types.Schema, alloc memory.Allocator) arrow.RecordBatch {
	columns, rows := d.rows.Finish(alloc), len(d.numbers)
	for i, field := range current.Arrow().Fields() {
		if d.schema != current && !d.schema.Arrow().HasField(field.Name) {
			nulls := array.NewBuilder(alloc, field.Type)
			nulls.AppendNulls(rows)
			columns = slices.Insert(columns, i, nulls.NewArray())
			nulls.Release()
		}
	}
	record := array.NewRecordBatch(current.Arrow(), columns, int64(rows))
	for _, c := range columns {
		c.Release()
	}
	return record
}

// loadOutbox rebuilds the parcels of a unit's key groups.
//
// An entry whose relay no route leads to is set aside under another key. The floor of the outbox then
// passes its numbers, and operators downstream would skip them. So if the route returns, the rows are
// enqueued again under new numbers, in the commit that deletes the entry.
func (o *Operator) loadOutbox(r *restored) (err error) {
	destinations := sync.OnceValue(o.storedDestinations) // most outboxes are empty
	decoders, orphans := make(map[string]*parcelDecoder), make(map[string]int)
	for _, g := range r.groups {
		var doomed []string
		aside := make(map[string][]byte)
		r.state.Scan(keyed.Shared(g), tableOutbox, nil, nil, false, func(key, value []byte) bool {
			in := &ValueReader{Rest: value}
			id, relay, rows := in.Fixed(), in.Bytes(), in.Fixed()
			first, inherited, isAside, invalid := parseOutboxKey(key)
			if in.Failed || invalid != nil {
				err = ErrMalformed
				return false
			}
			to, ok := destinations()[id]
			if ok == isAside {
				doomed = append(doomed, string(key))
			}
			if !ok {
				orphans[string(relay)] += int(rows)
				if !isAside {
					aside[string(slices.Concat(key[:8], []byte{asideTag}, key[8:]))] = bytes.Clone(value)
					o.Reject(classUndeliverable, int(rows))
				}
				return true
			}
			d := decoders[string(key)]
			if d == nil {
				p := parcel{destination: to.destination, first: first, inherited: inherited}
				d = &parcelDecoder{p, rowcodec.NewSchemaDecoder(to.schema.Arrow()), to.schema, isAside}
				decoders[string(key)] = d
			}
			d.groups = append(d.groups, g)
			err = d.decode(in, o.form)
			return err == nil
		})
		if err != nil {
			return err
		}
		for _, key := range doomed {
			r.state.Delete(keyed.Shared(g), tableOutbox, []byte(key))
		}
		for key, value := range aside {
			r.state.Put(keyed.Shared(g), tableOutbox, []byte(key), value)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(decoders)) {
		d := decoders[key]
		p := d.parcel
		p.piece.Record = d.record(p.destination.relay(o.built).Schema, o.Alloc)
		p.piece = o.compact(p.piece)
		if d.aside {
			r.returned = append(r.returned, &p)
			continue
		}
		r.parcels = append(r.parcels, &p)
		if p.inherited != 0 && o.inherited[p.inherited] == nil {
			o.inherited[p.inherited] = &origin.Writer{Stream: p.inherited}
		}
	}
	for relay, rows := range orphans {
		o.logger().Error("stored results cannot be sent, because their route was removed or their relay has another "+
			"schema or branch; they are kept until that change is undone", "relay", relay, "rows", rows)
	}
	return nil
}
