// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nervix-go/nervix/host/registry"
)

func TestUsage(t *testing.T) {
	// req: M-014
	c := newCluster(t, 1)
	l := c.logs[1]
	snapshotAfter := func(index uint64) uint64 {
		c.await("a snapshot", func() bool {
			c.commit(1, &registry.ObserveClock{})
			return l.Usage().Snapshot > index
		})
		return l.Usage().Snapshot
	}
	first := snapshotAfter(0)
	// Dragonboat pins a snapshot like this while it sends it.
	pinned, sending := l.reader.Snapshot(), &transfer{out: outgoing{t: l.transport}}
	l.transport.sending.Store(sending, pinned.Index)
	snapshotAfter(max(first, pinned.Index))
	if u := l.Usage(); u.Pinned != 1 || u.Readers != 1 {
		t.Errorf("during a transfer: %+v", u)
	}
	sending.Close()
	if u := l.Usage(); u.Pinned != 0 || u.Readers != 0 || u.Unreferenced == 0 {
		t.Errorf("after a transfer: %+v", u)
	}
	c.check(pinned.Unref())
	c.await("Usage has not pinned the old snapshot", func() bool {
		_, err := os.Stat(filepath.Dir(pinned.Filepath))
		return err != nil && l.Usage().Unreferenced == 0
	})

	// The election after a restart appends an entry that is never applied.
	c.stop(1)
	c.start(1)
	c.await("nothing is unapplied", func() bool {
		u := c.logs[1].Usage()
		return u.Unapplied == 0 && u.Last > uint64(c.logs[1].State().Revision)
	})
}
