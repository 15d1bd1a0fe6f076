// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// valued is a row of the guests below.
func valued(key string, value int) string {
	return fmt.Sprintf(`{"%s":"a","value":%d,"at":"2026-07-01T12:00:00Z"}`+"\n", key, value)
}

// released_fails_once.wasm was built with the C kit of 10f396b. It holds rows until it has three or a second has passed, and the first time
// it lets go of them it fails.
func TestRowsOfAFailedCallbackComeAgain(t *testing.T) {
	t.Parallel()
	const fields = "k STRING, value I64, at DATETIME"
	w := start(t)
	p := guestProgram{module: moduleFile(t, "testdata/released_fails_once.wasm"), input: fields, relay: "kept", output: fields,
		processors: guestOf("keeper", "rows_in", "kept"), follow: true, window: 100}
	for domain, rows := range map[string]int{"by_timeout": 2, "by_batch": 3} {
		a := p.start(t, w, domain)
		for n := 1; n <= rows; n++ {
			a.more(valued("k", n))
			nodes.Eventually(t, "the row was given", func() bool { return a.describe("keeper").Rows.Given >= n })
		}
		a.settled()
		var got []int
		for _, row := range nodes.ReadRows[struct{ Value int }](t, a.at+"/out.ndjson") {
			got = append(got, row.Value)
		}
		if slices.Sort(got); !slices.Equal(got, upTo(rows)) || len(a.failures("keeper")) != 1 {
			t.Errorf("%s: came %v, told %v", domain, got, a.told("keeper"))
		}
	}
	w.node.Stop()
}

// The reference guest of 10f396b keeps its buffer when it fails. IGNORE drops what it held then, and no row that comes later.
func TestGuestThatKeepsRowsOverAFailure(t *testing.T) {
	t.Parallel()
	const fields = "sensor STRING, value I64 OPTIONAL, at DATETIME"
	w := start(t)
	job := strings.Replace(guestOf("job", "rows_in", "kept ON MESSAGE ERROR LOG TO audit"), "GLOBAL ERROR LOG", "GLOBAL ERROR IGNORE", 1)
	a := guestProgram{module: moduleFile(t, "testdata/released_reference.wasm"), input: fields, relay: "kept", output: fields + ", ordinal I64", follow: true, window: 100,
		processors: relayOf("audit", "ordinal I64, label STRING, branch STRING OPTIONAL, released DATETIME, note STRING OPTIONAL") + job,
		rows:       valued("sensor", 1)}.start(t, w, "job")
	nodes.Eventually(t, "the row was given", func() bool { return a.describe("job").Rows.Given == 1 })
	a.more(strings.Replace(valued("sensor", 2), `"a"`, `"!fail"`, 1))
	a.settled()
	a.more(valued("sensor", 3))
	a.more(valued("sensor", 3)) // the job keeps every second row
	a.settled()
	if got := nodes.ReadRows[struct{ Value int }](t, a.at+"/out.ndjson"); len(got) == 0 || got[len(got)-1].Value != 3 {
		t.Errorf("came %v", got)
	}
	w.node.Stop()
}

// Of ten rows of one batch the guest holds the last. The nine are acknowledged, and do not come again.
func TestAHeldRowHoldsNoOther(t *testing.T) {
	t.Parallel()
	w := start(t)
	a := w.arena(t, "tenth", arenaOptions{window: 100, files: []file{{"puppet.wasm", wat(t, puppet())}}})
	a.feed(append(slices.Repeat([]item{{"a", ""}}, 9), item{"a", "p(h)"})...)
	a.define(processor{name: "puppet", file: "puppet.wasm"}.text())
	for range 2 {
		a.Do("START")
		a.holding("puppet", 1)
		nodes.Eventually(t, "nine rows are acknowledged", func() bool {
			i := a.Ingestor("feed")
			return i.Unresolved == 1 && i.Position.Line == 9
		})
		a.Do("STOP")
	}
	if got := a.came("out"); len(got) != 9 {
		t.Errorf("came %v", got)
	}
	w.node.Stop()
}

// sessionsOf is the example of a kit. That of Go is too large to be committed.
func sessionsOf(t *testing.T, kit string) []byte {
	folder := "../../../wasm/guest/testdata"
	if kit == "go" {
		folder = t.TempDir()
		if out, err := exec.Command("bash", "../../../wasm/guest/build.sh", kit, folder, "sessions").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return moduleFile(t, folder+"/"+kit+"_sessions.wasm")
}

// The row of a session of four clicks fails on its route. All four come again, so that with a fifth the session is whole.
func TestARowThatStandsForSeveralInputs(t *testing.T) {
	// req: W-103
	t.Parallel()
	click := func(second int) string {
		return fmt.Sprintf(`{"user":"u","page":null,"at":"2026-07-01T12:00:0%dZ"}`+"\n", second)
	}
	type session struct {
		User, Last string
		Clicks     int
	}
	kits := []string{"c", "rust", "assemblyscript", "go"} // a module of Go compiles for seconds; its kit has TestMergedEntry
	for _, kit := range kits[:soak.Count(3, 4)] {
		t.Run(kit, func(t *testing.T) {
			w := start(t)
			a := guestProgram{module: sessionsOf(t, kit), input: "user STRING, page STRING OPTIONAL, at DATETIME", relay: "sessions",
				output: "user STRING, clicks I64, last DATETIME", follow: true, window: 100, rows: click(1) + click(2) + click(3) + click(4),
				processors: guestOf("visits", "rows_in", "sessions SET clicks = output.clicks + 0 / (output.clicks / 5)")}.start(t, w, "clicks")
			a.holding("visits", 4)
			a.Do("STOP") // its flush ends the session
			a.more(click(5))
			a.Do("START")
			// The rows are held for two seconds only, which a slow test may miss.
			nodes.Eventually(t, "the guest holds five rows, or has ended their session", func() bool {
				b := a.describe("visits").Branches
				return len(b) == 1 && b[0].Held == 5 || len(nodes.ReadFile(t, a.at+"/out.ndjson")) > 0
			})
			a.Do("STOP")
			a.Do("START")
			a.settled()
			got := nodes.ReadRows[session](t, a.at+"/out.ndjson")
			if len(got) != 1 || got[0].User != "u" || got[0].Clicks != 5 || !strings.HasPrefix(got[0].Last, "2026-07-01T12:00:05") {
				t.Errorf("came %v", got)
			}
			w.node.Stop()
		})
	}
}
