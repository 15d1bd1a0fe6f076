// SPDX-License-Identifier: Apache-2.0

package transfertest

import (
	"math/rand/v2"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Disk is a file system in memory that can lose power while a store merges. MemFS.Link takes its read lock
// twice, and so deadlocks if CrashClone asks for the write lock in between. Disk keeps them apart.
type Disk struct {
	*vfs.MemFS
	mu sync.Mutex
}

// Link implements vfs.FS.
func (d *Disk) Link(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.MemFS.Link(from, to)
}

// Crash returns what a power loss would leave, with a percentage of the unsynced data.
func (d *Disk) Crash(percent int, seed uint64) *vfs.MemFS {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(seed, 0))})
}
