// SPDX-License-Identifier: Apache-2.0

// Package evolution tests which state survives changes of schemas and aggregates.
package evolution

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// allKinds has one operator of each kind with keyed state. The rows of first.ndjson are stored in all of
// them, and those of second.ndjson find the stored ones.
const allKinds = `CREATE DOMAIN d;
USE d;
CREATE SCHEMA event (kk STRING, at DATETIME, vv I64);
CREATE SCHEMA event_key (kk STRING);
CREATE SCHEMA result (key STRING, n I64);
CREATE BRANCH by_key SCHEMA event_key TTL NONE;
CREATE RELAY firsts SCHEMA event BRANCHED BY by_key WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY seconds SCHEMA event BRANCHED BY by_key;
CREATE INGESTOR first FROM FILE 'first.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO firsts;
CREATE INGESTOR second FROM FILE 'second.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO seconds;

CREATE RELAY looked_up SCHEMA result BRANCHED BY by_key;
CREATE JUNCTION lookup FROM seconds USING MATERIALIZED STATE firsts REQUIRED SKIP
  TO looked_up SET key = branch.kk, n = relay_state.firsts.vv;
CREATE EMITTER lookup_writer FROM looked_up TO FILE 'lookup.ndjson' ENCODE JSON;

CREATE RELAY pairs SCHEMA result BRANCHED BY by_key;
CREATE CORRELATOR pairing LEFT FROM firsts RIGHT FROM seconds CORRELATE WHERE left.vv = right.vv
  MATCH EARLIEST MAX TIME 24h ON CORRELATION TIMEOUT DROP, DROP TO pairs SET key = left.kk, n = left.vv;
CREATE EMITTER pair_writer FROM pairs TO FILE 'pairs.ndjson' ENCODE JSON;

CREATE RELAY uniques SCHEMA result BRANCHED BY by_key;
CREATE DEDUPLICATOR unique FROM firsts, seconds DEDUPLICATE ON vv MAX TIME 24h TO uniques SET key = input.kk, n = input.vv;
CREATE EMITTER unique_writer FROM uniques TO FILE 'unique.ndjson' ENCODE JSON;

CREATE RELAY ordered SCHEMA event BRANCHED BY by_key;
CREATE REORDERER sorting FROM firsts BY vv MAX TIME 48h TO ordered;
CREATE EMITTER order_writer FROM ordered TO FILE 'ordered.ndjson' ENCODE JSON;

CREATE RELAY sums SCHEMA result BRANCHED BY by_key;
CREATE WINDOW PROCESSOR summing FROM firsts, seconds WIDTH 3 MESSAGES STEP 3 MESSAGES
  TO sums SET key = branch.kk, n = SUM(vv);
CREATE EMITTER sum_writer FROM sums TO FILE 'sums.ndjson' ENCODE JSON;
START;
`

// event returns a line of input. at is a time of day.
func event(key, at string, value int) string {
	return fmt.Sprintf(`{"kk":%q,"at":"2026-03-02T%s:00Z","vv":%d}`, key, at, value)
}

// A driver brings a workspace to a program in one of the ways that users have.
type driver struct {
	*nodes.Workspace
	t *testing.T
	// session is nil if each program is a run of its own.
	session *nodes.Session
	// stopped makes a server change its definitions while the domain is stopped.
	stopped bool
}

func eachDriver(t *testing.T, test func(*testing.T, *driver)) {
	for _, name := range []string{"apply", "apply to a stopped domain", "run"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newDriver(t, name))
		})
	}
}

func newDriver(t *testing.T, name string) *driver {
	d := &driver{Workspace: nodes.NewWorkspace(t), t: t, stopped: strings.Contains(name, "stopped")}
	if name != "run" {
		d.session = d.Serve().DialDomain("d")
	}
	return d
}

// deploy switches to a program, adds lines to a file, and returns the plan. A run also reads the lines.
func (d *driver) deploy(program, file string, lines ...string) (plan string) {
	d.t.Helper()
	add := func() {
		if len(lines) > 0 {
			d.Append(file, lines...)
		}
	}
	if d.session == nil {
		add()
		return d.Run(strings.ReplaceAll(program, " FOLLOW", ""), "--data", "data").Must(d.t)
	}
	if d.stopped && d.Read("program.nspl") != "" {
		d.session.Do("STOP")
	}
	plan = d.Apply(program, "--prune")
	add()
	return plan
}

// awaitDescribed waits until the description of an object has a text. After a run there is nothing to wait for.
func (d *driver) awaitDescribed(object, text string) {
	d.t.Helper()
	if d.session == nil {
		return
	}
	nodes.Eventually(d.t, object+" shows "+text, func() bool {
		return strings.Contains(d.Nervix("--domain", "d", "-c", "DESCRIBE "+object).Stdout, text)
	})
}

