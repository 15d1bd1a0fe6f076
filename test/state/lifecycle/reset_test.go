// SPDX-License-Identifier: Apache-2.0

package lifecycle

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// hourly counts the events of each key and hour.
const hourly = header + `
CREATE SCHEMA result (n I64, partial BOOL);
CREATE RELAY results SCHEMA result BRANCHED BY by_key;
CREATE WINDOW PROCESSOR holder FROM events WIDTH 1h DURATION STEP 1h DURATION ALIGNED ALLOWED LATENESS 1m
  TO results SET n = COUNT(*), partial = window_partial();` + footer

// daily is hourly after a change that resets the window.
var daily = edit(hourly, "1h DURATION", "1d DURATION")

// resets lists programs that hold two events, a change that resets their state, and the emitted rows.
var resets = []struct {
	kind, program, old, changed, want string
	fields                            []string
}{
	{"WINDOW PROCESSOR", hourly, "1h DURATION", "1d DURATION", "2,true", []string{"n", "partial"}},
	{"REORDERER", header + `CREATE RELAY results SCHEMA event BRANCHED BY by_key;
		CREATE REORDERER holder FROM events BY at MAX TIME 1h TO results;` + footer,
		"BY at", "BY v", "1 2", []string{"v"}},
	{"CORRELATOR", header + `CREATE RELAY results SCHEMA event BRANCHED BY by_key;
		CREATE CORRELATOR holder LEFT FROM events WHERE left.v > 0 RIGHT FROM events WHERE right.v < 0
		CORRELATE WHERE left.v = right.v MATCH EARLIEST MAX TIME 1h ON CORRELATION TIMEOUT SEND TO results, DROP
		TO results SET k = left.k, at = left.at, v = 0;` + footer,
		"left.v = right.v", "left.at = right.at", "1 2", []string{"v"}},
}

func (p *eventDomain) addTwoEvents() {
	p.add("in.ndjson", "a", "10:00", 1)
	p.add("in.ndjson", "a", "10:01", 2)
}

// startHolding applies a program and waits until its operator holds two events.
func startHolding(t *testing.T, n *nodes.Node, kind, program string) *eventDomain {
	p := newEventDomain(t, n)
	p.addTwoEvents()
	p.apply(program)
	p.await("DESCRIBE "+kind+" holder", "rows=2")
	return p
}

func testResetInStoppedDomainEmitsState(t *testing.T, n *nodes.Node) {
	for _, c := range resets {
		t.Run(c.kind, func(t *testing.T) {
			t.Parallel()
			p := startHolding(t, n, c.kind, c.program)
			p.do("STOP")
			p.add("in.ndjson", "unread", "10:02", 3)
			stopped := edit(c.program, "START;", "STOP;")
			report := p.apply(edit(stopped, c.old, c.changed))
			nodes.Contains(t, report, "reset "+c.kind+" holder (its state is emitted")
			rejectText(t, report, "warning")
			p.expectOutput(c.want, c.fields...)
			nodes.Contains(t, p.do("DESCRIBE DOMAIN"), "STOPPED")

			// The opposite change does not bring the state back, and the source has not moved.
			p.apply(c.program)
			p.await("DESCRIBE "+c.kind+" holder", "rows=1")
			p.expectOutput(c.want, c.fields...)
		})
	}
}

func testEveryResetEmitsWindows(t *testing.T, n *nodes.Node) {
	paced := func(program string) string {
		program = edit(program, "CREATE DOMAIN $name", "CREATE PACED DOMAIN $name WITH PERIOD 1s SKEW 3650d")
		return edit(program, "START;", "START AT '2026-03-02T10:05:00Z';")
	}
	parallel := func(program string) string { return edit(program, "BRANCH by_key", "BRANCH by_key PARALLELISM 3") }
	cases := []struct {
		name, program string
		reset         func(p *eventDomain) string
	}{
		{"apply --restart", hourly, func(p *eventDomain) string { return p.apply(daily, "--restart") }},
		{"DROP", hourly, func(p *eventDomain) string { return p.do("STOP; DROP WINDOW PROCESSOR holder") }},
		{"DROP with its sink", hourly, func(p *eventDomain) string {
			return p.do("BEGIN; STOP; DROP EMITTER writer; DROP WINDOW PROCESSOR holder; COMMIT")
		}},
		{"a paced domain", paced(hourly), func(p *eventDomain) string { return p.apply(paced(daily), "--restart") }},
		{"subtasks", parallel(hourly), func(p *eventDomain) string { return p.apply(parallel(daily), "--restart") }},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			p := startHolding(t, n, "WINDOW PROCESSOR", tc.program)
			rejectText(t, tc.reset(p), "warning: any rows")
			p.expectOutput("2,true", "n", "partial")
		})
	}
}

