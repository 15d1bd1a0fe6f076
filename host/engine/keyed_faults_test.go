// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

// fillingDisk reports no free space while full is set.
type fillingDisk struct {
	vfs.FS
	full atomic.Bool
}

func (d *fillingDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if d.full.Load() {
		return vfs.DiskUsage{TotalBytes: 100 << 30}, nil
	}
	return vfs.DiskUsage{TotalBytes: 100 << 30, AvailBytes: 50 << 30}, nil
}

func TestFullDiskAcknowledgesNothingUntilThereIsSpace(t *testing.T) {
	bubble(t, func(n *node) {
		disk := &fillingDisk{FS: n.fs}
		n.close()
		n.fs = disk
		n.open()
		n.must(install(n.e, nil, n.state))
		src := n.run(windowed, item("a", 1))

		disk.full.Store(true)
		src.Add(item("a", 2))
		pass(time.Minute)
		if acks := src.Acks(); len(acks) != 1 || !strings.Contains(n.logs.String(), "free space") {
			t.Fatalf("acknowledged %v on a full disk\n%s", acks, n.logs)
		}
		if restarts := strings.Count(n.logs.String(), "the domain restarts"); restarts > 100 {
			t.Errorf("%d restarts in a minute", restarts)
		}
		disk.full.Store(false)
		pass(sumWidth)
		n.wantResults(item("a", 3))
	})
}

func TestOldGraphResumesAfterADrainTimeout(t *testing.T) {
	bubble(t, func(n *node) {
		src := n.run(windowed, item("a", 1))
		n.sink.Do(func() { n.sink.Respond = silent })
		pass(sumWidth)
		src.Add(item("a", 2))
		pass(time.Second)
		n.waitForSinks()
		err := n.change(model.LevelEntityPause, strings.ReplaceAll(windowed, "5m DURATION", "1m DURATION"))
		if fault.CauseOf(err) != fault.DrainTimedOut || !strings.Contains(err.Error(), "sink") {
			t.Fatalf("a change with a blocked sink returned %v", err)
		}
		n.sink.Do(func() { n.sink.Respond = nil })
		for _, attempt := range n.sink.Attempts() {
			n.sink.Answer(attempt.Number, nodetest.All(attempt))
		}
		src.Add(item("a", 4))
		pass(sumWidth)
		if got := slices.Compact(n.emitted()); !slices.Equal(got, []string{item("a", 1), item("a", 6)}) {
			t.Errorf("emitted %q\n%s", got, n.logs)
		}
	})
}
