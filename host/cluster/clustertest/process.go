// SPDX-License-Identifier: Apache-2.0

package clustertest

import (
	"context"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/state/transfertest"
)

// Process is the environment of one run of a node. The code of a crashed process shuts down in the
// background, but can no longer affect the log, the network or its node's disk.
type Process struct {
	ID          ident.Node
	Incarnation ident.Incarnation
	Log         *Log
	Network     peer.Network
	Disk        vfs.FS

	c     *Cluster
	ctx   context.Context
	kill  context.CancelFunc
	files *transfertest.Disk // after the crash, what survived it
}

// Start returns a process with the disk and the log that the node's previous one left. That one
// must have crashed.
func (c *Cluster) Start(id ident.Node) *Process {
	p := &Process{c: c, ID: id, Incarnation: 2, files: &transfertest.Disk{MemFS: vfs.NewCrashableMem()}}
	p.ctx, p.kill = context.WithCancel(c.t.Context())
	p.Network = network{c.mesh.Start(id), p}
	c.mu.Update(func() {
		applied := c.committed
		if old := c.processes[id]; old != nil {
			p.Incarnation, p.files, applied = old.Incarnation+1, old.files, old.Log.State()
		}
		p.Log = newLog(p, applied)
		c.processes[id] = p
		if c.leader == id { // a term has only one process as its leader
			c.beginTermLocked(id)
		}
	})
	p.Disk = disk{p.files, p}
	c.Work.Go(p.Log.follow)
	return p
}

// Context returns a context that ends with the crash, or with the test.
func (p *Process) Context() context.Context { return p.ctx }

// Alive reports whether Context has not ended.
func (p *Process) Alive() bool { return p.ctx.Err() == nil }

// Crash kills the process. Its disk keeps the given percentage of the unsynced writes, which seed selects.
func (p *Process) Crash(keepPercent int, seed uint64) {
	p.c.mu.Update(p.kill)
	p.c.mesh.Cut(p.ID)
	p.files = &transfertest.Disk{MemFS: p.files.Crash(keepPercent, seed)}
}

// Pause waits for the duration of an operation, and then for as long as the process is frozen.
func (p *Process) Pause(ctx context.Context, kind DelayKind) error {
	if err := osclock.Wait(ctx, p.c.Delay(p.ID, kind)); err != nil {
		return err
	}
	return p.c.mu.Await(ctx, func() bool { return !p.c.faults[p.ID].Frozen })
}

// DelayCommit implements state.Options.CommitDelay. It waits for half an fsync, so a crash can lose
// a write, or keep one that was never confirmed.
func (p *Process) DelayCommit() {
	_ = osclock.Wait(p.ctx, p.c.Delay(p.ID, FsyncDelay)/2)
}

// diskBytes is the size that a disk reports. It is small enough that the store never caches the
// free space, and large enough that it need not add up its files before each commit.
const diskBytes = 2 << 30

// disk is a file system that reports no free space under Faults.DiskFull. Its writes still succeed,
// as they do within the reserve that the store keeps.
type disk struct {
	vfs.FS
	p *Process
}

func (d disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if d.p.c.Faults(d.p.ID).DiskFull {
		return vfs.DiskUsage{TotalBytes: diskBytes, UsedBytes: diskBytes}, nil
	}
	if free := d.p.c.Faults(d.p.ID).FreeBytes; free > 0 {
		return vfs.DiskUsage{TotalBytes: diskBytes, UsedBytes: diskBytes - free, AvailBytes: free}, nil
	}
	return vfs.DiskUsage{TotalBytes: diskBytes, AvailBytes: diskBytes}, nil
}

func (d disk) Unwrap() vfs.FS { return d.FS }
