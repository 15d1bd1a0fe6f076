// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// In faultProgram, the emitters lagging and lagging_view delay acknowledgements, so that each fault
// redelivers rows which the others have committed.
const faultProgram = `CREATE DOMAIN d;
USE d;
CREATE SCHEMA s (n I64, k I64);
CREATE SCHEMA key (k I64);
CREATE BRANCH b SCHEMA key TTL 1d;
CREATE RELAY r SCHEMA s BRANCHED BY b;
CREATE RELAY sums SCHEMA s BRANCHED BY b;
CREATE INGESTOR feed FROM FILE 'in.ndjson' FOLLOW DECODE JSON TO r;
CREATE WINDOW PROCESSOR w FROM r WIDTH 5 MESSAGES STEP 5 MESSAGES TO sums SET k = branch.k, n = SUM(input.n);
CREATE TABLE t (n BIGINT NOT NULL, k BIGINT NOT NULL) FROM FILE 'in.ndjson' FOLLOW DECODE JSON;
CREATE VIEW copied AS SELECT n FROM t WHERE n > 0;
CREATE VIEW counts AS SELECT k, COUNT(*) AS n FROM t GROUP BY k;
CREATE EMITTER writer FROM r TO FILE 'out-{{subtask}}.ndjson' MODE EXACTLY ONCE ENCODE JSON;
CREATE EMITTER windows FROM sums TO FILE 'sums.ndjson' MODE EXACTLY ONCE ENCODE JSON;
CREATE EMITTER appended FROM copied TO FILE 'copied.ndjson' MODE EXACTLY ONCE ENCODE JSON;
CREATE EMITTER updated FROM counts TO FILE 'counts.ndjson' MODE EXACTLY ONCE ENCODE JSON;
CREATE EMITTER lagging FROM r, sums TO FILE 'lag-1' ENCODE JSON FLUSH EACH 500ms MAX BATCH SIZE 1MiB;
CREATE EMITTER lagging_view FROM counts TO FILE 'lag-2' ENCODE JSON FLUSH EACH 200ms MAX BATCH SIZE 1MiB;
START;
`

// Each append fills one window for every key.
const keys, rowsPerAppend = 8, 5 * keys

func rescale(parallelism int) string {
	return fmt.Sprintf("BEGIN;\nALTER BRANCH b SET PARALLELISM %[1]d;\nALTER EMITTER writer SET PARALLELISM %[1]d;\nCOMMIT;\n",
		parallelism)
}

// faultCluster is faultProgram on a cluster, with a growing input.
type faultCluster struct {
	*nodes.Cluster
	t           *testing.T
	random      *rand.Rand
	sent        atomic.Int64
	parallelism int
}

func (p *faultCluster) path(name string) string { return filepath.Join(p.Root, name) }

func (p *faultCluster) dial() *nodes.Session {
	return p.Leader().DialDomain("d")
}

// feed appends rows until stop is called.
func (p *faultCluster) feed() (stop func()) {
	var stopped atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for !stopped.Load() {
			var text strings.Builder
			for range rowsPerAppend {
				n := p.sent.Add(1)
				fmt.Fprintf(&text, `{"n":%d,"k":%d}`+"\n", n, n%keys)
			}
			nodes.AppendFile(p.t, p.path("in.ndjson"), text.String())
			time.Sleep(20 * time.Millisecond)
		}
	})
	return func() {
		stopped.Store(true)
		wg.Wait()
	}
}

// awaitProgress waits until writer has committed rows that are sent from now on.
func (p *faultCluster) awaitProgress() {
	sent := int(p.sent.Load())
	nodes.Poll(p.t, "new rows", func() bool {
		lines := 0
		for _, path := range nodes.Must(filepath.Glob(p.path("out-*"))) {
			lines += strings.Count(string(nodes.ReadFile(p.t, path)), "\n")
		}
		return lines > sent
	})
}

// owner returns the node whose connector writes the file of a random subtask.
func (p *faultCluster) owner() (owner *nodes.Node) {
	path := p.path(fmt.Sprintf("out-%d.ndjson", p.random.IntN(p.parallelism)))
	nodes.Poll(p.t, "a writer", func() bool {
		for _, pid := range nodes.Writers(path) {
			for _, n := range p.Nodes {
				if slices.Contains(n.Children(), pid) {
					owner = n
				}
			}
		}
		return owner != nil
	})
	return owner
}

