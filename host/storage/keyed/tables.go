// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"cmp"
	"fmt"
	"math"

	"github.com/nervix-go/nervix/host/kernel/batch"
)

// Groups is the number of key groups.
const Groups = 256

// Config describes the state of one lane.
type Config struct {
	// Layouts has one element per table, at most MaxTables.
	Layouts []Layout
	// Form restores the fields of branch keys. It is nil for an unbranched operator.
	Form *batch.KeyForm
	// The lane owns the key groups g with g%Lanes == Lane. Zero Lanes means one.
	Lane, Lanes int
	// Log stores the state. If it is nil, the state is neither durable nor bounded in memory.
	Log Log
	// MostlyCold means that most entries are not read again. They then spill early, and memory grows only
	// while spilled entries are read back. An Expiring table implies it.
	MostlyCold bool
}

// traits describes how the entries of a table are kept.
type traits struct {
	defined   bool
	sorted    bool  // it can be scanned in order
	inKeySet  bool  // its keys in memory are in a keySet; see sortKeys
	set       uint8 // the index of that keySet in groupSets
	expiring  bool
	minValue  uint8 // validates stored entries
	minSubkey uint8
	cutoff    int64 // of the last call of Expire
	// lastDelta is the number of the delta that has or gets the table's last change, unless that is postponed.
	lastDelta uint64
}

// Tables implements State, and commits its changes to a Log. It is not safe for concurrent use.
type Tables struct {
	presorting presorting
	config     Config
	traits     [256]traits

	arena    arena
	index    index
	sets     [Groups]*groupSets // see setsOf
	setBytes int64
	queues   [queueCount]queue
	cache    keyCache
	spill    spill
	growth   growth
	working  workingSet

	ascending ascending
	// loadedRanges has an element for each table while SetReadAhead is on. Any may be nil.
	loadedRanges []*loadedRange

	counts [256]int64 // live entries by table, in memory or spilled
	bytes  int64      // their keys and values
	deltas uint64     // number of commits that wrote something
	err    error
	// earlierDeltas is the part of deltas that went to earlier Logs; see Reopen.
	earlierDeltas uint64
	// evictions counts the calls of evict that have spilled something.
	evictions uint64
	postponed bool // see Postponed
	// lastPostponedDelta is the number of the last delta that may have postponed changes.
	lastPostponedDelta uint64

	key, subkey []byte // scratch
	bounds      []byte // stack of the bounds of running scans
	scans       int
	hints       []uint64 // hashes of the keys for Warm
	sink        uint64   // keeps the reads of Warm
}

var _ State = (*Tables)(nil)

// Load returns the lane's state as its Log has it. It reads every entry of the lane's groups, and keeps
// as many in memory as the Log allows. It fails with state.unreadable if one is not understood.
func Load(c Config) (*Tables, error) {
	c.Lanes = max(c.Lanes, 1)
	if len(c.Layouts) > MaxTables || c.Lane < 0 || c.Lane >= c.Lanes {
		return nil, fmt.Errorf("keyed: invalid configuration: %d tables, lane %d of %d", len(c.Layouts), c.Lane, c.Lanes)
	}
	s := &Tables{config: c}
	s.arena.chunks = make([]chunk, 1)
	s.index.rebuild(minSlots)
	for t, layout := range c.Layouts {
		if s.traits[t] = (traits{defined: true, sorted: true}); layout == Expiring {
			s.traits[t] = traits{defined: true, expiring: true, minValue: 8, cutoff: math.MinInt64}
			s.working = newWorkingSet(c)
		}
	}
	if c.MostlyCold {
		s.working = newWorkingSet(c)
	}
	s.traits[tableNames] = traits{defined: true, minValue: 8}
	s.traits[tableKeys] = traits{defined: true, sorted: true, inKeySet: true, minSubkey: 8, minValue: 4}
	s.traits[tableLastID] = traits{defined: true, minValue: 8}
	s.traits[tableTouched] = traits{defined: true, minValue: 16}
	s.traits[tableSchema] = traits{defined: true}
	for q := range s.queues {
		s.traits[tableTimers+Table(q)] = traits{defined: true, sorted: true, inKeySet: true, set: uint8(1 + q), minSubkey: 16}
		for g := c.Lane; g < Groups; g += c.Lanes {
			s.queues[q].invalidate(uint8(g))
		}
	}
	if c.Log != nil {
		s.loadAll()
	}
	if s.err != nil {
		return nil, s.err
	}
	s.resetGrowth()
	return s, nil
}

