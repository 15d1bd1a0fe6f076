// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/observe/history"
	"github.com/nervix-go/nervix/host/observe/inspect"
	"github.com/nervix-go/nervix/host/registry"
)

// procTick is the unit of CPU times in /proc.
const procTick = 10 * time.Millisecond

func (n *Node) openMonitor() {
	opened := osclock.Mono()
	n.monitor = history.New(history.Config{
		Node: n.dir.Identity().Node, States: n.raft, Network: n.network, Liveness: n.liveness,
		Shards: n.engine.Sample, Report: func() *history.Report { return n.historyReport(osclock.Mono().Sub(opened)) },
		File: filepath.Join(n.dir.Path(), "history"), Log: n.options.Log,
	})
}

func (n *Node) listDomains(ctx context.Context, s *registry.State, user ident.Name) control.Inspection {
	return inspect.ListDomains(s, user, n.monitor.Health(ctx, s.SeenBy(user)), n.Incomplete)
}

func (n *Node) historyReport(uptime time.Duration) *history.Report {
	r := &history.Report{
		Incarnation: n.dir.Incarnation(), Uptime: uptime, Shards: n.engine.Sample(),
		Halted: map[ident.Domain]string{}, Usage: machineUsage(n.dir.Path()),
	}
	for name := range n.raft.State().Domains {
		if err := n.engine.Failure(name); err != nil {
			r.Halted[name] = err.Error()
		}
	}
	addProcessUsage(r, os.Getpid())
	for _, c := range n.plugins.Status() {
		addProcessUsage(r, c.PID)
	}
	restarts := n.plugins.Restarts()
	for _, kind := range slices.Sorted(maps.Keys(restarts)) {
		r.Processes = append(r.Processes, history.Process{Connector: kind, Restarts: uint64(restarts[kind])})
	}
	for _, p := range n.models.Status() {
		addProcessUsage(r, p.PID)
		r.Processes = append(r.Processes, history.Process{Inferencer: p.Ref, Restarts: p.Restarts})
	}
	return r
}

// addProcessUsage adds the CPU time and resident memory of a process, unless it has ended. The time
// includes that of ended children, so the sum does not drop when a connector exits.
func addProcessUsage(r *history.Report, pid int) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return
	}
	stat, err := process.Stat()
	if err != nil {
		return
	}
	r.CPUTime += time.Duration(int(stat.UTime+stat.STime)+stat.CUTime+stat.CSTime) * procTick
	r.Usage.Memory += uint64(stat.ResidentMemory())
}

// machineUsage returns the limits of the process, and the usage of the file system that holds dir.
// Unknown values are zero.
func machineUsage(dir string) history.Usage {
	usage := history.Usage{CPULimit: float64(runtime.GOMAXPROCS(0))}
	usage.MemoryLimit, _ = memlimit.FromSystem()
	if limit, err := memlimit.FromCgroup(); err == nil {
		usage.MemoryLimit = min(usage.MemoryLimit, limit)
	}
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) == nil {
		usage.Disk = (fs.Blocks - fs.Bfree) * uint64(fs.Bsize)
		usage.DiskLimit = usage.Disk + fs.Bavail*uint64(fs.Bsize) // without the blocks reserved for root
	}
	return usage
}
