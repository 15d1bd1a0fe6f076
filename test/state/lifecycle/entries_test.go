// SPDX-License-Identifier: Apache-2.0

package lifecycle

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// pricing multiplies each event by the price of its key, or by -1 if there is none.
const pricing = header + `
CREATE SCHEMA price (k STRING, at DATETIME, v I64);
CREATE RELAY prices SCHEMA price BRANCHED BY by_key WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE INGESTOR price_reader FROM FILE '$name/prices.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO prices;
CREATE RELAY results SCHEMA event BRANCHED BY by_key;
CREATE JUNCTION pricing FROM events
  USING MATERIALIZED STATE prices DEFAULT {k = '', at = '2026-01-01T00:00:00Z' AS DATETIME, v = -1}
  TO results INHERIT k, at SET v = input.v * relay_state.prices.v;` + footer

const showPrices = "SHOW RELAY prices MATERIALIZED STATE"

// startPricing applies a program and waits until it has stored the prices 350 for tea and 420 for jam.
func startPricing(t *testing.T, n *nodes.Node, program string) *eventDomain {
	p := newEventDomain(t, n)
	p.Write("in.ndjson", "")
	p.add("prices.ndjson", "tea", "00:00", 350)
	p.add("prices.ndjson", "jam", "00:00", 420)
	p.apply(program)
	p.await(showPrices, `"v":350`)
	p.await(showPrices, `"v":420`)
	return p
}

func (p *eventDomain) expectPriceOfTea(want string) {
	p.t.Helper()
	p.add("in.ndjson", "tea", "10:00", 1)
	p.expectOutput(want, "v")
}

func testRestartsKeepEntries(t *testing.T, n *nodes.Node) {
	edited := edit(pricing, "input.v * relay_state.prices.v", "relay_state.prices.v * input.v")
	restarts := map[string]func(p *eventDomain) string{
		"START KEEP STATE": func(p *eventDomain) string { return p.do("STOP; START KEEP STATE; STOP; START KEEP STATE") },
		"a transaction":    func(p *eventDomain) string { return p.do("BEGIN; STOP; START KEEP STATE; COMMIT") },
		"apply --restart":  func(p *eventDomain) string { return p.apply(edited, "--restart") },
		"apply after STOP": func(p *eventDomain) string { return p.do("STOP") + p.apply(pricing) },
		"apply of STOP and then of START": func(p *eventDomain) string {
			return p.apply(edit(edited, "START;", "STOP;")) + p.apply(pricing)
		},
		"apply of START AT NOW": func(p *eventDomain) string {
			return p.do("STOP") + p.apply(edit(pricing, "START;", "START AT NOW;"))
		},
		"SHOW while stopped": func(p *eventDomain) string { return p.do("STOP;" + showPrices + "; START KEEP STATE") },
		"apply after a restore": func(p *eventDomain) string {
			p.do("STOP; START KEEP STATE; STOP; BACKUP DOMAIN $name TO 'backup.tar'; DROP DOMAIN $name")
			return p.do("RESTORE DOMAIN $name FROM 'backup.tar'") + p.apply(pricing)
		},
		"a restore with RESUME": func(p *eventDomain) string {
			p.do("STOP; START KEEP STATE; BACKUP DOMAIN $name TO 'backup.tar'; STOP; DROP DOMAIN $name")
			return p.do("RESTORE DOMAIN $name FROM 'backup.tar' RESUME")
		},
	}
	for name, restart := range restarts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startPricing(t, n, pricing)
			rejectText(t, restart(p), "erase", "reset")
			p.expectPriceOfTea("350")
		})
	}
}

// Rows that arrived during the stop must find the entries, wherever those have moved.
func testRescaleWhileStoppedKeepsEntries(t *testing.T, n *nodes.Node) {
	t.Parallel()
	p := startPricing(t, n, pricing)
	var want string
	for _, subtasks := range []string{"3", "2", "1"} {
		p.do("STOP")
		p.add("in.ndjson", "tea", "10:00", 1)
		p.add("in.ndjson", "jam", "10:00", 1)
		p.apply(edit(pricing, "BRANCH by_key", "BRANCH by_key PARALLELISM "+subtasks))
		want += " 350 420"
		p.expectOutput(want, "v")
	}
}

func testRepairOfSinkKeepsEntries(t *testing.T, n *nodes.Node) {
	t.Parallel()
	p := startPricing(t, n, withBrokenSink(t, pricing))
	p.add("in.ndjson", "jam", "10:00", 1)
	p.await("DESCRIBE EMITTER writer", "ERROR")
	rejectText(t, p.apply(pricing), "stop DOMAIN")
	p.expectPriceOfTea("420 350")
}

