// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

// slow skips a test under -short, and otherwise runs it in parallel.
func slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes several seconds")
	}
	t.Parallel()
}

// overFiles returns the workload over files in root, which exist from the start.
func overFiles(t *testing.T, root string) *Bids {
	write := func(p int, lines string) {
		nodes.AppendFile(t, filepath.Join(root, fmt.Sprintf("in%d.ndjson", p)), lines)
	}
	b := NewBids(t, root, write)
	for p := range Partitions {
		write(p, "")
	}
	return b
}

func define(t *testing.T, n *nodes.Node, program string) *nodes.Session {
	s := n.DialFor(t)
	s.CreateDomain("d")
	s.Do(program)
	return s
}

const followed = "FILE 'in*.ndjson' FOLLOW"

func TestKills(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	bids := overFiles(t, root)
	n := nodes.Start(t, nodes.Options{Root: root})
	defer func() {
		if t.Failed() {
			t.Log(n.Log())
		}
	}()
	s := define(t, n, Program(followed))
	for _, operator := range []string{"WINDOW PROCESSOR rollup", "DEDUPLICATOR once"} {
		if text := s.Do("DESCRIBE " + operator).Text; !strings.Contains(text, "counting: exact\n") {
			t.Errorf("DESCRIBE %s:\n%s", operator, text)
		}
	}
	round := 0
	bids.Survive(soak.Count(4, 200), func() {
		if strings.Contains(n.Log(), "twice") {
			t.Error("the files have not changed")
		}
		if round++; round%4 == 0 {
			nodes.SignalAll(nodes.ConnectorsOf(n.PID()), syscall.SIGKILL)
			return
		}
		n = n.Restart()
	})
	bids.Close()
	bids.Check()
}

func TestFailovers(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	bids := overFiles(t, root)
	c := nodes.StartCluster(t, 3, nodes.Options{Root: root})
	define(t, c.Nodes[0], Program(followed))
	AwaitReplicas(c)
	bids.Survive(soak.Count(1, 200), func() { FailOver(t, c) })
	bids.Close()
	bids.Check()
}

// TestRunsContinueOneAnother reads finite files in several runs, of which only the last is final.
func TestRunsContinueOneAnother(t *testing.T) {
	t.Parallel()
	root, data := t.TempDir(), filepath.Join(t.TempDir(), "data")
	bids := overFiles(t, root)
	nodes.WriteFile(t, filepath.Join(root, "p.nspl"), []byte("CREATE DOMAIN d;\nUSE d;\n"+Program("FILE 'in*.ndjson'")))
	for _, flags := range [][]string{nil, nil, {"--final"}} {
		if flags == nil {
			bids.Add()
		}
		out := nodes.Run(t, root, append([]string{"run", "p.nspl", "--data", data}, flags...)...)
		if out.Code != 0 || strings.Count(out.Stdout, "late=0") != 3 {
			t.Fatalf("%+v", out)
		}
	}
	bids.Check()
}
