// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// backupSchedule is the `nervix backup --every` beside each node.
type backupSchedule struct {
	// place is the directory of the incremental backups.
	place string
	// stop kills the processes and waits for them. It can be called again.
	stop func()
}

// startBackups takes an incremental backup each minute if the trial takes two hours, and keeps ten.
func (tr *trial) startBackups() {
	t, place, every := tr.t, tr.t.TempDir(), max(*duration/120, 30*time.Second).Round(time.Second)
	var processes []*os.Process
	var running sync.WaitGroup
	stopping := make(chan struct{})
	tr.backups = backupSchedule{place, sync.OnceFunc(func() {
		close(stopping)
		for _, p := range processes {
			_ = p.Kill()
		}
		running.Wait()
	})}
	t.Cleanup(tr.backups.stop)
	for _, n := range tr.Nodes {
		c := nodes.NervixCommand(t, n, "backup", "cluster", "--incremental", "--output", place,
			"--every", every.String(), "--keep", (10 * every).String())
		c.Stderr = t.Output()
		nodes.NoError(t, c.Start())
		processes = append(processes, c.Process)
		running.Go(func() {
			err := c.Wait()
			select {
			case <-stopping:
			default:
				t.Errorf("the backups beside %s have ended: %v", n.Name, err)
			}
		})
	}
}

// awaitBackup waits until one more scheduled backup is complete.
func (tr *trial) awaitBackup() {
	list := func() []string { return nodes.Must(filepath.Glob(filepath.Join(tr.backups.place, "backups", "[^.]*"))) }
	before := list()
	nodes.Poll(tr.t, "a scheduled backup is taken", func() bool {
		return slices.ContainsFunc(list(), func(name string) bool { return !slices.Contains(before, name) })
	})
}

// acknowledgedSteps returns the number of steps that each clerk has completed.
func (tr *trial) acknowledgedSteps() (steps []int) {
	for _, j := range tr.load.clerks {
		steps = append(steps, int(j.completed.Load()))
	}
	return steps
}

// checkRestoredShop checks that a restored shop has the acknowledged transactions, and no part of one.
// It returns the number of steps of each clerk.
func (tr *trial) checkRestoredShop(n *nodes.Node, acknowledged []int) (steps []int) {
	restored := pgclient.Connect(tr.t, pgclient.URL(n, "shop"))
	defer restored.Close(tr.t.Context())
	for _, text := range strings.Fields(restored.Run("SELECT step FROM progress ORDER BY id")) {
		steps = append(steps, nodes.Must(strconv.Atoi(text)))
	}
	for number, least := range acknowledged {
		if steps[number] < least {
			tr.t.Errorf("the backup has %d steps of clerk %d, want at least %d", steps[number], number, least)
		}
	}
	var orders []string
	for number, step := range steps {
		orders = append(orders, fmt.Sprintf("%d|%d|%d", number, oldestOrder(number, step), rowsPerClerk))
	}
	restored.Expect(fmt.Sprintf("SELECT id %% %d, min(id), count(*) FROM orders GROUP BY 1 ORDER BY 1", clerkCount),
		strings.Join(orders, "\n"))
	restored.Expect("SELECT * FROM balances ORDER BY 1",
		restored.Run("SELECT id % 10, sum(cents) FROM accounts GROUP BY 1 ORDER BY 1"))
	return steps
}

// restoreArchive takes a backup to an archive, and restores it on another node without starting it.
func (tr *trial) restoreArchive() {
	t, w := tr.t, nodes.NewWorkspace(tr.t)
	acknowledged := tr.acknowledgedSteps()
	nodes.Nervix(t, tr.Leader(), w.Dir, "backup", "cluster", "--output", "cluster.tar").Must(t)
	spare := w.Serve()
	w.Nervix("restore", "cluster", "--input", "cluster.tar").Must(t)
	tr.checkRestoredShop(spare, acknowledged)
	spare.Stop()
}

// restoreCluster erases all nodes, and restores a new cluster from the newest incremental backup. That was
// taken under load, and every input has changed since.
func (tr *trial) restoreCluster() {
	t := tr.t
	tr.awaitBackup() // it may have begun earlier, but the next one has not
	acknowledged := tr.acknowledgedSteps()
	tr.awaitBackup()
	tr.backups.stop()
	tr.load.awaitProgress()
	tr.load.pause()
	defer tr.load.resume()

	// The new nodes get the old paths, where the subscriber looks for their context files.
	erased := slices.Clone(tr.Nodes)
	tr.kill(erased...)
	for _, n := range erased {
		nodes.NoError(t, os.RemoveAll(n.Data))
	}
	tr.startCluster(tr.Root, func(number int, o *nodes.Options) { o.Data = erased[number-1].Data })
	nodes.Nervix(t, nil, tr.backups.place, "backup", "verify", ".").Must(t)
	t.Log(nodes.Nervix(t, tr.node(), tr.backups.place, "restore", "cluster", "--input", ".", "--resume").Must(t))

	// The application is the only input that the cluster cannot read again, so it repeats the lost steps.
	var repeating sync.WaitGroup
	for number, restored := range tr.checkRestoredShop(tr.node(), acknowledged) {
		j := tr.load.clerks[number]
		repeating.Go(func() {
			for step := restored + 1; step <= int(j.completed.Load()); step++ {
				tr.load.retry(j, j.toCluster, step)
			}
		})
	}
	repeating.Wait()

	// The emitters are marked, since their targets may have rows that the backup lacks. No key has disappeared
	// from the views of shop, so their targets need no repair.
	tr.repairMirrors()
	tr.exec(tr.engineerURL("shop"), "ACKNOWLEDGE EMITTER to_warehouse", "ACKNOWLEDGE EMITTER to_broker")
}
