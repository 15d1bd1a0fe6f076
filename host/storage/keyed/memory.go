// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"math"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Memory stores the state of one operator in memory, for tests and simulations. Neither it nor its logs
// are safe for concurrent use.
type Memory struct {
	// Manual makes deltas wait for Sync. Otherwise they are durable at once.
	Manual bool
	// Limit is the memory that each lane may use before it spills. Zero means no limit.
	Limit int64

	keys     keySet
	values   map[string][]byte
	waiting  []memoryDelta
	unmerged []memoryDelta
	bytes    int // of unmerged
	opened   int
}

type memoryDelta struct {
	log   *memoryLog
	delta []byte
	done  func(error)
}

// NewMemory returns an empty store.
func NewMemory() *Memory { return &Memory{values: make(map[string][]byte)} }

// Open returns one Log per lane. To earlier logs it is a crash: their waiting deltas are lost without
// a callback, and later ones fail.
func (m *Memory) Open(lanes int) []Log {
	m.waiting = nil
	m.opened++
	m.Compact()
	logs := make([]Log, lanes)
	for i := range logs {
		logs[i] = &memoryLog{m: m, opened: m.opened}
	}
	return logs
}

// Waiting returns the number of deltas that wait for Sync.
func (m *Memory) Waiting() int { return len(m.waiting) }

// Sync makes up to n of the oldest waiting deltas durable, and calls their callbacks.
func (m *Memory) Sync(n int) {
	for ; n > 0 && len(m.waiting) > 0; n-- {
		d := m.waiting[0]
		m.waiting, m.unmerged = m.waiting[1:], append(m.unmerged, d)
		if m.bytes += len(d.delta); m.bytes > 4<<20 {
			m.Compact()
		}
		d.done(nil)
	}
}

// Compact merges the durable deltas.
func (m *Memory) Compact() {
	var merger Merger
	for _, d := range m.unmerged {
		if err := merger.Add(d.delta); err != nil {
			panic(err)
		}
		d.log.merged++
	}
	m.unmerged, m.bytes = nil, 0
	if merger.Cutoffs != nil {
		for key, value := range m.values {
			if merger.Cutoffs.Expired([]byte(key), value) {
				m.keys.remove([]byte(key))
				delete(m.values, key)
			}
		}
	}
	_ = merger.Merge(func(key, value []byte, deleted bool) error {
		_, exists := m.values[string(key)]
		switch {
		case deleted && exists:
			m.keys.remove(key)
			delete(m.values, string(key))
		case !deleted:
			if m.values[string(key)] = bytes.Clone(value); !exists {
				m.keys.insert(key)
			}
		}
		return nil
	})
}

type memoryLog struct {
	m      *Memory
	opened int
	merged uint64
}

func (l *memoryLog) Append(delta []byte, done func(error)) {
	if l.opened != l.m.opened {
		done(fault.New(fault.StateClosed, "keyed", ident.Ref{}, "the state was opened again", nil))
		return
	}
	if l.m.waiting = append(l.m.waiting, memoryDelta{l, delta, done}); !l.m.Manual {
		l.m.Sync(math.MaxInt)
	}
}

func (l *memoryLog) Merged() uint64 { return l.merged }
func (l *memoryLog) Compact()       { l.m.Compact() }
func (l *memoryLog) Close()         {}

func (l *memoryLog) Get(dst, key []byte) ([]byte, bool, error) {
	value, ok := l.m.values[string(key)]
	return append(dst, value...), ok, nil
}

func (l *memoryLog) Scan(from, to []byte, descending bool, yield func(key, value []byte) bool) error {
	l.m.keys.walk(from, to, descending, func(key []byte) ([]byte, bool) {
		return key, yield(key, l.m.values[string(key)])
	})
	return nil
}

func (l *memoryLog) Allowance(int64) int64 {
	if l.m.Limit == 0 {
		return math.MaxInt64
	}
	return l.m.Limit
}
