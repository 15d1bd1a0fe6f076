// SPDX-License-Identifier: Apache-2.0

package state

import (
	"log/slog"
	"strings"
	"syscall"
	"testing"
)

func TestInodeReserveServesDeletionsAndRejectsInserts(t *testing.T) {
	dir, ballast := t.TempDir(), new(Ballast)
	if f, err := createUnnamed(dir); err != nil {
		t.Skip("the file system has no unnamed files:", err)
	} else {
		f.Close()
	}
	r, unused := &ballast.inodes, 0 // unused includes those of the reserve
	r.countFree = func(string) (uint64, bool) { return uint64(unused - len(r.files)), true }
	defer r.release()
	h := &hooks{log: slog.New(slog.DiscardHandler), latch: newLatch(), ballast: ballast}
	h.waitsForSpace.Store(true)
	adjust := func() { r.adjust(dir) }
	write := func() { // its first attempt fails
		var result error = syscall.ENOSPC
		h.changeWithSpace("create", 0, func() (err error) {
			err, result = result, nil
			return err
		})
	}

	for _, step := range []struct {
		name      string
		unused    int
		do        func()
		held      int
		exhausted bool
	}{
		{"plenty", 1 << 20, adjust, 0, false},
		{"scarce", 1000, adjust, reservedInodes, false},
		{"a write fails for lack of space", 1000, write, reservedInodes, false},
		{"another program takes the rest", reservedInodes, adjust, reservedInodes, true},
		{"a deletion creates a file", reservedInodes, write, reservedInodes - 1, true},
		{"that program frees its inodes", 1000, adjust, reservedInodes, false},
		{"plenty again", 1 << 20, adjust, 0, false},
		{"the file system reports none, but creates files", 0, adjust, 0, false},
	} {
		unused = step.unused
		step.do()
		if len(r.files) != step.held || r.exhausted.Load() != step.exhausted {
			t.Fatalf("%s: %d files are held, and exhausted is %v", step.name, len(r.files), r.exhausted.Load())
		}
		if step.exhausted {
			err := (&Store{dir: dir, hooks: h}).CheckHeadroom(0)
			if err == nil || !strings.Contains(err.Error(), "inodes") {
				t.Fatalf("%s: an insert gets %v", step.name, err)
			}
		}
	}
}
