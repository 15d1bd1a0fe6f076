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
	// inodeMargin is how many stay free for the Raft log, which cannot wait for them.
	inodeMargin = 8
)

// An inodeReserve holds empty, unnamed files. If another program takes all other inodes, inserts are rejected,
// and deletions use these. It is safe for concurrent use.
type inodeReserve struct {
	// exhausted means that too few inodes are left for the reserve and its margins.
	exhausted atomic.Bool
	held      atomic.Bool // files is not empty

	mu    sync.Mutex
	dir   string
	files []*os.File
	// freeInodes replaces the function of that name in tests.
	freeInodes func(dir string) (free uint64, ok bool)
}

// makeRoom closes files until inodeMargin inodes are free.
func (r *inodeReserve) makeRoom() {
	if !r.held.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resizeLocked(len(r.files))
}

// adjust fills the reserve in dir as far as the free inodes allow, or empties it if they are plentiful.
func (r *inodeReserve) adjust(dir string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dir = dir
	r.resizeLocked(reservedInodes)
}

// release empties the reserve.
func (r *inodeReserve) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resizeLocked(0)
}

// resizeLocked holds as many files as leave inodeMargin free, but at most limit.
func (r *inodeReserve) resizeLocked(limit int) {
	count := freeInodes
	if r.freeInodes != nil {
		count = r.freeInodes
	}
	free, limited := count(r.dir)
	available, wanted := int(min(free, scarceInodes))+len(r.files), 0
	if limited && available < scarceInodes {
		wanted = min(max(available-inodeMargin, 0), limit)
	}
	r.exhausted.Store(limited && available < reservedInodes+2*inodeMargin)

	for len(r.files) > wanted {
		last := len(r.files) - 1
		_ = r.files[last].Close() // it has no contents
		r.files = r.files[:last]
	}
	for len(r.files) < wanted {
		file, err := createUnnamed(r.dir)
		if err != nil { // the next adjustment tries again
			break
		}
		r.files = append(r.files, file)
	}
	r.held.Store(len(r.files) > 0)
}
