// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// These limits end a batch that is taken from an inputQueue.
const (
	maxTakenRows  = 1024
	maxTakenBytes = 1 << 20
)

// deferredBit marks the keys that have a target.
const deferredBit = 0x80

// inputQueue has the rows that a unit has acknowledged, but not given to its machine. They have no order.
// Equal rows share an entry, and a retraction cancels its insertion, so the queue has at most the old and
// the new rows of its inputs.
//
// The entries are in tableQueued, in the branches of their rows. The key is side:u8 and a 128-bit digest
// of the row, and the value is weight:u64 and the row without its weight. A row that was deferred has
// side|deferredBit and the big-endian target:u64 before its digest, so it merges only within that target.
type inputQueue struct {
	// target is the unit's current one, or 0, and newest the one under which it defers new rows. take leaves
	// the entries of both and of those between them in the queue. deferred counts them, as does byTarget.
	target, newest epoch.TargetID
	deferred       int64
	byTarget       []deferredRows
	// removed is lag.Input.Removed. ordered and inexact are as in lag.Target.
	removed          int64
	ordered, inexact bool
	// With defersSome, the target applies only to deferredInputs.
	defersSome     bool
	deferredInputs []int
	// inputTargets is the operator's entry in epoch.State.InputTargets.
	inputTargets map[int]epoch.TargetID
	// restored counts the entries with which the unit has started, until it learns whether it has a target.
	restored int64

	// branches lists some that may have entries. It is filled again when it is empty.
	branches []keyed.Branch

	fields     rowcodec.Encoder
	key, value []byte
}

// due returns the number of entries that take can remove.
func (q *inputQueue) due(state *keyed.Tables) int64 { return state.Count(tableQueued) - q.deferred }

// deferredRows describes the entries of one target.
type deferredRows struct {
	target  epoch.TargetID
	entries int64
	since   vtime.Mono
}

func deferredPrefix(side byte, target epoch.TargetID) []byte {
	return binary.BigEndian.AppendUint64([]byte{side | deferredBit}, uint64(target))
}

// followTarget adopts the target of an operator in a state, which may be nil. The rows that an earlier one has
// deferred become due.
func (q *inputQueue) followTarget(state *epoch.State, name ident.Name) {
	if state == nil {
		state = &epoch.State{Phase: epoch.Open}
	}
	if state.Phase == epoch.Unknown { // the next coordinator may continue the target
		return
	}
	id, newest := state.Targets[name], state.NewestTargets[name]
	if id != q.target {
		q.removed, q.inexact = 0, false
	}
	q.ordered, q.inputTargets = newest != 0, state.InputTargets[name]
	q.deferredInputs, q.defersSome = state.DeferredInputs[name]
	q.setTargets(id, cmp.Or(newest, id))

	// A restarted unit does not know how many of its entries each target has, so it defers them all.
	if q.restored > 0 && id != 0 {
		q.countDeferred(id, q.restored)
		q.inexact = true
	}
	q.restored = 0
}

// ownTarget returns the target if that defers all inputs. Otherwise it is 0.
func (q *inputQueue) ownTarget() epoch.TargetID {
	if q.defersSome {
		return 0
	}
	return q.target
}

// observe returns the part of a lag.Input that describes the queue.
func (q *inputQueue) observe(state *keyed.Tables) lag.Input {
	in := lag.Input{Due: q.due(state), Deferred: q.deferred, Removed: q.removed}
	if len(q.byTarget) > 0 {
		in.DeferredAt = q.byTarget[0].since
	}
	return in
}

// setTargets makes the entries of all targets outside a range due.
func (q *inputQueue) setTargets(first, newest epoch.TargetID) {
	q.target, q.newest = first, newest
	for len(q.byTarget) > 0 && (q.byTarget[0].target < first || q.byTarget[0].target > newest) {
		q.deferred -= q.byTarget[0].entries
		q.byTarget = q.byTarget[1:]
	}
}

// countDeferred records a change in the number of entries that follow a target.
func (q *inputQueue) countDeferred(after epoch.TargetID, change int64) {
	i, found := slices.BinarySearchFunc(q.byTarget, after, func(rows deferredRows, id epoch.TargetID) int {
		return cmp.Compare(rows.target, id)
	})
	if !found {
		q.byTarget = slices.Insert(q.byTarget, i, deferredRows{target: after, since: osclock.Mono()})
	}
	q.byTarget[i].entries += change
	q.deferred += change
}

// defers reports whether the new rows of an input belong to a later epoch than the target.
func (q *inputQueue) defers(input int) bool {
	if id, ok := q.inputTargets[input]; ok {
		return q.target < id
	}
	return q.target != 0 && (!q.defersSome || slices.Contains(q.deferredInputs, input))
}

// defersAfter returns the ID under which those rows are stored. They become due with any greater target.
func (q *inputQueue) defersAfter(input int) epoch.TargetID {
	if id, ok := q.inputTargets[input]; ok {
		return id - 1
	}
	return q.newest
}

