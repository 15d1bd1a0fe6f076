// SPDX-License-Identifier: Apache-2.0

package state

import (
	"os"
	"sync"
	"sync/atomic"
)

const (
	// reservedInodes are held while the file system has fewer than scarceInodes.
	reservedInodes = 64
	scarceInodes   = 1 << 16
	// inodeMargin is how many inserts leave free in addition. The Raft log cannot wait for them.
	inodeMargin = 8
)

// An inodeReserve holds empty, unnamed files. If another program takes all other inodes, inserts are rejected,
// and deletions use these. That program may keep creating files, so each is freed only when it is needed.
// An inodeReserve is safe for concurrent use.
type inodeReserve struct {
	// exhausted means that too few inodes are left for the reserve and its margin.
	exhausted atomic.Bool

	mu    sync.Mutex
	dir   string
	files []*os.File
	// countFree replaces freeInodes in tests.
	countFree func(dir string) (free uint64, ok bool)
}

// adjust fills the reserve in dir as far as the margin allows, or empties it if inodes are plentiful.
func (r *inodeReserve) adjust(dir string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dir = dir
	free := r.freeLocked()
	available := free + len(r.files)
	if available >= scarceInodes {
		r.shrinkLocked(0)
		r.exhausted.Store(false)
		return
	}
	for ; len(r.files) < reservedInodes && free > inodeMargin; free-- {
		file, err := createUnnamed(dir)
		if err != nil { // the next adjustment tries again
			break
		}
		r.files = append(r.files, file)
	}

	// Some file systems have no limit, but report no free inodes.
	exhausted := available < reservedInodes+inodeMargin
	if available == 0 {
		file, err := createUnnamed(dir)
		exhausted = isOutOfSpace(err)
		_ = file.Close() // it may be nil
	}
	r.exhausted.Store(exhausted)
}

// freeOne frees an inode if the file system has no other, and reports whether it did.
func (r *inodeReserve) freeOne() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.files) == 0 || r.freeLocked() > 0 {
		return false
	}
	r.shrinkLocked(len(r.files) - 1)
	r.exhausted.Store(true)
	return true
}

// release empties the reserve.
func (r *inodeReserve) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shrinkLocked(0)
}

// freeLocked returns the number of free inodes, but at most scarceInodes.
func (r *inodeReserve) freeLocked() int {
	countFree := freeInodes
	if r.countFree != nil {
		countFree = r.countFree
	}
	free, limited := countFree(r.dir)
	if !limited {
		return scarceInodes
	}
	return int(min(free, scarceInodes))
}

func (r *inodeReserve) shrinkLocked(count int) {
	for _, file := range r.files[count:] {
		_ = file.Close() // it has no contents
	}
	r.files = r.files[:count]
}
