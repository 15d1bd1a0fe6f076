// SPDX-License-Identifier: Apache-2.0

package systemsim

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// refreshDiscarded rebuilds the views that were lagging on a full disk.
func (s *simulation) refreshDiscarded() {
	if !s.diskWasFull {
		return
	}
	for _, v := range s.storedRelations() {
		if _, err := s.read(s.Leader(), v); err != nil && hasCode(err, fault.StateDiskFull) {
			s.submit(s.refreshView(v))
			s.awaitStatement()
		}
	}
}

// stallSource stops the source inside a transaction, while a view reads both tables.
func (s *simulation) stallSource() {
	both := query{inputs: []*relation{s.events, s.orders}, join: s.rng.IntN(2) == 0, factor: 1}
	s.execute(s.createView(s.newName("v"), both))
	if s.rng.IntN(4) > 0 { // otherwise the view may still be loading
		s.converge()
	}
	s.beginTraffic()
	s.Logf("FAULT the source stops inside a transaction")
	s.mu.Update(func() {
		s.produced += 2
		s.continued[s.produced-1] = true
		s.withheld = s.produced
	})
	time.Sleep(upTo(s.rng, 50*time.Millisecond))
	if s.rng.IntN(2) == 0 {
		s.breakSource(connectorFault{kind: unreachable})
	}
	s.writeBesideStall()
	if s.rng.IntN(2) == 0 {
		s.submit(s.drawStatement())
		s.beginTraffic()
		s.checkProgress()
	}
}

// writeBesideStall requires commits and the other views to continue, also after a restart of a node. The
// stalled views may wait, but must not show a part of a transaction or lack a commit.
func (s *simulation) writeBesideStall() {
	for range 2 {
		s.beginTraffic()
		if s.rng.IntN(3) == 0 {
			s.restart(s.anyNode())
			s.awaitNodes()
		}
		s.checkProgress()
		for _, r := range s.storedRelations() {
			node := s.anyNode()
			s.Work.Go(func() { _, _ = s.read(node, r) })
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// TestFailingRow reads the source with an ingestor that retries a failed row, and applies the later ones.
func TestFailingRow(t *testing.T) {
	eachSeed(t, 2, 200, func(t *testing.T, seed uint64) {
		simulate(t, 1+2*int(seed%2), seed, func(s *simulation) {
			s.mu.Update(func() { s.events.name = "feed" })
			s.execute(&statement{text: "CREATE SCHEMA event (id I64, k I64, amount I64)"})
			s.execute(&statement{text: "CREATE RELAY feed SCHEMA event UNBRANCHED"})
			s.execute(&statement{text: "CREATE INGESTOR reader FROM FILE 'events' FOLLOW DECODE JSON TO feed ON MESSAGE ERROR LOG"})
			s.execute(s.createView("fed", query{inputs: []*relation{s.events}, factor: 1}))
			s.execute(&statement{text: "ACKNOWLEDGE VIEW fed"}) // the relay has had no rows that it could miss
			s.execute(s.createView("mixed", query{inputs: []*relation{s.view("fed"), s.orders}, join: true, factor: 1}))
			s.execute(s.createEmitter(&sink{name: "saver", input: s.view("mixed"), exactlyOnce: true}))
			s.createTotals(s.orders)

			s.Logf("FAULT the next row keeps failing")
			s.mu.Update(func() { s.unreadable = s.produced + 1 })
			s.writeBesideStall()
			if _, err := s.read(s.anyNode(), s.view("fed")); err != nil {
				s.Failf("a view of the source alone does not keep its last epoch: %v", err)
			}
		})
	})
}

// lowDiskBytes is a little more than the reserve of the store.
const lowDiskBytes = 125 << 20

// TestLaggingViewFillsTheDisk leaves room for commits, but not for a join that lags.
func TestLaggingViewFillsTheDisk(t *testing.T) {
	eachSeed(t, 2, 50, func(t *testing.T, seed uint64) {
		simulate(t, 1+2*int(seed%2), 6*seed+1, func(s *simulation) {
			s.createTotals(s.orders)
			s.execute(s.createView("pairs", query{inputs: []*relation{s.orders, s.orders}, join: true, factor: 1}))
			s.execute(s.createView("saved", s.view("pairs").query()))
			s.execute(s.createEmitter(&sink{name: "saver", input: s.view("saved")}))
			for _, n := range s.Nodes {
				s.Inject(n, func(f *clustertest.Faults) { f.FreeBytes = lowDiskBytes })
			}
			s.traffic(40, 100*time.Millisecond)
			s.awaitCommits()
			time.Sleep(5 * time.Second)
			if _, err := s.read(s.anyNode(), s.view("pairs")); err == nil || !hasCode(err, fault.StateDiskFull) {
				s.Failf("the state of pairs is not discarded: %v", err)
			}

			// The view with a sink has kept its state, so only the other needs a statement.
			s.restart(s.anyNode())
			s.repairNodes()
			s.awaitNodes()
			rebuild := pick(s.rng, []func(*relation) *statement{s.refreshView, s.replaceFactor})
			s.submit(rebuild(s.view("pairs")))
		})
	})
}

// TestScalarFunctions runs statements and crashes beside views that call a WASM function. A call takes no
// virtual time, so the views get no time for it and lag after each commit.
func TestScalarFunctions(t *testing.T) {
	folder, object := t.TempDir(), filepath.Join(t.TempDir(), "scale.o")
	for _, command := range []*exec.Cmd{
		exec.Command("clang", "--target=wasm32", "-std=c11", "-O1", "-mbulk-memory", "-ffreestanding", "-nostdlib",
			"-c", "../../../wasm/guest/c/functions/scale.c", "-o", object),
		exec.Command("wasm-ld", "--no-entry", "--stack-first", "-z", "stack-size=32768", object, "-o", folder+"/scale.wasm"),
	} {
		if command.Err != nil || testing.Short() {
			t.Skip("needs clang and wasm-ld")
		}
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
	}
	eachSeed(t, 2, 200, func(t *testing.T, seed uint64) {
		simulate(t, 1+2*int(seed%2), 2*seed+1, func(s *simulation) {
			s.upload(folder)
			s.execute(&statement{text: `CREATE UDF scale WITH WASM_1 ARGS (x I64, factor I32) RETURNS I64
				USING RESOURCE guests VERSION LATEST FILE 'scale.wasm' MAX FUEL 30000000 MAX MEMORY 16MiB`})
			s.execute(s.createView("scaled", query{inputs: []*relation{s.orders}, viaScalar: true, factor: 1}))
			scaled := s.view("scaled")
			s.execute(s.createView("above", query{inputs: []*relation{scaled, s.orders}, viaScalar: true, factor: 1}))
			s.changeLaggingView(scaled)
		})
	})
}
