// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Watching keeps a deleted file on disk, so both the time and the number of files are bounded.
const (
	// watchFor is how long a file is watched, unless it is then known to have a writer.
	watchFor = 10 * time.Minute
	// maxWatched is the number of files that one source watches. The oldest makes room for another.
	maxWatched = 16
)

// lateWrites detects records that are appended to a rotated file after the source has left it.
//
// A source leaves such a file when it has not grown for lateFor, even if a program may still have it open.
// For example, a server that is not told to reopen app.log keeps writing to app.log.1. The source therefore
// keeps a descriptor of the file, and reports a gap if it grows.
type lateWrites []watchedFile

type watchedFile struct {
	file *os.File
	// path is the name under which it was read, and size is how many bytes were read.
	path  string
	size  int64
	until vtime.Mono
}

// watch adds a file that has been read up to size, unless it cannot grow. The caller still closes f.
func (w *lateWrites) watch(f *input, path string, size int64, now vtime.Mono) {
	if f == nil || f.packed() || unwritten(f.raw) {
		return
	}
	fd, err := unix.FcntlInt(f.raw.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil { // the remaining descriptors are needed for reading
		return
	}
	if len(*w) == maxWatched {
		(*w)[:1].close()
		*w = (*w)[1:]
	}
	*w = append(*w, watchedFile{os.NewFile(uintptr(fd), path), path, size, now.Add(watchFor)})
}

// check adds a gap for each file that has grown. It stops watching those, the expired ones, and those that the
// source reads again.
func (w *lateWrites) check(gaps *gapList, now vtime.Mono, isRead func(inode) bool) {
	*w = slices.DeleteFunc(*w, func(one watchedFile) bool {
		info, err := one.file.Stat()
		switch {
		case err != nil, isRead(beside{info: info}.inode()):
		case info.Size() > one.size:
			gaps.add("%s: a program kept writing to the file after it was rotated or deleted, and those records "+
				"are not read; make the program reopen its file at each rotation", one.path)
		case now.Before(one.until), beingWritten(one.file):
			return false
		}
		_ = one.file.Close() // it was only read
		return true
	})
}

func (w lateWrites) close() {
	for _, one := range w {
		_ = one.file.Close() // it was only read
	}
}

// passedWatches holds the lateWrites of an ingestor between two of its sources, because a single source ends at
// each rotation. It is safe for concurrent use.
type passedWatches struct {
	mu         sync.Mutex
	byIngestor map[string]lateWrites
}

// exchange stores w, which may be nil, and returns what was stored for the ingestor. The caller owns that.
func (p *passedWatches) exchange(ingestor string, w lateWrites) lateWrites {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byIngestor == nil {
		p.byIngestor = make(map[string]lateWrites)
	}
	stored := p.byIngestor[ingestor]
	delete(p.byIngestor, ingestor)
	if len(w) > 0 {
		p.byIngestor[ingestor] = w
	}
	return stored
}
