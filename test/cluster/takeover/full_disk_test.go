// SPDX-License-Identifier: Apache-2.0

//go:build linux

package takeover

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The domain has windows and no guest. Its owner cannot store what a drain would write, so only a
// failover lets the windows close again.
func TestWindowsFailOverFromAFullDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	if os.Getenv(insideVariable) == "" {
		if exec.Command("unshare", "--mount", "mount", "-t", "tmpfs", "tmpfs", t.TempDir()).Run() != nil {
			t.Skip("needs the privilege to mount a file system")
		}
		runInNamespace(t, "--mount")
		return
	}
	c := startCluster(t, 3, withoutFailovers, func(_ int, o *nodes.Options) {
		disk := filepath.Dir(o.Data)
		nodes.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=1g"))
		t.Cleanup(func() { nodes.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	})
	f := c.spreadInput("sums")
	c.do("CREATE DOMAIN sums")
	f.do(fmt.Sprintf(windowGraph, f.domain, 1) + "START")
	c.heals()
	f.closesWindows()

	// The space that remains is below the reserve of keyed state, and enough for the Raft log.
	full := c.owner(f.domain)
	filler := fillDisk(t, filepath.Dir(full.Options.Data), 48<<20)
	nodes.Eventually(t, "the domain fails over", func() bool {
		return strings.Contains(c.logs(), "failover: "+full.Name+" has a full disk")
	})
	if c.owner(f.domain) == full {
		t.Fatalf("%s still owns the domain", full.Name)
	}
	f.closesWindows()
	if d := f.describe("WINDOW PROCESSOR sums"); d.Counting != "exact" || d.State.Late != 0 {
		t.Fatalf("after the failover: %+v", d)
	}

	// With free space, the node recovers without a restart.
	nodes.NoError(t, os.Remove(filler))
	nodes.Eventually(t, full.Name+" is ready", func() bool {
		status, _ := full.TryGet("/readyz")
		return status == 200
	})
	c.heals()
	f.closesWindows()
}

// fillDisk writes a file in dir until the file system has at most free bytes left, and returns its path.
func fillDisk(t *testing.T, dir string, free uint64) string {
	file, err := os.Create(filepath.Join(dir, "filler"))
	nodes.NoError(t, err)
	defer file.Close()
	block := make([]byte, 1<<20)
	for {
		var disk syscall.Statfs_t
		nodes.NoError(t, syscall.Statfs(dir, &disk))
		if disk.Bavail*uint64(disk.Bsize) <= free {
			return file.Name()
		}
		_, err = file.Write(block)
		nodes.NoError(t, err)
	}
}
