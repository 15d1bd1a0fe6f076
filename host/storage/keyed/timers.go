// SPDX-License-Identifier: Apache-2.0

package keyed

import "encoding/binary"

// There is one queue for each Clock, and one of branches by their last touch.
const (
	idleQueue  = int(tableIdle - tableTimers)
	queueCount = idleQueue + 1
)

// queue caches the earliest element of each key group. The elements are entries of the group's shared
// branch, so that they are stored, spilled and moved like all others.
type queue struct {
	// heads is nil until an element is read, because most operators have no timers.
	heads   *[Groups]head
	isStale [Groups]bool
	stale   []uint8
	// first is the group with the earliest head, and firstAt that head's time, if known is set.
	first   uint8
	firstAt int64
	known   bool
}

type head struct {
	at     int64
	branch Branch
	ok     bool
}

// headOf returns the cached head of a branch's group.
func (q *queue) headOf(b Branch) head {
	if q.heads == nil {
		return head{}
	}
	return q.heads[b.Group()]
}

func (q *queue) invalidate(group uint8) {
	if !q.isStale[group] {
		q.isStale[group] = true
		q.stale = append(q.stale, group)
	}
}

func (q *queue) added(at int64, b Branch) {
	if h := q.headOf(b); !h.ok || at < h.at || at == h.at && b < h.branch {
		q.invalidate(b.Group())
	}
}

// queueKey returns the subkey of an element. It sorts by time, branch and subkey.
func (s *Tables) queueKey(at int64, b Branch, subkey []byte) []byte {
	key := binary.BigEndian.AppendUint64(s.subkey[:0], uint64(at)^1<<63)
	s.subkey = append(binary.BigEndian.AppendUint64(key, uint64(b)), subkey...)
	return s.subkey
}

// parseElement is the inverse of queueKey.
func parseElement(key []byte) head {
	return head{int64(binary.BigEndian.Uint64(key) ^ 1<<63), Branch(binary.BigEndian.Uint64(key[8:])), true}
}

func (s *Tables) dequeue(q int, at int64, b Branch, subkey []byte) {
	s.Delete(Shared(b.Group()), tableTimers+Table(q), s.queueKey(at, b, subkey))
	if h := s.queues[q].headOf(b); h.at == at && h.branch == b {
		s.queues[q].invalidate(b.Group())
	}
}

// front returns the first element of a group, after deleting those of dropped branches.
func (s *Tables) front(q int, group uint8) (h head, subkey []byte) {
	t := tableTimers + Table(q)
	visit := func(key, _ []byte) bool {
		first := parseElement(key)
		if b := first.branch; b.id() != 0 && q != idleQueue && s.cache.key(b) == nil {
			if _, _, exists := s.storedKey(b); !exists {
				s.Delete(Shared(group), t, key)
				return s.err == nil
			}
		}
		h, subkey = first, key[16:len(key):len(key)]
		return false
	}
	if s.maybeSpilled(Shared(group)) {
		s.Scan(Shared(group), t, nil, nil, false, visit)
	} else if s.sets[group] != nil { // elements have no values, so the index need not be searched
		s.sets[group][1+q].walk(nil, nil, false, func(key []byte) ([]byte, bool) {
			return key, visit(key[prefixLen(key):], nil)
		})
	}
	return h, subkey
}

// head returns the earliest element of a queue.
func (s *Tables) head(n int) head {
	q := &s.queues[n]
	if q.heads == nil { // all groups are still stale
		if s.counts[tableTimers+Table(n)] == 0 {
			return head{}
		}
		q.heads = new([Groups]head)
	}
	for _, g := range q.stale {
		h, _ := s.front(n, g)
		q.heads[g], q.isStale[g] = h, false
		if g == q.first && (!h.ok || h.at != q.firstAt) || h.ok && (h.at < q.firstAt || !q.heads[q.first].ok) {
			q.known = false
		}
	}
	if q.stale = q.stale[:0]; !q.known {
		found := false
		for g := s.config.Lane; g < Groups; g += s.config.Lanes {
			if h := &q.heads[g]; h.ok && (!found || h.at < q.firstAt) {
				q.first, q.firstAt, found = uint8(g), h.at, true
			}
		}
		q.known = true
	}
	if s.err != nil {
		return head{}
	}
	return q.heads[q.first]
}

// SetTimer implements State.
func (s *Tables) SetTimer(t Timer) {
	key := s.queueKey(t.At, t.Branch, t.Subkey)
	if _, created := s.Insert(Shared(t.Branch.Group()), tableTimers+Table(t.Clock), key, 0); created {
		s.queues[t.Clock].added(t.At, t.Branch)
	}
}

// ClearTimer implements State.
func (s *Tables) ClearTimer(t Timer) { s.dequeue(int(t.Clock), t.At, t.Branch, t.Subkey) }

// NextTimer implements State.
func (s *Tables) NextTimer(c Clock) (at int64, ok bool) {
	if s.counts[tableTimers+Table(c)] == 0 {
		return 0, false
	}
	h := s.head(int(c))
	return h.at, h.ok
}

// PopTimer implements State. The timer's subkey is valid until the next commit.
func (s *Tables) PopTimer(c Clock, until int64) (Timer, bool) {
	h := s.head(int(c))
	if !h.ok || h.at > until {
		return Timer{}, false
	}
	s.prefetchQueue(int(c), h.branch)
	h, subkey := s.front(int(c), h.branch.Group())
	if !h.ok {
		return Timer{}, false
	}
	s.dequeue(int(c), h.at, h.branch, subkey)
	return Timer{Clock: c, At: h.at, Branch: h.branch, Subkey: subkey}, true
}