// Err implements State.
func (s *Tables) Err() error { return s.err }

func (s *Tables) fail(err error) { s.err = cmp.Or(s.err, err) }

// Stats describes the size of a lane's state.
type Stats struct {
	Branches int64
	// Bytes is the length of all keys and values, whether in memory or spilled.
	Bytes int64
	// Memory is the bytes of memory in use, and Spilled the number of entries that are only on disk.
	Memory, Spilled int64
}

// Stats returns the current sizes. It is cheap.
func (s *Tables) Stats() Stats {
	return Stats{Branches: s.counts[tableKeys], Bytes: s.bytes, Memory: s.memory(), Spilled: s.spill.entries}
}

// Count returns the number of entries of a table over all branches.
func (s *Tables) Count(t Table) int64 { return s.counts[t] }

func (s *Tables) memory() int64 {
	return s.arena.bytes + int64(8*s.index.slots) + s.setBytes + s.spill.memory()
}

// groupSets has the sorted keys of a key group. Most tables share the first set. Each queue of timers has
// its own, and the tables of ExpectScans have the last. That way, each set is changed mostly at its ends.
type groupSets [expectedScansSet + 1]keySet

const expectedScansSet = 1 + queueCount

// setsOf returns the sorted sets of a key group. They are made on demand, because small views use few groups.
func (s *Tables) setsOf(group uint8) *groupSets {
	if s.sets[group] == nil {
		s.sets[group] = new(groupSets)
	}
	return s.sets[group]
}

// setOf returns the set for a key or prefix of a sorted table.
func (s *Tables) setOf(key []byte) *keySet { return &s.setsOf(key[0])[s.traits[tableOf(key)].set] }

// place is the result of a lookup. It is valid until the index changes.
type place struct {
	key  []byte
	hash uint64
	slot int
	ref  ref // 0 if memory has neither the entry nor a tombstone
	// value is the entry's value if found is set.
	value []byte
	found bool
}

// locate looks a key up in memory.
func (s *Tables) locate(p *place, key []byte) { s.locateHashed(p, key, hashKey(key)) }

func (s *Tables) locateHashed(p *place, key []byte, hash uint64) {
	p.key, p.hash, p.value, p.found = key, hash, nil, false
	p.slot, p.ref = s.index.find(&s.arena, hash, key)
	if p.ref == 0 && len(s.ascending.unindexed) > 0 && tableOf(key) == 0 && s.indexCovering(key) {
		p.slot, p.ref = s.index.find(&s.arena, hash, key)
	}
	if p.ref != 0 {
		if rec := s.arena.record(p.ref); rec[0]&flagDeleted == 0 {
			_, p.value, _ = splitRecord(rec)
			p.found = true
		}
	}
}

func (s *Tables) makeKey(b Branch, t Table, subkey []byte) []byte {
	s.key = append(appendPrefix(s.key[:0], b, t), subkey...)
	return s.key
}

// lookUp finds an entry, and loads it if it is spilled.
func (s *Tables) lookUp(p *place, b Branch, t Table, subkey []byte) {
	s.lookUpKey(p, b, s.makeKey(b, t, subkey))
}

func (s *Tables) lookUpKey(p *place, b Branch, key []byte) {
	s.locateHashed(p, key, hashKey(key))
	if p.ref == 0 && s.maybeSpilled(b) {
		s.loadIfSpilled(p, b)
	}
}

// freshFlag returns flagFresh if the entry at p did not exist at the last commit.
func (s *Tables) freshFlag(p *place) byte {
	switch {
	case p.ref != 0 && s.arena.isDirty(p.ref):
		return s.arena.record(p.ref)[0] & flagFresh
	case p.found:
		return 0
	default:
		return flagFresh
	}
}

// editInPlace reports whether the existing value at p may be modified, and if so includes it in the next
// delta. Spilling and expiry go by the age of chunks, so there a changed record must move to a new one.
func (s *Tables) editInPlace(p *place, t Table) bool {
	return s.editRecord(p.ref, recordSize(len(p.key), len(p.value)), t)
}