func testResetAcrossOwners(t *testing.T, n *nodes.Node) {
	t.Parallel()
	p := startHolding(t, n, "WINDOW PROCESSOR", hourly)
	p.do(`STOP; RELOCATE INGESTOR reader ONTO NODE n1 IGNORE PREFERENCES;
		RELOCATE WINDOW PROCESSOR holder ONTO NODE n2 IGNORE PREFERENCES;
		RELOCATE EMITTER writer ONTO NODE n3 IGNORE PREFERENCES`)
	rejectText(t, p.apply(daily), "warning: any rows")
	p.expectOutput("2,true", "n", "partial")
}

func TestResetBetweenRunsEmitsState(t *testing.T) {
	t.Parallel()
	for _, c := range resets {
		t.Run(c.kind, func(t *testing.T) {
			t.Parallel()
			p := newEventDomain(t, nil)
			program := finite(c.program)
			p.addTwoEvents()
			p.rerun(program)
			p.expectOutput("")
			nodes.Contains(t, p.rerun(edit(program, c.old, c.changed)), "its state is emitted")
			p.expectOutput(c.want, c.fields...)
		})
	}
}

func TestWindowThatSpansResetIsPartial(t *testing.T) {
	t.Parallel()
	p := newEventDomain(t, nil)
	p.addTwoEvents()
	p.rerun(finite(hourly))
	p.add("in.ndjson", "a", "10:30", 3)
	p.add("in.ndjson", "a", "12:30", 4)
	p.add("in.ndjson", "a", "18:00", 5)
	p.rerun(edit(finite(hourly), "1h DURATION", "2h DURATION"))
	p.expectOutput("2,true 1,true 1,false", "n", "partial")
}

// The sink is repaired before the reset, so that the state goes to the new one.
func testResetWithRepairOfSink(t *testing.T, n *nodes.Node) {
	t.Parallel()
	p := startHolding(t, n, "WINDOW PROCESSOR", withBrokenSink(t, hourly))
	p.add("in.ndjson", "a", "11:30", 3)
	p.await("DESCRIBE EMITTER writer", "ERROR")
	changed := edit(edit(daily, "n I64", "n F64"), "COUNT(*)", "COUNT(*) AS F64")
	rejectText(t, p.apply(changed), "warning: any rows")
	p.expectOutput("2,false 1,true", "n", "partial")
}

// A broken sink does not prevent a change to a stopped domain. The results wait for its repair.
func testResetWithBrokenSink(t *testing.T, n *nodes.Node) {
	t.Parallel()
	broken := withBrokenSink(t, hourly)
	p := startHolding(t, n, "WINDOW PROCESSOR", broken)
	p.do("STOP")
	p.apply(edit(edit(broken, "1h DURATION", "1d DURATION"), "START;", "STOP;"))
	p.apply(daily)
	p.expectOutput("2,true", "n", "partial")
}

// A restored domain may share its sinks with the original, so a change must not start it.
func testResetInRestoredDomainWarns(t *testing.T, n *nodes.Node) {
	t.Parallel()
	p := startHolding(t, n, "WINDOW PROCESSOR", hourly)
	p.do("STOP; BACKUP DOMAIN $name TO 'backup.tar'; DROP DOMAIN $name")
	p.do("RESTORE DOMAIN $name FROM 'backup.tar'")
	nodes.Contains(t, p.apply(edit(daily, "START;", "STOP;")), "its state is discarded", "were not emitted")
	p.expectOutput("")
}
