// SPDX-License-Identifier: Apache-2.0

package resulttable_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/resulttable"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/test/kit/require"
)

// addVersion adds or subtracts the copies of a stored row of two integers.
func addVersion(bag statefultest.Bag, v versioned.Version, sign int) {
	if v.Copies > 0 {
		text := fmt.Sprintf("%d|%d", binary.LittleEndian.Uint64(v.Row[1:]), binary.LittleEndian.Uint64(v.Row[9:]))
		bag.Add(text, sign*int(v.Copies))
	}
}

// changeIndexes creates and drops indexes of the running table.
func (s *passSimulation) changeIndexes() {
	s.plan.Indexes = nil
	for _, fields := range [][]int{{1}, {1, 0}} {
		if s.IntN(3) > 0 {
			s.plan.Indexes = append(s.plan.Indexes, model.StoredIndex{Fields: fields})
		}
	}
	plan := s.plan
	require.NoError(s.t, s.exec.Exclusive(s.t.Context(), func() {
		for _, op := range s.subtasks {
			op.Reconfigure(&plan.Node, resulttable.Spec(&plan))
		}
	}))
}

// readByIndex reads an epoch through the index on v, in all branches in which that claims to be complete.
func (s *passSimulation) readByIndex(n epoch.Number) statefultest.Bag {
	bag, index := statefultest.Bag{}, versioned.NewIndex([]int{1}, nil)
	decode, fields := resulttable.NewEntryDecoder(&s.plan), rowcodec.NewFields(s.plan.Rows.Values.Arrow())
	s.eachPart(func(state keyed.State) {
		for _, b := range slices.Collect(state.Branches) {
			rowOf := func(key []byte) versioned.Version {
				value, exists := state.Get(b, versioned.RowsTable, key)
				require.Equal(s.t, exists, true)
				v, err := decode.RowAt(n, state, b, key, value)
				require.NoError(s.t, err)
				return v
			}
			if !index.Complete(state, b) {
				state.ScanKeys(b, versioned.RowsTable, nil, func(key, _ []byte) bool {
					addVersion(bag, rowOf(key), 1)
					return true
				})
				continue
			}
			from, to := index.Span(nil, []byte{0xff})
			state.Scan(b, versioned.IndexTable, from, to, false, func(key, value []byte) bool {
				rowKey, err := index.RowKey(key, value)
				require.NoError(s.t, err)
				v := rowOf(rowKey)
				if v.Copies > 0 && fields.Split(v.Row) == nil && bytes.Equal(index.AppendKey(nil, fields, rowKey), key) {
					addVersion(bag, v, 1)
				}
				return true
			})
		}
	})
	return bag
}

func (s *passSimulation) indexesBuilt() bool {
	built := true
	s.eachPart(func(state keyed.State) {
		for _, b := range slices.Collect(state.Branches) {
			for _, index := range s.plan.Indexes {
				built = built && versioned.NewIndex(index.Fields, nil).Complete(state, b)
			}
		}
	})
	return built
}

func indexEntries(state keyed.State) (count int64) {
	for _, b := range slices.Collect(state.Branches) {
		state.ScanKeys(b, versioned.IndexTable, []byte{0}, func(_, _ []byte) bool {
			count++
			return true
		})
	}
	return count
}

// subscriber applies the changes of a watcher to a snapshot.
type subscriber struct {
	*versioned.Watcher
	// rows is nil until an epoch of at least least is published. epoch is that of rows.
	rows         statefultest.Bag
	least, epoch epoch.Number
}

func (s *passSimulation) subscribe() {
	if s.subscriber != nil {
		s.subscriber.Close()
	}
	s.subscriber = &subscriber{Watcher: versioned.NewWatcher(), least: 1}
	for _, op := range s.subtasks {
		newest, ok := versioned.TableOf(op).Watch(s.subscriber.Watcher)
		require.Equal(s.t, ok, true)
		s.subscriber.least = max(s.subscriber.least, newest)
	}
	s.followEpoch()
}

// followEpoch requires the subscriber to reach the rows of the published epoch.
func (s *passSimulation) followEpoch() {
	r := s.subscriber
	if r == nil || s.view.Published < r.least {
		return
	}
	if r.rows == nil {
		r.rows, r.epoch = maps.Clone(s.truth[s.view.Published]), s.view.Published
	}
	for r.epoch < s.view.Published {
		changes, err := r.Next(s.t.Context())
		require.NoError(s.t, err)
		if changes.Epoch <= r.epoch {
			continue
		}
		for _, c := range slices.Concat(changes.Lists...) {
			addVersion(r.rows, c.New, 1)
			addVersion(r.rows, c.Old, -1)
		}
		r.epoch = changes.Epoch
		r.rows.Require(s.t, s.truth[r.epoch])
	}
}
