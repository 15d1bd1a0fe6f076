// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// holds is the script of a row that the puppet keeps until it is asked to flush.
const holds = "p(h)f(k)"

// holding waits until the guests of a processor hold so many rows.
func (a *arena) holding(name string, rows int) {
	a.t.Helper()
	nodes.Eventually(a.t, fmt.Sprintf("%s holds %d rows", name, rows), func() bool {
		held := 0
		for _, b := range a.describe(name).Branches {
			held += b.Held
		}
		return held == rows
	})
}

// chain has one row go through two puppets, each of which keeps it until its flush. A junction lies between; the second is declared first.
func chain(t *testing.T) guestProgram {
	const fields = "at DATETIME, act STRING, n I64"
	second := strings.Replace(guestOf("behind", "passed", "out"), "guest.wasm", "second.wasm", 1)
	return guestProgram{
		module: wat(t, puppetWith(rowMark, keyMark, "middle")), second: wat(t, puppet()), input: fields, relay: "out", output: fields, window: 100,
		processors: relayOf("middle", fields) + relayOf("passed", fields) + second + guestOf("front", "rows_in", "middle") +
			"CREATE JUNCTION pass FROM middle UNBRANCHED TO passed INHERIT ALL FLUSH EACH 1h MAX BATCH SIZE 1MiB ON MESSAGE ERROR LOG;\n",
		rows: `{"at":"2026-07-01T12:00:00Z","act":"` + rowMark + holds + `;","n":0}` + "\n",
	}
}

// The puppet emits a row for each flush, so one row is one flush of each guest.
func TestHeldRowsComeOutAtEveryEnd(t *testing.T) {
	// req: W-239 half: STOP, SIGTERM and the end of a run; there are no pauses and moves yet
	t.Parallel()
	wantRow := func(end, folder string) {
		if got := nodes.ReadRows[seen](t, folder+"/out.ndjson"); len(got) != 1 || got[0].N != 1 {
			t.Errorf("%s: %v", end, got)
		}
	}
	w, p := start(t), chain(t)
	for _, p.follow = range []bool{true, false} {
		a := p.start(t, w, fmt.Sprint("follow_", p.follow))
		a.holding("front", 1)
		a.Do("STOP")
		wantRow("STOP", a.at)
		a.Do("START")
		a.settled() // the row was acknowledged, and is not held again
	}
	a := p.start(t, w, "signalled")
	a.holding("front", 1)
	w.node.Stop()
	wantRow("SIGTERM", a.at)
	folder := t.TempDir()
	if out := p.run(t, folder); out.Code != 0 {
		t.Errorf("exit %d: %s", out.Code, out.Stderr)
	}
	wantRow("run", folder)
}

// Guests that fail their flush or keep their rows hold up neither the others nor the end of the node.
func TestFlushesThatGiveNothing(t *testing.T) {
	t.Parallel()
	w := start(t, "--drain-timeout", "1h")
	a := w.arena(t, "stubborn", arenaOptions{window: 100, files: []file{{"puppet.wasm", wat(t, puppet())}}})
	a.feed(item{"keeps", "p(h)"}, item{"traps", "p(h)f(x)"}, item{"refuses", "p(h)f(" + answers(-3) + ")"}, item{"good", holds})
	a.define(processor{name: "puppet", file: "puppet.wasm"}.text(), "START;")
	a.holding("puppet", 4)
	w.node.Stop()
	if got, told := a.came("out"), a.told("puppet"); len(got) != 1 || got[0].Bed != "good" || len(told) != 2 {
		t.Errorf("came %v, told %v", got, told)
	}
}

// A run whose guest waits for more rows than its source may have under way ends, and says what to change.
func TestRunWhoseGuestHoldsTheWholeWindow(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a real timeout")
	}
	t.Parallel() // it waits until the run gives up
	p := chain(t)
	p.window, p.rows = 1, strings.Repeat(p.rows, 3)
	if out := p.run(t, t.TempDir()); out.Code != 1 || !strings.Contains(out.Stderr, "raise its PARALLEL MAX") {
		t.Errorf("exit %d: %s", out.Code, out.Stderr)
	}
}

// Branches loop, more than the node has cores, and batches wait behind them. Before the first has run out of time, others work, and flush on a stop.
func TestLoopingBranchesHoldUpNoOther(t *testing.T) {
	// req: W-302
	t.Setenv("GOMAXPROCS", "2")
	w := start(t, "--drain-timeout", "1h")
	a := w.arena(t, "loops", arenaOptions{window: 1000, follow: true, files: []file{{"puppet.wasm", wat(t, puppet())}}})
	a.define(processor{name: "puppet", file: "puppet.wasm", fuel: "10000000000000"}.text(), "START;")
	const loops, rounds = 5, 4
	for round := range rounds {
		for n := range loops {
			a.feed(item{fmt.Sprint("loop", n), "p(l)"})
		}
		a.feed(item{"good", ""})
		nodes.Eventually(t, "the good row is through", func() bool { return len(a.came("out")) > round })
	}
	a.feed(item{"good", holds})
	a.holding("puppet", 1)
	w.node.Signal(syscall.SIGTERM)
	nodes.Eventually(t, "the held row is through", func() bool { return len(a.came("out")) > rounds })
	w.node.Kill()
	if told := a.told("puppet"); len(told) > 0 {
		t.Errorf("the others waited for the end of a loop: %v", told[0])
	}
}