func (s *Tables) editRecord(r ref, size int, t Table) bool {
	s.noteChange(t)
	if s.arena.isDirty(r) {
		return true
	}
	if s.spill.active || s.traits[t].expiring {
		return false
	}
	s.arena.rewrite(r, size)
	return true
}

// noteChange must be called for each change of an entry of table t; see isMerged.
func (s *Tables) noteChange(t Table) { s.traits[t].lastDelta = s.deltas + 1 }

// isMerged reports whether the Log can return all entries of a table as they are now. It can once it has
// merged the delta with the table's last change. A postponed change may be in any delta up to
// lastPostponedDelta, so all of those must be merged too.
func (s *Tables) isMerged(t Table) bool {
	return !s.postponed && max(s.traits[t].lastDelta, s.lastPostponedDelta) <= s.merged()
}

// write returns the value at p for modification. It has the given size, and unspecified content unless
// it is the old one.
func (s *Tables) write(p *place, t Table, size int) []byte {
	if p.found && len(p.value) == size && s.editInPlace(p, t) {
		return p.value
	}
	tr := &s.traits[t]
	if !tr.defined || size < int(tr.minValue) {
		panic(fmt.Sprintf("keyed: a value of %d bytes does not fit the layout of table %d", size, t))
	}
	s.noteChange(t)
	r, value := s.arena.add(tailFor(p.key, size), s.freshFlag(p), p.key, size)
	if p.ref != 0 {
		s.arena.kill(p.ref)
	}
	s.index.set(p.slot, p.hash, r)
	if s.bytes += int64(size - len(p.value)); !p.found {
		s.counts[t]++
		s.bytes += int64(len(p.key))
		s.noteKey(t, p.key)
		if tr.inKeySet {
			s.setBytes += s.setOf(p.key).insert(p.key)
		}
	}
	return value
}

// remove deletes the entry at p, which must exist. It may be a spilled one that was not loaded.
func (s *Tables) remove(p *place, t Table) {
	s.noteChange(t)
	s.counts[t]--
	s.bytes -= int64(len(p.key) + len(p.value))
	fresh := s.freshFlag(p)
	if p.ref != 0 {
		s.arena.kill(p.ref)
		if s.traits[t].inKeySet {
			s.removeSorted(p.key)
		}
	}
	if s.spill.active {
		r, _ := s.arena.add(tailChanged, flagDeleted|fresh, p.key, 0)
		s.index.set(p.slot, p.hash, r)
		return
	}
	s.index.remove(p.slot, p.hash)
	if fresh == 0 {
		to := tailChanged
		if s.postponed {
			to = tailPending
		}
		s.arena.add(to, flagDeleted|flagDead|flagPending, p.key, 0)
	}
}

// Get implements State.
func (s *Tables) Get(b Branch, t Table, subkey []byte) ([]byte, bool) {
	key := s.makeKey(b, t, subkey)
	if s.aboveHighest(t, key) {
		return nil, false
	}
	var p place
	s.lookUpKey(&p, b, key)
	return p.value, p.found
}

// Update implements State.
func (s *Tables) Update(b Branch, t Table, subkey []byte, size int) (value []byte, created bool) {
	var p place
	if s.lookUp(&p, b, t, subkey); !p.found {
		value = s.write(&p, t, size)
		clear(value)
		return value, true
	}
	if s.editInPlace(&p, t) {
		return p.value, false
	}
	value = s.write(&p, t, len(p.value))
	copy(value, p.value)
	return value, false
}

// Insert returns the value of an entry, which the caller must not modify. If there is none, it creates
// one of size zero bytes, which the caller may modify. Unlike Update, it adds no existing entry to the
// next delta.
func (s *Tables) Insert(b Branch, t Table, subkey []byte, size int) (value []byte, created bool) {
	var p place
	if s.lookUp(&p, b, t, subkey); p.found {
		return p.value, false
	}
	value = s.write(&p, t, size)
	clear(value)
	return value, true
}

// Put implements State.
func (s *Tables) Put(b Branch, t Table, subkey, value []byte) {
	key := s.makeKey(b, t, subkey)
	if s.config.MostlyCold && s.appendUnindexed(t, key, value) {
		return
	}
	var p place
	s.lookUpKey(&p, b, key)
	copy(s.write(&p, t, len(value)), value)
}

