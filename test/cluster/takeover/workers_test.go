// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// viewGraph computes the sums of windowGraph's input again, in an updating SQL view. It has the same
// parameters.
const viewGraph = `CREATE TABLE lines PARALLELISM 4 (id BIGINT NOT NULL, "at" TIMESTAMP)
  FROM FILE '%[1]s.part-*' FOLLOW DECODE JSON;
CREATE VIEW buckets PARALLELISM %[2]d AS
  SELECT id - id %% 96 AS bucket, COUNT(*) AS n, SUM(id) AS total FROM lines GROUP BY 1;
`

// clusterStatus is the part of SHOW CLUSTER STATUS that the tests of workers read.
type clusterStatus struct {
	Voters     []string
	Nodes      []struct{ Node, Role string }
	Shards     []shardHolders
	Recoveries []struct{ Resets []string } `json:"state_recovery"`
}

type shardHolders struct {
	Owner, Waiting string
	Replicas       []string
}

func (c *cluster) status() (s clusterStatus) {
	nodes.NoError(c.t, json.Unmarshal([]byte(c.do("SHOW CLUSTER STATUS")), &s))
	return s
}

func (s clusterStatus) resets() (all []string) {
	for _, r := range s.Recoveries {
		all = append(all, r.Resets...)
	}
	return all
}

// startVoters starts three voters on a network, with failback disabled.
func startVoters(t *testing.T, net network, failureTimeout time.Duration) *cluster {
	c := startCluster(t, 3, net.Attach, func(_ int, o *nodes.Options) {
		o.Flags = append(o.Flags, "--failure-timeout="+failureTimeout.String())
		withCores(1, o) // idle threads of many nodes would compete for the same cores
	})
	c.do("ALTER CLUSTER SET REBALANCE OFF")
	return c
}

// addWorkers admits workers in the order of their addresses, and lets them start concurrently.
func (c *cluster) addWorkers(count int) {
	var invites []string
	for range count {
		invites = append(invites, c.Invite(""))
	}
	first := len(c.Nodes)
	for _, invite := range invites {
		n := nodes.Launch(c.t, c.Next("--role=worker", "--join", invite))
		c.Nodes = append(c.Nodes, n)
		nodes.Eventually(c.t, "a worker is admitted", func() bool { return datadir.HasNode(n.Options.Data) })
	}
	for _, n := range c.Nodes[first:] {
		nodes.NoError(c.t, n.AwaitReady())
	}
	c.heals()
}

// awaitView waits until the view has exactly the expected row for each bucket that starts after a line
// and is complete now.
func (f *spreadFlow) awaitView(after int64) {
	f.c.t.Helper()
	type row struct{ Bucket, N, Total int64 }
	var want []row
	for start := (after/windowLines + 1) * windowLines; start+windowLines <= f.written.Load(); start += windowLines {
		want = append(want, row{start, windowLines, windowLines * (2*start + windowLines - 1) / 2})
	}
	s := f.c.dial()
	defer s.Close()
	s.Use(f.domain)
	query := fmt.Sprintf("SELECT * FROM buckets WHERE bucket > %d ORDER BY bucket FORMAT JSON", after)
	var got struct{ Rows []row }
	defer func() {
		if f.c.t.Failed() {
			f.c.t.Logf("the view has %v", got.Rows)
		}
	}()
	nodes.Poll(f.c.t, "the view is exact", func() bool {
		out, err := s.Try(query)
		if err != nil || json.Unmarshal([]byte(out.Data), &got) != nil {
			return false
		}
		return len(got.Rows) >= len(want) && slices.Equal(got.Rows[:len(want)], want)
	})
}

// awaitInput waits until a whole new window has been written.
func (f *spreadFlow) awaitInput() {
	goal := f.written.Load() + 2*windowLines
	nodes.Eventually(f.c.t, "more lines are written", func() bool { return f.written.Load() >= goal })
}

// staysExact waits for new results of the windows and the view, and checks all results so far.
func (f *spreadFlow) staysExact() {
	f.c.t.Helper()
	f.awaitInput()
	f.closesWindows()
	f.awaitView(0)
}

// A workerFault starts and ends with all nodes running. owner is a node that runs a shard.
type workerFault struct {
	name   string
	inject func(f *spreadFlow, owner *nodes.Node)
}

// soakWorkerFaults run only in the long form. Other tests inject them into voters and simulated workers.
var soakWorkerFaults = []workerFault{
	{"freeze an owner", func(f *spreadFlow, owner *nodes.Node) {
		f.c.away = []*nodes.Node{owner}
		owner.Signal(syscall.SIGSTOP)
		f.staysExact()
		owner.Signal(syscall.SIGCONT)
		f.c.away = nil
	}},
}

var workerFaults = []workerFault{
	{"kill an owner and the leader", func(f *spreadFlow, owner *nodes.Node) {
		victims := slices.Compact([]*nodes.Node{owner, f.c.Leader()})
		for _, n := range victims {
			n.Kill()
		}
		f.staysExact()
		f.c.restart(victims...)
	}},
	{"stop an owner", func(f *spreadFlow, owner *nodes.Node) {
		owner.Stop()
		f.staysExact()
		f.c.restart(owner)
	}},
	{"lose the quorum", func(f *spreadFlow, _ *nodes.Node) { f.loseQuorum() }},
}