// mergeFormerTargets moves the entries of earlier targets to their ordinary keys, so that retractions
// cancel their insertions. It reports false if some may be left.
func (q *inputQueue) mergeFormerTargets(state keyed.State, b keyed.Branch, side byte) (done bool) {
	var keys, values [][]byte
	size, done := 0, true
	collect := func(key, value []byte) bool {
		keys, values = append(keys, slices.Clone(key)), append(values, slices.Clone(value))
		size += len(value)
		done = len(keys) < maxTakenRows && size < maxTakenBytes
		return done
	}
	current := deferredPrefix(side, q.target)
	state.Scan(b, tableQueued, []byte{side | deferredBit}, current, false, collect)
	state.Scan(b, tableQueued, PrefixEnd(deferredPrefix(side, q.newest)), []byte{(side + 1) | deferredBit}, false, collect)

	for i, key := range keys {
		state.Delete(b, tableQueued, key)
		q.key = append(append(q.key[:0], side), key[min(len(current), len(key)):]...)
		q.value = values[i]
		deferred := ValueReader{Rest: q.value}
		q.addWeight(state, b, int64(deferred.Fixed()))
	}
	return done
}

// addWeight adds copies of q.value to the entry q.key.
func (q *inputQueue) addWeight(state keyed.State, b keyed.Branch, weight int64) {
	stored, _ := state.Get(b, tableQueued, q.key)
	earlier := ValueReader{Rest: stored}
	q.put(state, b, q.key, int64(earlier.Fixed())+weight)
}

// add stores the rows of an input of plan. Under a target it defers them, unless they were taken before.
func (q *inputQueue) add(s *Step, plan *model.Node, in *Input, takenBefore bool) {
	input := &plan.Inputs[in.Index]
	prefix := []byte{byte(input.Side)}
	defers := q.defers(in.Index) && !takenBefore
	if defers {
		after, before := q.defersAfter(in.Index), s.tables.Count(tableQueued)
		prefix = deferredPrefix(byte(input.Side), after)
		defer func() { q.countDeferred(after, s.tables.Count(tableQueued)-before) }()
	}
	schema := model.RowSchema{Weight: model.NoField}
	if at, weighted := input.Relay.Schema.Index(model.WeightField); weighted {
		schema.Weight = at
	}
	columns, weights := in.Split(schema)
	q.fields.Reset(columns)
	defer q.fields.Reset(nil)
	for row, b := range in.All() {
		q.value = q.fields.AppendRow(AppendWords(q.value[:0], 0), row)
		digest := xxh3.Hash128(q.value[WordSize:]).Bytes()
		q.key = append(append(q.key[:0], prefix...), digest[:]...)
		q.addWeight(s.State, b, weights.At(row))
		if defers {
			q.removed -= weights.At(row)
		}
	}
}

// put stores q.value with a weight, or deletes its entry if that is 0.
func (q *inputQueue) put(state keyed.State, b keyed.Branch, key []byte, weight int64) {
	if weight == 0 {
		state.Delete(b, tableQueued, key)
		return
	}
	PutWord(q.value, 0, weight)
	state.Put(b, tableQueued, key, q.value)
}

// take removes up to limit rows of one branch and input. The caller owns the batch, which is nil if the
// queue has to be asked again.
func (q *inputQueue) take(s *Step, plan *model.Node, limit int) (input int, _ *batch.Batch) {
	if len(q.branches) == 0 {
		q.branches = slices.Collect(s.State.Branches)
	}
	for ; len(q.branches) > 0 && s.Err == nil; q.branches = q.branches[1:] {
		for input := range plan.Inputs {
			if !q.mergeFormerTargets(s.State, q.branches[0], byte(plan.Inputs[input].Side)) {
				return 0, nil
			}
		}
		for input := range plan.Inputs {
			if rows := q.takeFrom(s, q.branches[0], &plan.Inputs[input], limit); rows != nil {
				return input, rows
			}
		}
	}
	return 0, nil
}

// takeFrom is take for a given branch and input. It returns nil if they have no rows.
func (q *inputQueue) takeFrom(s *Step, b keyed.Branch, input *model.Input, limit int) *batch.Batch {
	schema := input.Relay.Schema
	weightAt, weighted := schema.Index(model.WeightField)
	var columnTypes []arrow.DataType
	for _, f := range schema.Fields() {
		if f.Name != model.WeightField {
			columnTypes = append(columnTypes, f.Type.Arrow())
		}
	}

	// An append-only input has no weights, so its entries yield one copy at a time.
	var weights []int64
	rows, side := rowcodec.NewDecoder(columnTypes), byte(input.Side)
	s.State.Scan(b, tableQueued, []byte{side}, []byte{side + 1}, false, func(key, value []byte) bool {
		q.value = append(q.value[:0], value...)
		r := ValueReader{Rest: q.value}
		stored, taken := int64(r.Fixed()), int64(1)
		if weighted {
			taken = stored
		}
		if _, err := rows.Append(r.Rest); err != nil || r.Failed {
			s.Err = ErrMalformed
			return false
		}
		weights = append(weights, taken)
		q.put(s.State, b, key, stored-taken)
		return len(weights) < limit && rows.Bytes() < maxTakenBytes
	})
	if len(weights) == 0 || s.Err != nil {
		return nil
	}

	columns := rows.Finish(s.Bench.Alloc())
	if weighted {
		builder := array.NewInt64Builder(s.Bench.Alloc())
		defer builder.Release()
		builder.AppendValues(weights, nil)
		columns = slices.Insert(columns, weightAt, builder.NewArray())
	}
	return newQueuedBatch(s, b, schema.Arrow(), columns, len(weights))
}
