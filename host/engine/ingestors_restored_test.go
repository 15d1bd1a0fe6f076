// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

func TestSeekOfARestoredDomainDiffersFromTheOriginal(t *testing.T) {
	seek := func(revision ident.Revision, restore byte) uint64 {
		d := &registry.Domain{Seek: registry.Seek{Revision: revision}}
		d.Restore.Reference[15] = restore
		return startOf(d, 1).Seek
	}
	if seek(9, 0) != 9 || seek(0, 1) != 0 {
		t.Error("stored positions would be discarded without a new START AT")
	}
	if again := seek(9, 1); again == seek(9, 0) || again == seek(9, 2) || again == seek(10, 1) {
		t.Error("a START AT would keep the positions of another")
	}
}