// loseQuorum checks that without two voters nothing is written, and that the other nodes stay live.
func (f *spreadFlow) loseQuorum() {
	c := f.c
	leader := c.Leader()
	victims := slices.DeleteFunc(slices.Clone(c.Nodes[:3]), func(n *nodes.Node) bool { return n == leader })
	others := append(slices.Clone(c.Nodes[3:]), leader)
	for _, n := range victims {
		n.Kill()
	}
	for _, n := range others {
		nodes.Eventually(c.t, n.Name+" has no lease", func() bool {
			log := n.Log()
			return strings.LastIndex(log, "lost its lease") > strings.LastIndex(log, "has its lease again")
		})
	}
	written := f.written.Load()
	f.awaitInput()
	f.awaitInput()
	for first := range f.windows() {
		if first > written {
			c.t.Fatalf("line %d was processed without a quorum", first)
		}
	}
	for _, n := range others {
		code, _ := n.TryGet("/livez")
		nodes.Equal(c.t, code, 200)
		nodes.Poll(c.t, n.Name+" is not ready", func() bool {
			code, _ := n.TryGet("/readyz")
			return code == 503
		})
	}
	c.restart(victims...)
}

// loseAllHolders checks that a shard waits for its owner and replica, and is reset when both are dropped.
func (f *spreadFlow) loseAllHolders() {
	c := f.c
	before := c.status()
	index := slices.IndexFunc(before.Shards, func(s shardHolders) bool {
		return !slices.Contains(before.Voters, s.Owner) && !slices.Contains(before.Voters, s.Replicas[0])
	})
	if index < 0 {
		c.t.Fatalf("no shard is only on workers: %+v", before.Shards)
	}
	// The replica may be replaced before the owner counts as lost. It is then named only after the owner is dropped.
	holders := append([]string{before.Shards[index].Owner}, before.Shards[index].Replicas...)
	for _, name := range holders {
		c.Node(name).Kill()
	}
	for _, name := range holders {
		nodes.Poll(c.t, "the shard waits for "+name, func() bool {
			_, awaited, _ := strings.Cut(c.status().Shards[index].Waiting, " only on ")
			return strings.Contains(awaited, name)
		})
		nodes.Equal(c.t, len(c.status().resets()), 0)
		c.do("DROP NODE " + name)
	}
	nodes.Poll(c.t, "the reset is reported", func() bool { return slices.Contains(c.status().resets(), "keyed_state:lost") })
	written := f.written.Load()
	f.awaitInput()
	f.awaitView(written)
}

func TestWorkersStayExactUnderFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	withNetwork(t, func(net network) {
		c := startVoters(t, net, 2*time.Second)
		c.addWorkers(4)
		f := c.startWindowsAndView(4)
		status := c.status()
		for _, n := range status.Nodes[3:] {
			nodes.Equal(t, n.Role, "worker")
		}
		copies := map[string]int{}
		for _, sh := range status.Shards {
			copies[sh.Owner]++
			copies[sh.Replicas[0]]++
		}
		for node, count := range copies {
			if (count > 3 || slices.Contains(status.Voters, node)) && c.accidents() == 0 {
				t.Fatalf("%s holds %d shards: %+v", node, count, status.Shards)
			}
		}
		f.staysExact()

		random := rand.New(rand.NewPCG(soak.Seed(1), 0))
		chosen := workerFaults
		if soak.On() {
			chosen = slices.Concat(soakWorkerFaults, workerFaults)
		}
		for _, fault := range chosen {
			c.heals()
			shards := c.status().Shards
			began := time.Now()
			fault.inject(f, c.Node(shards[random.IntN(len(shards))].Owner))
			f.staysExact()
			t.Logf("%s: %v, %d lines so far", fault.name, time.Since(began), f.written.Load())
		}
		// The faults may have left copies on voters.
		c.heals()
		c.do("DRAIN NODE n1;\nDRAIN NODE n2;\nDRAIN NODE n3")
		c.heals()
		f.loseAllHolders()
	})
}

// startWindowsAndView runs windowGraph and viewGraph, with one subtask of each source per file.
func (c *cluster) startWindowsAndView(parallelism int) *spreadFlow {
	f := c.spreadInputEvery("wide", 400*time.Millisecond)
	windows := strings.Replace(windowGraph, "feed PARALLELISM %[2]d", "feed PARALLELISM 4", 1)
	c.do("CREATE DOMAIN wide")
	f.do(fmt.Sprintf(windows+viewGraph+"START", f.domain, parallelism))
	return f
}

func TestTheRoleIsFixedAtJoining(t *testing.T) {
	t.Parallel()
	rejected := func(data, role, want string) {
		t.Helper()
		result := nodes.Run(t, t.TempDir(), "serve", "--data", data, "--role", role)
		nodes.Equal(t, result.Code, 2)
		nodes.Contains(t, result.Stderr, "--role", want)
	}
	empty := filepath.Join(t.TempDir(), "data")
	rejected(empty, "boss", "voter or worker")
	rejected(empty, "worker", "--join")
	if _, err := os.Stat(empty); err == nil {
		t.Error("a rejected flag created the data directory")
	}

	c := startCluster(t, 1, withoutFailovers)
	worker := c.Join("--role=worker")
	worker.Stop()
	rejected(worker.Options.Data, "voter", "cannot change")
	rejected(c.Nodes[0].Options.Data, "worker", "cannot change")
	worker.Options.Flags = slices.DeleteFunc(worker.Options.Flags, func(f string) bool { return f == "--role=worker" })
	nodes.Equal(t, c.Restart(worker).Role(), "worker")
}
