// SPDX-License-Identifier: Apache-2.0

// Package usage measures the resources that processes use, for tests and benchmarks.
package usage

import (
	"runtime"
	"syscall"
	"time"
)

// CPUTime returns the user and system time used so far. Unlike elapsed time, it depends little on
// other processes.
func CPUTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Allocated returns the bytes that all goroutines allocate while f runs.
func Allocated(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// LeastAllocated is like Allocated, but repeats f up to five times until a run stays within bound,
// since other goroutines may disturb a run. It returns the lowest result.
func LeastAllocated(bound int, f func()) int {
	least := Allocated(f)
	for run := 1; run < 5 && least > bound; run++ {
		least = min(least, Allocated(f))
	}
	return least
}
