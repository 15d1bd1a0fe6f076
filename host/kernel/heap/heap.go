// SPDX-License-Identifier: Apache-2.0

// Package heap reports the size of the Go heap, so that limits can follow the memory of a node.
package heap

import (
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// collectorSlack is the number of bytes by which the collector's limit is less than Limit.
var collectorSlack atomic.Int64

// Limit returns the soft limit of the heap in bytes. A node sets it at its start; in other programs
// it is math.MaxInt64 unless GOMEMLIMIT is set.
func Limit() int64 { return debug.SetMemoryLimit(-1) + collectorSlack.Load() }

// SetLimit sets Limit, and makes the collector aim at slack bytes less. It must be called before the
// limit is in use.
func SetLimit(limit, slack int64) {
	collectorSlack.Store(slack)
	debug.SetMemoryLimit(limit - slack)
}

// Room returns how many bytes one payload may occupy while it is processed. That is a sixth of the
// heap, and less while the heap is filling up, so that several workers together cannot exhaust it.
func Room() int64 {
	limit := Limit()
	free := limit - read("/gc/heap/live:bytes")
	return min(limit/6, max(free/4, limit/32))
}

// Allocated returns the bytes that the process has allocated since its start, including freed ones.
func Allocated() int64 { return read("/gc/heap/allocs:bytes") }

// InUse returns the bytes of all objects, including garbage that has not been collected.
func InUse() int64 { return read("/memory/classes/heap/objects:bytes") }

func read(metric string) int64 {
	sample := []metrics.Sample{{Name: metric}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