// fill starts allKinds and stores two rows of key a and one of key b.
func (d *driver) fill() {
	d.Write("first.ndjson", "")
	d.Write("second.ndjson", "")
	d.deploy(allKinds, "first.ndjson", event("a", "10:00", 2), event("a", "10:01", 1), event("b", "10:02", 7))
	for _, object := range []string{"CORRELATOR pairing", "REORDERER sorting", "WINDOW PROCESSOR summing"} {
		d.awaitDescribed(object, "rows=3 ")
	}
	d.AwaitRows("unique.ndjson", 3)
}

// wantKept checks the results of one more row, with key a and value 2, after fill.
func (d *driver) wantKept() {
	d.t.Helper()
	d.ExpectUnordered("lookup.ndjson", "a,1", "key", "n")
	d.ExpectUnordered("pairs.ndjson", "a,2", "key", "n")
	d.ExpectUnordered("sums.ndjson", "a,5", "key", "n")
	d.ExpectUnordered("unique.ndjson", "a,2 a,1 b,7", "key", "n")
	d.ExpectUnordered("ordered.ndjson", "")
}

func TestFieldChangesKeepState(t *testing.T) {
	t.Parallel()
	edit := strings.NewReplacer(
		"event (kk STRING, at", "event (tags VEC<STRING> OPTIONAL, customer STRING, note STRING OPTIONAL, at",
		"kk", "customer", "vv", "amount",
	)
	eachDriver(t, func(t *testing.T, d *driver) {
		d.fill()
		changed := edit.Replace(allKinds)
		plan := d.deploy(changed, "second.ndjson", edit.Replace(event("a", "10:03", 2)))
		if strings.Contains(plan, "reset") || !strings.Contains(plan, "field vv is renamed to amount") {
			t.Errorf("the plan has a reset, or not the rename:\n%s", plan)
		}
		d.wantKept()

		d.deploy(strings.Replace(changed, "MAX TIME 48h", "MAX TIME 1ms", 1), "")
		if d.session == nil {
			d.Run(d.Read("program.nspl"), "--data", "data", "--final").Must(t)
		}
		d.ExpectUnordered("ordered.ndjson", "a,1,<nil> a,2,<nil> b,7,<nil>", "customer", "amount", "note")
	})
}

// A restored domain is not flushed before a change, so its operators do not run between these changes and
// then convert their state several times over. The second backup has the state of the first definitions
// together with the last ones.
func TestChangesToAStoppedDomainAddUp(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	backUpAndRestore := func(file string) {
		d.Nervix("backup", "domain", "d", "--output", file).Must(t)
		d.session.Do("DROP DOMAIN d")
		d.Nervix("restore", "domain", "d", "--input", file).Must(t)
	}
	d.fill()
	d.session.Do("STOP")
	backUpAndRestore("before.tar")
	for i := range 7 { // the null bitmap grows by a byte
		d.session.Do(fmt.Sprintf("ALTER SCHEMA event ADD FIELD extra%d I32 OPTIONAL", i))
	}
	d.session.Do("ALTER SCHEMA event DROP FIELD extra0, RENAME FIELD extra6 TO last")
	shown := d.session.Do("SHOW RELAY firsts MATERIALIZED STATE").Text
	if !strings.Contains(shown, `"vv":7`) {
		t.Errorf("the stopped relay shows:\n%s", shown)
	}

	backUpAndRestore("after.tar")
	d.session.Do("START KEEP STATE")
	d.Append("second.ndjson", event("a", "10:03", 2))
	d.wantKept()
}

func TestRenamedKeyFieldHasItsNewName(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	d.Append("in.ndjson", event("a", "10:00", 1))
	d.Apply(`CREATE DOMAIN d; USE d;
		CREATE SCHEMA event (kk STRING, at DATETIME, vv I64);
		CREATE SCHEMA event_key (kk STRING);
		CREATE BRANCH by_key SCHEMA event_key TTL NONE;
		CREATE RELAY latest SCHEMA event BRANCHED BY by_key WITH MATERIALIZED STATE LAST BY TIMESTAMP;
		CREATE INGESTOR reader FROM FILE 'in.ndjson' FOLLOW DECODE JSON TO latest;
		START;`)
	show := func() string { return d.session.Do("SHOW RELAY latest MATERIALIZED STATE").Text }
	nodes.Eventually(t, "the row is stored", func() bool { return strings.Contains(show(), `"vv":1`) })

	d.Write("rename.nspl", `USE d; BEGIN;
		ALTER SCHEMA event RENAME FIELD kk TO customer, RENAME FIELD vv TO old, ADD FIELD vv I64 OPTIONAL;
		ALTER SCHEMA event_key RENAME FIELD kk TO customer;
		ALTER INGESTOR reader REPLACE ROUTE TO latest;
		COMMIT;`)
	d.Nervix("-c", d.Read("rename.nspl")).Must(t)
	shown := show()
	if strings.Contains(shown, "kk") || strings.Contains(shown, `"vv":1`) || !strings.Contains(shown, `"old":1`) {
		t.Errorf("the relay shows:\n%s", shown)
	}
}