// create adds an entry that is known not to exist, without reading the Log.
func (s *Tables) create(b Branch, t Table, subkey []byte, size int) []byte {
	var p place
	s.locate(&p, s.makeKey(b, t, subkey))
	return s.write(&p, t, size)
}

// Delete implements State.
func (s *Tables) Delete(b Branch, t Table, subkey []byte) {
	var p place
	if s.lookUp(&p, b, t, subkey); p.found {
		s.remove(&p, t)
	}
}

// deleteExisting removes an entry that is known to exist, without reading the Log. If the entry is
// spilled, its value must be as long as like.
func (s *Tables) deleteExisting(b Branch, t Table, subkey, like []byte) {
	var p place
	if s.locate(&p, s.makeKey(b, t, subkey)); p.ref == 0 && s.maybeSpilled(b) {
		p.value, p.found = like, true
		s.spill.entries--
	}
	if p.found {
		s.remove(&p, t)
	}
}

// SetFingerprint records what the entries mean, as a hash of the schemas and definition that they were
// written for. Snapshots carry it. It has no effect in a lane other than the first.
func (s *Tables) SetFingerprint(fingerprint []byte) {
	if s.config.Lane != 0 {
		return
	}
	if old, _ := s.Get(Shared(0), tableSchema, nil); string(old) != string(fingerprint) {
		s.Put(Shared(0), tableSchema, nil, fingerprint)
	}
}

// Commit hands all changes since the last commit to the Log, as one delta, and reports whether there
// were any. If so, it calls done as Log.Append does. After an error the Tables must be discarded.
//
// Commit also frees and spills memory, so it should be called periodically even without changes. It
// invalidates all returned slices.
func (s *Tables) Commit(done func(error)) bool {
	s.spill.filters = nil // the Log may have replaced them
	if s.err != nil {
		done(s.err)
		return true
	}
	log, changed := s.config.Log, s.arena.changed()
	var delta []byte
	var withheld []uint32
	if s.postponed { // more than the lane has added, so that the parts come to an end
		withheld = s.arena.withhold(s.arena.allocated - s.growth.start + s.commitBytes())
	}
	if changed {
		s.deltas++
		delta = s.arena.seal(s.deltas, log != nil)
		s.spill.unrequested += int64(len(delta))
	}
	s.arena.dirty = append(s.arena.dirty, withheld...)
	if s.postponed {
		s.lastPostponedDelta = s.deltas
	}
	s.postponed = len(withheld) > 0
	s.reclaim(reclaimLimit(len(delta)))
	if log != nil {
		s.limitMemory()
	}
	s.index.shrink()
	s.resetGrowth()
	switch {
	case changed && log != nil:
		log.Append(delta, done)
		s.requestMerge()
	case changed:
		done(nil)
	case log != nil:
		s.requestMerge()
	}
	return changed
}

// reclaim frees the sparse chunks by moving their live records. A chunk waits while the Log still has
// entries that its tombstones hide, or while its commit is postponed. So do those after the first
// limit bytes of live records.
func (s *Tables) reclaim(limit int) {
	a, merged := &s.arena, s.merged()
	list := a.sparse
	a.sparse = nil
	for _, n := range list {
		c := &a.chunks[n]
		c.sparse = false
		if !c.isSparse() { // it was spilled, and its number may be in use again
			continue
		}
		if c.sealed < len(c.data) || c.tombs > 0 && s.spill.active && c.delta > merged || limit < 0 && c.live > 0 {
			a.noteIfSparse(n)
			continue
		}
		limit -= int(c.live)
		to, delta := tailMoved, c.delta
		if delta <= merged {
			to = tailMerged
		}
		if c.live > 0 || c.tombs > 0 {
			a.each(n, func(r ref, flags byte, key, value []byte) bool {
				hash := hashKey(key)
				slot := s.index.slotOf(hash, r)
				if flags&flagDeleted != 0 {
					s.index.remove(slot, hash)
					return true
				}
				moved, dst := a.add(to, 0, key, len(value))
				copy(dst, value)
				s.index.set(slot, hash, moved)
				a.chunks[moved.chunk()].delta = max(a.chunks[moved.chunk()].delta, delta)
				return true
			})
		}
		a.release(n, true)
	}
}

func (s *Tables) merged() uint64 {
	if s.config.Log == nil {
		return 0
	}
	return s.earlierDeltas + s.config.Log.Merged()
}