func TestKeptEntriesSurviveCrash(t *testing.T) {
	t.Parallel()
	server := nodes.NewWorkspace(t)
	p := startPricing(t, server.Serve(), pricing)
	p.do("STOP; START KEEP STATE")
	p.Node.Kill()
	p.Node = server.Serve()
	p.expectPriceOfTea("350")

	p.do("STOP")
	p.Node.Kill()
	p.Node = server.Serve()
	p.do("START KEEP STATE")
	p.expectPriceOfTea("350 350")
}

func TestKeptEntriesSurviveFailover(t *testing.T) {
	t.Parallel()
	c := nodes.StartCluster(t, 3, nodes.Options{Flags: []string{"--failure-timeout=2s"}})
	p := startPricing(t, c.Nodes[0], pricing)
	p.do("STOP; RELOCATE RELAY prices ONTO NODE n3 IGNORE PREFERENCES; START KEEP STATE")
	c.AwaitReplicas()
	p.do("STOP")
	c.Node("n3").Kill()
	p.await("START KEEP STATE", "started") // after the failover
	p.expectPriceOfTea("350")
}

func TestEditBetweenRunsKeepsEntries(t *testing.T) {
	t.Parallel()
	p := newEventDomain(t, nil)
	program := finite(pricing)
	p.Write(p.file("in.ndjson"), "")
	p.add("prices.ndjson", "tea", "00:00", 350)
	p.rerun(program)
	for _, factor := range []string{"2", "3"} {
		p.add("in.ndjson", "tea", "10:00", 1)
		rejectText(t, p.rerun(edit(program, "input.v *", factor+" *")), "erase", "reset")
	}
	p.expectOutput("700 1050", "v")
}

func testStartReportsWhatItErases(t *testing.T, n *nodes.Node) {
	const report = "START erased 2 entries of RELAY prices"
	for _, start := range []string{"START", "BEGIN; START; COMMIT"} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			p := startPricing(t, n, pricing)
			nodes.Contains(t, p.do("STOP; EXPLAIN START"), "prices", "START erases its entries")
			rejectText(t, p.do("EXPLAIN START KEEP STATE"), "erases")
			nodes.Contains(t, p.do(start), report, "START KEEP STATE", "RESET INGESTOR price_reader")

			p.do("STOP; START KEEP STATE")
			p.expectPriceOfTea("-1")
			rejectText(t, p.do("STOP; START"), "erased") // the relay is empty

			p.do("RESET INGESTOR price_reader") // as the report advises
			p.await(showPrices, `"v":350`)
			p.expectPriceOfTea("-1 350")
		})
	}
}

func testDeletedEntriesStayDeleted(t *testing.T, n *nodes.Node) {
	const table = `CREATE DOMAIN $name; USE $name;
		CREATE SCHEMA price (k STRING, at DATETIME, v I64);
		CREATE SCHEMA price_key (k STRING);
		CREATE BRANCH by_key SCHEMA price_key TTL 365d;
		CREATE RELAY prices SCHEMA price BRANCHED BY by_key WITH MATERIALIZED STATE LAST BY TIMESTAMP;
		CREATE INGESTOR price_reader FROM FILE '$name/prices.ndjson' FOLLOW DECODE JSON TO prices;
		START;`
	changes := map[string]string{
		"the type of a field": edit(table, "v I64", "v F64"),
		"the branch key":      edit(table, "price_key (k STRING)", "price_key (v I64)"),
		"materialization":     edit(table, " WITH MATERIALIZED STATE LAST BY TIMESTAMP", ""),
	}
	for name, changed := range changes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startPricing(t, n, table)
			nodes.Contains(t, p.apply(edit(changed, "START;", "STOP;")), "reset RELAY prices")
			p.apply(edit(table, "START;", "STOP;"))
			rejectText(t, p.do(showPrices+"; START KEEP STATE;"+showPrices), `"tea"`)
		})
	}
}

func testDeletedKeysStayDeleted(t *testing.T, n *nodes.Node) {
	t.Parallel()
	const program = header + `CREATE RELAY results SCHEMA event BRANCHED BY by_key;
		CREATE DEDUPLICATOR once FROM events DEDUPLICATE ON v MAX TIME 1h TO results;` + footer
	p := newEventDomain(t, n)
	p.add("in.ndjson", "a", "10:00", 1)
	p.apply(program)
	p.expectOutput("1", "v")
	stopped := edit(program, "START;", "STOP;")
	nodes.Contains(t, p.apply(edit(stopped, "DEDUPLICATE ON v", "DEDUPLICATE ON at")), "reset DEDUPLICATOR once")
	p.apply(program)
	p.add("in.ndjson", "a", "10:01", 1)
	p.add("in.ndjson", "a", "10:02", 2)
	p.expectOutput("1 1 2", "v")
}
