// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"bytes"
	"slices"
	"sort"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// A page grows beyond about pageRows and pageBytes only if a single result needs more.
	pageRows  = 4096
	pageBytes = 4 << 20
	// rowOverhead is the approximate memory of a row in a page, apart from its stored bytes.
	rowOverhead = 160
	// workPerStep bounds the rows that one step visits for its results.
	workPerStep = 1 << 21
	chunkBytes  = 64 << 10
)

// An arena holds copies of byte strings in chunks, so that growing it moves none of them.
type arena struct {
	chunk []byte
	size  int
}

// reset invalidates all copies.
func (a *arena) reset() { a.chunk, a.size = a.chunk[:0], 0 }

func (a *arena) copy(b []byte) []byte {
	a.size += len(b)
	if len(b) > chunkBytes/8 {
		return bytes.Clone(b)
	}
	if len(b) > cap(a.chunk)-len(a.chunk) {
		a.chunk = make([]byte, 0, chunkBytes)
	}
	start := len(a.chunk)
	a.chunk = append(a.chunk, b...)
	return slices.Clip(a.chunk[start:])
}

// A page is consecutive rows of a partition in memory, without the absent ones.
type page struct {
	partition *partition
	rows      []storedRow
	arena     arena
	// The rows have the subkeys in [from, to).
	from, to []byte
	// next is the index of the row whose result is computed next.
	next int
	// atStart and atEnd report that no more rows can be loaded on that side.
	atStart, atEnd bool
	// Rows at or after the watermark are not loaded. It is never if all rows of the partition have arrived.
	// pendingTime is the event time of the first such row, or never.
	watermark, pendingTime int64

	// group has the number of each row's peer group, and groupStarts the index of each group's first row.
	group, groupStarts []int32

	// suspended means that the page is kept for the next step, which continues at next.
	suspended bool
	branch    keyed.Branch
	// work counts the rows that this step has visited.
	work int
}

// reset empties the page, and places it before a subkey, or at the start if that is empty.
func (g *page) reset(p *partition, subkey []byte, watermark int64) {
	g.atStart, g.atEnd = len(subkey) == 0, false
	if g.atStart {
		subkey = p.key
	}
	clear(g.rows)
	g.rows = g.rows[:0]
	g.arena.reset()
	g.from = append(g.from[:0], subkey...)
	g.to = append(g.to[:0], subkey...)
	g.partition, g.branch = p, p.branch
	g.watermark, g.pendingTime = watermark, never
	g.next, g.suspended = 0, false
}

// resume reports whether the page was suspended in the given partition, and ends the suspension.
func (g *page) resume(p *partition) bool {
	resumed := g.suspended && g.branch == p.branch && bytes.HasPrefix(g.from, p.key)
	g.suspended = false
	return resumed
}

func (g *page) size() int { return g.arena.size + len(g.rows)*rowOverhead }

// extendBack loads up to n earlier rows. Like extendForward, it at most doubles the size of a large page.
func (g *page) extendBack(s *stateful.Step, n int) {
	old, limit := len(g.rows), g.size()+max(g.size(), pageBytes)
	g.atStart = true
	s.Scan(g.branch, sortedRows, g.partition.key, g.from, true, func(subkey, value []byte) bool {
		g.add(subkey, value)
		g.atStart = len(g.rows)-old < n && g.size() < limit
		return g.atStart
	})
	// The new rows follow the old ones, and are in descending order.
	slices.Reverse(g.rows[:old])
	slices.Reverse(g.rows)
	if added := len(g.rows) - old; added > 0 {
		g.next += added
		g.from = append(g.from[:0], g.rows[0].subkey...)
	}
}

// extendForward loads up to n later rows.
func (g *page) extendForward(s *stateful.Step, n int) {
	old, limit := len(g.rows), g.size()+max(g.size(), pageBytes)
	g.atEnd = true
	s.Scan(g.branch, sortedRows, g.to, g.partition.end, false, func(subkey, value []byte) bool {
		g.add(subkey, value)
		g.atEnd = g.pendingTime != never || len(g.rows)-old < n && g.size() < limit
		return g.atEnd && g.pendingTime == never
	})
	if len(g.rows) > old {
		g.to = successor(g.to, g.rows[len(g.rows)-1].subkey)
	}
}

func (g *page) add(subkey, value []byte) {
	g.work++
	var weight, eventTime int64
	cutVarints(value, &weight, &eventTime)
	switch {
	case weight <= 0:
	case eventTime >= g.watermark && bytes.Compare(subkey, g.to) >= 0:
		g.pendingTime = eventTime
	default:
		g.rows = append(g.rows, decodeRow(g.arena.copy(subkey), g.arena.copy(value)))
	}
}

// indexGroups numbers the peer groups. It must be called after rows were loaded.
func (g *page) indexGroups() {
	g.group, g.groupStarts = g.group[:0], g.groupStarts[:0]
	for i := range g.rows {
		if i == 0 || !g.rows[i].isPeer(&g.rows[i-1]) {
			g.groupStarts = append(g.groupStarts, int32(i))
		}
		g.group = append(g.group, int32(len(g.groupStarts)-1))
	}
}

// groupStart returns the index of the first row of the peer group that lies offset groups after row i's.
// It is limited to the page.
func (g *page) groupStart(i, offset int) int {
	group := max(int(g.group[i])+offset, 0)
	if group >= len(g.groupStarts) {
		return len(g.rows)
	}
	return int(g.groupStarts[group])
}

// search returns the index of the first row whose key is at least limit, or above it if after is set.
func (g *page) search(key operand, limit []byte, after bool) int {
	return sort.Search(len(g.rows), func(i int) bool {
		order := bytes.Compare(g.rows[i].operand(key), limit)
		return order > 0 || order == 0 && !after
	})
}

// shouldYield is Step.ShouldYield, and also ends a step that has computed much but changed little.
func (g *page) shouldYield(s *stateful.Step) bool {
	if g.work >= workPerStep || s.Err != nil {
		s.Yield()
	}
	return s.ShouldYield()
}

// isOversized reports whether the page holds much memory that the next step does not need.
func (g *page) isOversized() bool {
	return !g.suspended && (cap(g.rows) > 4*pageRows || g.size() > 2*pageBytes)
}

func (g *page) endStep() {
	g.work = 0
	if g.isOversized() {
		*g = page{}
	}
}
