// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// indexStepKeys is the number of entries that one step adds to a new index, or deletes from a dropped one.
const indexStepKeys = 512

// indexer builds, maintains and deletes the indexes of one partition. It is replaced with the machine.
type indexer struct {
	wanted []Index
	decode EntryDecoder
	fields *rowcodec.Fields

	// known has the branches with an indexProgress for each wanted index. It is nil before load.
	known map[keyed.Branch]bool
	// unfinished lists the branches with an index that is not complete.
	unfinished []keyed.Branch

	// before and after have the index keys of the entry that is being written.
	before, after keyBuffer
	value         []byte
}

// keyBuffer is a short list of keys that reuses its memory.
type keyBuffer struct {
	keys [][]byte
	data []byte
}

func (k *keyBuffer) has(key []byte) bool {
	return slices.ContainsFunc(k.keys, func(other []byte) bool { return bytes.Equal(key, other) })
}

func (k *keyBuffer) reset() { k.keys, k.data = k.keys[:0], k.data[:0] }

func newIndexer(spec *tableSpec) *indexer {
	x := &indexer{decode: spec.newDecoder(), fields: rowcodec.NewFields(spec.rowSchema)}
	for _, plan := range spec.indexes {
		if index := NewIndex(plan.Fields, spec.layouts); x.find(index.prefix) < 0 {
			x.wanted = append(x.wanted, index)
		}
	}
	return x
}

// find returns a position in x.wanted, or -1.
func (x *indexer) find(prefix []byte) int {
	return slices.IndexFunc(x.wanted, func(index Index) bool { return bytes.Equal(index.prefix, prefix) })
}

// load compares the stored indexes with the wanted ones, in the first step. So a dropped index is marked
// as obsolete no later than it misses a write, and cannot pass for complete if it is created again.
func (x *indexer) load(s *stateful.Step) {
	if x.known != nil {
		return
	}
	x.known = make(map[keyed.Branch]bool)
	if len(x.wanted) == 0 && s.State.(*keyed.Tables).Count(IndexTable) == 0 {
		return
	}
	for _, b := range slices.Collect(s.State.Branches) {
		x.addBranch(s, b, indexBuilding)
	}
}

// addBranch updates the progress in a branch. The indexes that it lacks begin in the given phase.
func (x *indexer) addBranch(s *stateful.Step, b keyed.Branch, phase indexPhase) {
	all, err := loadIndexProgress(s.State, b)
	s.Err = cmp.Or(s.Err, err)
	stored := make([]bool, len(x.wanted))
	for i := range all {
		if at := x.find(all[i].prefix); at >= 0 {
			stored[at] = true
		} else {
			all[i].phase = indexObsolete
		}
	}
	for i, index := range x.wanted {
		if !stored[i] {
			all = append(all, indexProgress{prefix: index.prefix, phase: phase})
		}
	}
	storeIndexProgress(s.State, b, all)
	x.known[b] = true
	if firstUnfinished(all) >= 0 {
		x.unfinished = append(x.unfinished, b)
	}
}

func firstUnfinished(all []indexProgress) int {
	return slices.IndexFunc(all, func(p indexProgress) bool { return p.phase != indexComplete })
}

// addKeys adds the distinct keys that some indexes have for all versions of an entry.
func (x *indexer) addKeys(dst *keyBuffer, indexes []Index, rowKey []byte, current Version, h *History) error {
	defer x.fields.Release()
	for i := 0; i <= len(h.versions) && len(indexes) > 0; i++ {
		v := current
		if i < len(h.versions) {
			v = h.versions[i].Version
		}
		if v.Copies <= 0 {
			continue
		}
		if err := x.fields.Split(v.Row); err != nil {
			return err
		}
		for _, index := range indexes {
			start := len(dst.data)
			dst.data = index.AppendKey(dst.data, x.fields, rowKey)
			if key := dst.data[start:]; !dst.has(key) {
				dst.keys = append(dst.keys, key)
			}
		}
	}
	return nil
}

// update replaces the entries x.before with x.after, and resets both.
func (x *indexer) update(s *stateful.Step, b keyed.Branch, rowKey []byte) {
	if len(x.wanted) > 0 && !x.known[b] { // this is the first row of a new branch
		x.addBranch(s, b, indexComplete)
	}
	x.value = binary.AppendUvarint(x.value[:0], uint64(len(rowKey)))
	for _, key := range x.before.keys {
		if !x.after.has(key) {
			s.State.Delete(b, IndexTable, key)
		}
	}
	for _, key := range x.after.keys {
		if !x.before.has(key) {
			s.State.Put(b, IndexTable, key, x.value)
		}
	}
	x.before.reset()
	x.after.reset()
}

// advance continues to build and delete indexes for one step.
func (x *indexer) advance(s *stateful.Step) {
	state := s.State.(*keyed.Tables)
	if !state.PrepareScan(RowsTable) || !state.PrepareScan(IndexTable) {
		return
	}
	budget := indexStepKeys
	proceed := func() bool {
		budget--
		if s.ShouldYield() {
			budget = min(budget, 0)
		}
		return budget >= 0 && s.Err == nil
	}

	// Each iteration advances the first unfinished index of one branch. An obsolete index is deleted
	// before it is built again or forgotten.
	for len(x.unfinished) > 0 && budget > 0 && s.Err == nil {
		b := x.unfinished[0]
		all, err := loadIndexProgress(s.State, b)
		s.Err = err
		switch i := firstUnfinished(all); {
		case i < 0:
			x.unfinished = x.unfinished[1:]
			continue
		case all[i].phase == indexBuilding:
			x.build(s, b, &all[i], proceed)
		case !deleteIndex(s, b, all[i].prefix, proceed):
		case x.find(all[i].prefix) >= 0:
			all[i] = indexProgress{prefix: all[i].prefix, phase: indexBuilding}
		default:
			all = slices.Delete(all, i, i+1)
		}
		storeIndexProgress(s.State, b, all)
	}
}

// build adds further rows of a branch to an index, for as long as proceed allows.
func (x *indexer) build(s *stateful.Step, b keyed.Branch, p *indexProgress, proceed func() bool) {
	index, from := x.wanted[x.find(p.prefix):][:1], p.next
	p.phase, p.next = indexComplete, nil
	s.State.Scan(b, RowsTable, from, nil, false, func(key, value []byte) bool {
		if !proceed() {
			p.phase, p.next = indexBuilding, bytes.Clone(key)
			return false
		}
		current, history, err := x.decode(s.State, b, key, value)
		s.Err = cmp.Or(err, x.addKeys(&x.after, index, key, current, history))
		x.update(s, b, key)
		return true
	})
}

// deleteIndex deletes entries of an index for as long as proceed allows, and reports whether none is left.
func deleteIndex(s *stateful.Step, b keyed.Branch, prefix []byte, proceed func() bool) (done bool) {
	done = true
	s.State.Scan(b, IndexTable, prefix, stateful.PrefixEnd(bytes.Clone(prefix)), false, func(key, _ []byte) bool {
		done = proceed()
		if done {
			s.State.Delete(b, IndexTable, key)
		}
		return done
	})
	return done
}
