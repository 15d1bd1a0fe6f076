// SPDX-License-Identifier: Apache-2.0

package state

import (
	"strings"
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
	r.freeInodes = func(string) (uint64, bool) { return uint64(unused - len(r.files)), true }
	defer r.release()
	adjust, write := func() { r.adjust(dir) }, func() { ballast.MakeRoom(1) }

	for _, step := range []struct {
		name      string
		unused    int
		do        func()
		held      int
		exhausted bool
	}{
		{"plenty", 1 << 20, adjust, 0, false},
		{"scarce", 1000, adjust, reservedInodes, false},
		{"another program takes the rest", reservedInodes, write, reservedInodes - inodeMargin, true},
		{"a deletion creates files", reservedInodes - 5, write, reservedInodes - 5 - inodeMargin, true},
		{"a write does not refill the reserve", 1000, write, reservedInodes - 5 - inodeMargin, false},
		{"an adjustment does", 1000, adjust, reservedInodes, false},
		{"plenty again", 1 << 20, adjust, 0, false},
	} {
		unused = step.unused
		step.do()
		if len(r.files) != step.held || r.exhausted.Load() != step.exhausted {
			t.Fatalf("%s: %d files are held, and exhausted is %v", step.name, len(r.files), r.exhausted.Load())
		}
		if step.exhausted {
			err := (&Store{dir: dir, hooks: &hooks{ballast: ballast}}).CheckHeadroom(0)
			if err == nil || !strings.Contains(err.Error(), "inodes") {
				t.Fatalf("%s: an insert gets %v", step.name, err)
			}
		}
	}
}