func (p *faultCluster) killNode() {
	owner := p.owner()
	owner.Kill()
	if len(p.Nodes) > 1 {
		p.awaitProgress()
	}
	p.Restart(owner)
}

func (p *faultCluster) killConnector() {
	nodes.SignalAll(p.owner().Children(), syscall.SIGKILL)
}

// freeze stops an owner until its successor has committed.
func (p *faultCluster) freeze() {
	owner := p.owner()
	owner.Signal(syscall.SIGSTOP)
	defer owner.Signal(syscall.SIGCONT)
	p.awaitProgress()
}

func (p *faultCluster) rescale() {
	p.parallelism = (p.parallelism+1)%3 + 1
	nodes.Poll(p.t, "the rescale", func() bool { // it is refused while subtasks move back after a fault
		return nodes.Nervix(p.t, p.Leader(), p.Root, "--domain", "d", "-c", rescale(p.parallelism)).Code == 0
	})
}

// verify compares all outputs with the input, which must have stopped growing.
func (p *faultCluster) verify() {
	t, sent := p.t, int(p.sent.Load())
	type change struct{ K, N int }
	counts := func() []change { return nodes.ReadRows[change](t, p.path("counts.ndjson")) }
	s := p.dial()
	nodes.Poll(t, "all rows", func() bool {
		final := slices.DeleteFunc(counts(), func(c change) bool { return c.N < sent/keys })
		return len(final) >= keys && len(numbersIn(t, p.path("sums.ndjson"))) >= sent/5 &&
			len(numbersIn(t, p.path("out-*"))) >= sent && len(numbersIn(t, p.path("copied.ndjson"))) >= sent
	})
	for _, emitter := range []string{"writer", "windows", "appended", "updated"} {
		s.AwaitDescribed("EMITTER "+emitter, exact)
	}
	s.Do("STOP")

	for _, pattern := range []string{"out-*", "copied.ndjson"} {
		for i, n := range numbersIn(t, p.path(pattern)) {
			if n != i+1 {
				t.Fatalf("%s has %d in the place of %d", pattern, n, i+1)
			}
		}
	}
	total := 0
	for _, sum := range numbersIn(t, p.path("sums.ndjson")) {
		total += sum
	}
	nodes.Equal(t, total, sent*(sent+1)/2)
	last := make(map[int]int)
	for _, c := range counts() {
		if c.N <= last[c.K] || c.N > sent/keys {
			t.Fatalf("the count of key %d goes from %d to %d", c.K, last[c.K], c.N)
		}
		last[c.K] = c.N
	}
	t.Logf("%d rows, and %d at least once", sent+sent/5, len(numbersIn(t, p.path("lag-1"))))
}

// runFaults injects each fault in turn. In the long form, random ones follow.
func runFaults(t *testing.T, size int, faults ...func(*faultCluster)) {
	if testing.Short() {
		t.Skip("kills processes")
	}
	t.Parallel()
	p := &faultCluster{
		Cluster: nodes.StartCluster(t, size, nodes.Options{}), t: t,
		random: rand.New(rand.NewPCG(soak.Seed(1), 0)), parallelism: 1,
	}
	nodes.WriteFile(t, p.path("in.ndjson"), nil)
	nodes.WriteFile(t, p.path("p.nspl"), []byte(faultProgram))
	nodes.Nervix(t, p.Leader(), p.Root, "apply", "p.nspl").Must(t)
	stop := p.feed()
	defer stop()
	for i := range soak.Count(len(faults), 200) {
		p.awaitProgress()
		if size > 1 {
			p.AwaitReplicas()
		}
		if i >= len(faults) {
			i = p.random.IntN(len(faults))
		}
		faults[i](p)
	}
	p.awaitProgress()
	stop()
	p.verify()
}

func TestFaultsOfOneNode(t *testing.T) {
	runFaults(t, 1, (*faultCluster).killNode, (*faultCluster).rescale, (*faultCluster).killConnector, (*faultCluster).killNode)
}

func TestFaultsOfThreeNodes(t *testing.T) {
	runFaults(t, 3, (*faultCluster).freeze, (*faultCluster).rescale, (*faultCluster).killNode, (*faultCluster).killConnector)
}
