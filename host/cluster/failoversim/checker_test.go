// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"cmp"
	"math/big"
	"sync"

	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// checker checks the safety invariants and keeps a trace up to the first violation. It observes only
// the connectors, the guest and the log, not the engine's own view. It is safe for concurrent use.
type checker struct {
	trace *clustertest.Trace

	mu      sync.Mutex
	sinks   map[*sink]bool
	written big.Int     // the set of rows in the sink
	partner map[int]int // for each row that the window has emitted, the other row of its pair
	report  report
}

// report is the result of a run so far.
type report struct {
	violation string
	// Rows 1 to acknowledged were acknowledged at the source.
	acknowledged, failovers, moves int
}

func newChecker() *checker {
	return &checker{trace: clustertest.NewTrace(), sinks: map[*sink]bool{}, partner: map[int]int{}}
}

func (k *checker) result() report {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := k.report
	r.violation = k.trace.Violation()
	return r
}

// using checks that no other node can write while s can. It does not wait for two writes to collide,
// which would miss most short overlaps.
func (k *checker) using(s *sink) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.sinks[s] {
		k.sinks[s] = true
		k.logf("%v opens the sink of %v", s.p.id, s.emitter)
	}
	for other := range k.sinks {
		if other.emitter == s.emitter && other.p.id != s.p.id && other.canWrite() && s.canWrite() {
			k.failf("two writers: %v uses the sink while %v can write to it", s.p.id, other.p.id)
		}
	}
}

// wrote checks that the window counts each row once. A pair may be redelivered, but not changed.
func (k *checker) wrote(rows []output) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, row := range rows {
		n, m := row.N, row.M
		switch {
		case m == 0:
			k.written.SetBit(&k.written, n, 1)
		case n == m || cmp.Or(k.partner[n], m) != m || cmp.Or(k.partner[m], n) != n:
			k.failf("counted twice: rows %d and %d are a pair, but were paired with %d and %d",
				n, m, k.partner[n], k.partner[m])
		default:
			k.partner[n], k.partner[m] = m, n
		}
	}
}

// paired reports whether the window has emitted all rows up to position.
func (k *checker) paired(position int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for row := 1; row <= position; row++ {
		if k.partner[row] == 0 {
			return false
		}
	}
	return true
}

// acknowledged checks that the sink has all rows up to position.
func (k *checker) acknowledged(n ident.Node, position int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for row := k.report.acknowledged + 1; row <= position; row++ {
		k.report.acknowledged = row
		if k.written.Bit(row) == 0 {
			k.failf("lost row: %v acknowledged row %d, which is not in the sink", n, row)
		}
	}
}

// resumed checks that a stored position covers all acknowledged rows.
func (k *checker) resumed(n ident.Node, position int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.logf("%v resumes after row %d", n, position)
	if position < k.report.acknowledged {
		k.failf("lost position: %v resumes after row %d, but %d was acknowledged", n, position, k.report.acknowledged)
	}
}

// processing checks that the state of a branch has all its rows up to position.
func (k *checker) processing(n ident.Node, branch int, seen *big.Int, position int) {
	for row := 1; row <= position; row++ {
		if branchOf(row) == branch && seen.Bit(row) == 0 {
			k.failf("lost state: branch %d on %v lacks row %d at position %d", branch, n, row, position)
		}
	}
}

// committed records changes of ownership, and checks that no failover resets state.
func (k *checker) committed(prev, next *registry.State) {
	for sh := range next.Shards() {
		if old, existed := prev.Shard(sh.ID); existed && old.Domain != sh.Domain {
			k.shardChanged(next.Revision, old, sh)
		}
	}
}

func (k *checker) shardChanged(revision ident.Revision, old, sh registry.Shard) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.logf("revision %d: shard %d running=%v owner=%v forced=%v recovering=%v successor=%v replicas=%v %s",
		revision, sh.ID.Shard, sh.Running(), sh.Owner(), sh.Forced, sh.Recovering, sh.Domain.Relocation, sh.Replicas, sh.Reason)
	switch {
	case sh.OwnerEpoch == old.OwnerEpoch:
	case sh.Forced:
		k.report.failovers++
	default:
		k.report.moves++
	}
	for _, r := range sh.Recovered {
		if len(r.Resets) > 0 {
			k.failf("lost state: the failover to %v reset %v", sh.Owner(), r.Resets)
		}
	}
}

func (k *checker) logf(format string, args ...any)  { k.trace.Logf(format, args...) }
func (k *checker) failf(format string, args ...any) { k.trace.Failf(format, args...) }
