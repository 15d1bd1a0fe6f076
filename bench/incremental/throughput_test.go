// SPDX-License-Identifier: Apache-2.0

package incremental

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/usage"
)

// The flags of BenchmarkThroughput, which also has -rows, -repeats, -peers, -node-flags and -profiles.
var (
	only          = flag.String("only", ".*", "a regular expression for the whole names of the comparisons to run")
	tenfold       = flag.Bool("tenfold", false, "run the comparisons again with ten times the rows")
	queryRepeats  = flag.Int("query-repeats", 3, "repetitions of each query")
	smallMemory   = flag.String("small-memory", "16MiB", "the --state-memory of load-spilled")
	postgresSetup = flag.String("postgres-setup", "", "statements that change the settings of PostgreSQL's session")
)

// BenchmarkThroughput measures queries, loads of views, and updates under joins.
func BenchmarkThroughput(b *testing.B) {
	if *rows < 10_000 {
		b.Fatal("-rows must be at least 10000")
	}
	selected, err := regexp.Compile("^(" + *only + ")$")
	nodes.NoError(b, err)
	outcomes := runComparisons(b, selected, *rows)
	if len(outcomes) == 0 {
		b.Fatalf("-only %s matches no comparison", *only)
	}
	printOutcomes(outcomes, *rows, nil)
	if *tenfold {
		printOutcomes(runComparisons(b, selected, 10**rows), 10**rows, outcomes)
	}
}

// An outcome has the costs of a comparison. The peer's cost is zero if it did not run.
type outcome struct {
	comparison
	ourCost, peerCost cost
}

func runComparisons(b *testing.B, selected *regexp.Regexp, rows int) (outcomes []outcome) {
	t := &testbed{b: b, rows: rows, runs: make(map[string]*run), loaded: make(map[[2]string]bool)}
	defer t.close()
	for _, c := range comparisons {
		if selected.MatchString(c.name) {
			outcomes = append(outcomes, t.compare(c))
		}
	}
	return outcomes
}

// The names of the nodes in a testbed.
const (
	defaultNode = "Nervix"
	smallNode   = "small-Nervix"
)

// A testbed has the systems for one size of the tables. It starts a system, and loads a table, when
// a comparison first needs it.
type testbed struct {
	b    *testing.B
	rows int
	runs map[string]*run
	// loaded has pairs of a system and a table.
	loaded map[[2]string]bool
}

// compare runs a comparison, and fails the benchmark if the results differ.
func (t *testbed) compare(c comparison) outcome {
	ourSystem, peerSystem := defaultNode, defaultNode
	switch c.peer {
	case postgresPeer:
		peerSystem = postgresPeer
	case inMemoryPeer:
		ourSystem = smallNode
	}
	o := outcome{comparison: c}
	ours := t.prepare(ourSystem, c.tables)
	ourSum := c.work(ours, c.name)
	o.ourCost = ours.costs[len(ours.costs)-1]
	if !*peers {
		return o
	}

	peer, peerWork := t.prepare(peerSystem, c.tables), c.peerWork
	if peerWork == nil {
		peerWork = c.work
	}
	if peerSum := peerWork(peer, c.name+"-peer"); peerSum != ourSum {
		t.b.Fatalf("%s has the checksum %s, but %s with the peer (%s)", c.name, ourSum, peerSum, c.peer)
	}
	o.peerCost = peer.costs[len(peer.costs)-1]
	return o
}

// mergeDelay exceeds the time after which a node merges the rows that it has logged.
const mergeDelay = 31 * time.Second

// prepare returns a system that has the given tables, and has read each of them once.
func (t *testbed) prepare(system string, tables []string) *run {
	if t.runs[system] == nil {
		t.runs[system] = t.start(system)
	}
	r := t.runs[system]
	var mergedAt time.Time
	for _, name := range tables {
		if t.loaded[[2]string{system, name}] {
			continue
		}
		t.loaded[[2]string{system, name}] = true
		table := throughputTable(name, t.rows)
		r.query(table.definition())
		r.load(table)
		if system == postgresPeer {
			r.query("VACUUM " + name) // otherwise autovacuum would run during a measurement
		} else {
			mergedAt = time.Now().Add(mergeDelay) // and so would that merge
		}
		r.query("SELECT sum(id) FROM " + name)
	}
	time.Sleep(time.Until(mergedAt))
	return r
}

func (t *testbed) start(system string) (r *run) {
	switch system {
	case postgresPeer:
		r = newRun(t.b, system, startPostgres(t.b))
		r.query(*postgresSetup)
	case smallNode:
		r = newNervixRun(t.b, system, nodes.Built().Daemon, "--state-memory="+*smallMemory)
	default:
		r = newNervixRun(t.b, system, nodes.Built().Daemon)
	}
	r.itemCount, r.awaitBackground = t.rows, r.awaitIdle
	return r
}

// close kills the nodes, and drops the tables in PostgreSQL, whose server remains.
func (t *testbed) close() {
	for loaded := range t.loaded {
		if loaded[0] == postgresPeer {
			t.runs[postgresPeer].query("DROP TABLE " + loaded[1])
		}
	}
	for _, r := range t.runs {
		if n, ok := r.system.(*nervix); ok {
			n.kill()
		}
	}
}

// awaitIdle waits up to a minute until the system uses at most 5% of a core.
func (r *run) awaitIdle() {
	const interval = 400 * time.Millisecond
	for range time.Minute / interval {
		before := usage.OfProcesses(r.processes()...).CPU
		time.Sleep(interval)
		if usage.OfProcesses(r.processes()...).CPU-before <= interval/20 {
			return
		}
	}
}

// printOutcomes prints a table. A rate is the peer's time divided by that of Nervix. If the outcomes
// for a tenth of the rows are given, it adds the factor by which a load's CPU time per row has grown.
func printOutcomes(outcomes []outcome, rows int, tenth []outcome) {
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(out, "\n%d rows\twall / CPU ms\twritten MB\tpeer\twall / CPU ms\twall / CPU rate\t\n", rows)
	for i, o := range outcomes {
		ours, peer := o.ourCost, o.peerCost
		fmt.Fprintf(out, "%s\t%.1f / %.1f\t%.1f\t", o.name, ours.wallMS, ours.cpuMS, ours.writtenKB/1000)
		if *peers {
			fmt.Fprintf(out, "%s\t%.1f / %.1f\t%.2f / %.2f\t",
				o.peer, peer.wallMS, peer.cpuMS, peer.wallMS/ours.wallMS, peer.cpuMS/ours.cpuMS)
		} else {
			fmt.Fprint(out, "\t\t\t")
		}
		if tenth != nil && o.isLoad {
			fmt.Fprintf(out, "%.2f times the CPU time per row", ours.cpuMS/10/tenth[i].ourCost.cpuMS)
		}
		fmt.Fprintln(out)
	}
	_ = out.Flush()
}
