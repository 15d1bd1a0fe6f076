// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

const program = `CREATE UNPACED DOMAIN d;
USE d;
CREATE SCHEMA line (n I64);
CREATE WIRE JSON SCHEMA line_wire MODE STRICT (n INTEGER);
CREATE CODEC line_codec FROM WIRE JSON SCHEMA line_wire TO SCHEMA line;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '%s' };
CREATE RELAY lines SCHEMA line UNBRANCHED CAPACITY 4;
CREATE INGESTOR feed FROM FILE files PATH 'in' FOLLOW MODE ACK PARALLEL MAX 1000 ACK TIMEOUT 30s RETRY POLICY BACKOFF 100ms MAX 1s ON QUIESCE SUSPEND
  DECODE USING line_codec TO lines INHERIT ALL UNBRANCHED FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
CREATE EMITTER out FROM lines TO FILE files PATH 'out' MODE ACK RETRY POLICY BACKOFF 100ms MAX 1s ENCODE USING line_codec INHERIT ALL
  FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
START;`

// copier is three nodes that copy numbered lines from one file to another.
type copier struct {
	*nodes.Cluster
	t   *testing.T
	in  *os.File
	fed int
}

func startCopier(t *testing.T) *copier {
	c := &copier{Cluster: nodes.StartCluster(t, 3, nodes.Options{}), t: t}
	var err error
	if c.in, err = os.Create(c.Root + "/in"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.in.Close() })
	c.Leader().Dial().Do(fmt.Sprintf(program, c.Root))
	c.feed()
	c.awaitAll()
	return c
}

func (c *copier) feed() {
	for range 100 {
		c.fed++
		fmt.Fprintf(c.in, "{\"n\":%d}\n", c.fed)
	}
}

// awaitAll waits for every line. Lines may come again, but none is torn or left out.
func (c *copier) awaitAll() {
	c.t.Helper()
	nodes.Eventually(c.t, "every line is out", func() bool {
		text, _ := os.ReadFile(c.Root + "/out")
		highest, lines := 0, strings.Split(string(text), "\n")
		for _, line := range lines[:len(lines)-1] {
			var n int
			if _, err := fmt.Sscanf(line+"\n", "{\"n\":%d}\n", &n); err != nil || n > highest+1 {
				c.t.Fatalf("%q follows line %d", line, highest)
			}
			highest = max(highest, n)
		}
		return highest == c.fed
	})
}

func (c *copier) writes(n *nodes.Node) bool {
	return slices.ContainsFunc(nodes.Writers(c.Root+"/out"), func(pid int) bool { return slices.Contains(nodes.ConnectorsOf(n.PID()), pid) })
}

func (c *copier) writer() (n *nodes.Node) {
	nodes.Eventually(c.t, "a node has the output", func() bool {
		at := slices.IndexFunc(c.Nodes, c.writes)
		n = c.Nodes[max(at, 0)]
		return at >= 0
	})
	return n
}

func TestConnectorOfAFrozenOwnerLetsGo(t *testing.T) {
	c := startCopier(t)
	frozen := c.writer()
	c.feed()
	frozen.Signal(syscall.SIGSTOP)
	defer frozen.Signal(syscall.SIGCONT)
	c.feed() // waits in the socket for the thaw
	c.awaitAll()
	if c.writes(frozen) {
		t.Fatal("the frozen node has the output")
	}
	frozen.Signal(syscall.SIGCONT)
	frozen.AwaitLog(t, "the domain ends on this node")
	c.feed()
	c.awaitAll()
}

// A paused container freezes the node together with the connector that holds the output's lock.
func TestFailoverPastAFrozenConnector(t *testing.T) {
	if testing.Short() {
		t.Skip("freezes processes")
	}
	c := startCopier(t)
	owner := c.writer()
	pids := append(nodes.ConnectorsOf(owner.PID()), owner.PID())
	nodes.SignalAll(pids, syscall.SIGSTOP)
	defer nodes.SignalAll(pids, syscall.SIGCONT)
	c.feed()
	c.awaitAll()
	nodes.SignalAll(pids, syscall.SIGCONT)
	nodes.Eventually(t, "the former owner closes the output", func() bool { return !c.writes(owner) })
	c.feed()
	c.awaitAll()
}

// A limit on the size of its files fails the next write of the node, in its store or its log.
func TestOwnerThatCannotWriteEnds(t *testing.T) {
	c := startCopier(t)
	full := c.writer()
	nodes.NoError(t, unix.Prlimit(full.PID(), unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil))
	c.feed()
	if exit, log := full.Exit(), full.Log(); exit != 1 || !strings.Contains(log, "file too large") || strings.Contains(log, "goroutine ") {
		t.Fatalf("exit %d\n%s", exit, log)
	}
	c.feed()
	c.awaitAll()
}
