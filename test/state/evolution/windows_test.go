// SPDX-License-Identifier: Apache-2.0

package evolution

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	source = `CREATE DOMAIN d;
USE d;
CREATE SCHEMA event (kk STRING, at DATETIME, vv I64);
CREATE SCHEMA event_key (kk STRING);
CREATE BRANCH by_key SCHEMA event_key TTL NONE;
CREATE RELAY events SCHEMA event BRANCHED BY by_key;
CREATE INGESTOR reader FROM FILE 'in.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO events;
CREATE EMITTER copier FROM events TO FILE 'copy.ndjson' ENCODE JSON;
`
	hourly = `CREATE SCHEMA result (key STRING, n I64, top I64, cut BOOL);
CREATE RELAY results SCHEMA result BRANCHED BY by_key;
CREATE WINDOW PROCESSOR totals FROM events WIDTH 1h DURATION STEP 1h DURATION ALIGNED ALLOWED LATENESS 1m
  TO results SET key = branch.kk, n = SUM(vv), top = MAX(vv), cut = window_partial();
CREATE EMITTER writer FROM results TO FILE 'out.ndjson' ENCODE JSON;
`
	start = "START;\n"
)

// other is hourly under other names.
var other = strings.NewReplacer("result", "other", "totals", "others", "writer", "other_writer", "out.", "other.").Replace(hourly)

// Two rows of key a arrive before the change. One more of that hour follows, then one of key b, and then
// a whole later hour.
func TestWindowChanges(t *testing.T) {
	t.Parallel()
	edit := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(hourly) }
	withoutTop := edit(" top I64,", "", " top = MAX(vv),", "")
	for _, c := range []struct {
		name, before, after string
		// plan is a part of the plan. If it is empty, the plan must have no reset.
		plan string
		// results has the fields key, n, top and cut.
		results string
	}{
		{
			"removed aggregate", hourly, withoutTop,
			"", "a,13,<nil>,false b,2,<nil>,false a,5,<nil>,false",
		},
		{
			"added aggregate", withoutTop, edit("top I64", "top I64 OPTIONAL"),
			"the open windows will be partial", "a,13,1,true b,2,2,false a,5,5,false",
		},
		{
			"added aggregate in a required field", withoutTop, hourly,
			"assign it directly to an OPTIONAL field", "a,12,<nil>,true a,1,1,true b,2,2,true a,5,5,false",
		},
		{
			"changed aggregate", hourly, edit("MAX(vv)", "MIN(vv)"),
			"an aggregate or the type of its argument changes", "a,12,8,true a,1,1,true b,2,2,true a,5,5,false",
		},
		{"first window of a stream", "", hourly, "", "a,1,1,true b,2,2,true a,5,5,false"},
		{"second window of a stream", other, other + hourly, "", "a,1,1,true b,2,2,true a,5,5,false"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			eachDriver(t, func(t *testing.T, d *driver) {
				d.Write("in.ndjson", "")
				d.deploy(source+c.before+start, "in.ndjson", event("a", "10:00", 8), event("a", "10:01", 4))
				d.AwaitRows("copy.ndjson", 2)

				// The processor is restarted before its first row, so what it knows must be stored.
				plan := d.deploy(source+c.after+start, "")
				if !strings.Contains(plan, c.plan) || c.plan == "" && strings.Contains(plan, "reset") {
					t.Errorf("the plan should have %q:\n%s", c.plan, plan)
				}
				d.deploy(source+c.after+start, "in.ndjson",
					event("a", "10:30", 1), event("b", "10:31", 2), event("a", "11:00", 5), event("a", "13:00", 0))
				d.ExpectUnordered("out.ndjson", c.results, "key", "n", "top", "cut")
			})
		})
	}
}

func TestNewWindowUnderTheNameOfARenamedOneIsPartial(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	d.Write("in.ndjson", "")
	d.deploy(source+hourly+start, "in.ndjson", event("a", "10:00", 8))
	d.AwaitRows("copy.ndjson", 1)
	d.Nervix("--domain", "d", "-c", `BEGIN; ALTER WINDOW PROCESSOR totals RENAME TO old;
		CREATE WINDOW PROCESSOR totals FROM events WIDTH 1h DURATION STEP 1h DURATION ALIGNED ALLOWED LATENESS 1m
		  TO results SET key = 'new', n = SUM(vv), top = MAX(vv), cut = window_partial();
		COMMIT;`).Must(t)
	d.Append("in.ndjson", event("a", "10:30", 1), event("a", "13:00", 0))
	d.ExpectUnordered("out.ndjson", "a,9,false new,1,true", "key", "n", "cut")
}

// An added aggregate has no value in a window that gets no further row.
func TestAddedAggregateWithoutRows(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "run")
	optional := strings.Replace(hourly, "top I64", "top I64 OPTIONAL", 1)
	d.deploy(source+strings.Replace(optional, " top = MAX(vv),", "", 1)+start, "in.ndjson", event("a", "10:00", 8))
	d.deploy(source+optional+start, "in.ndjson", event("a", "13:00", 0))
	d.ExpectUnordered("out.ndjson", "a,8,<nil>,true", "key", "n", "top", "cut")
}

// A result waits for a failing sink when one apply repairs the sink and changes the result's schema.
func TestWaitingResultIsSentBeforeItsSchemaChanges(t *testing.T) {
	t.Parallel()
	sink := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(sink.Close)
	d := newDriver(t, "apply")
	d.Write("in.ndjson", "")
	client := "CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '" + sink.URL + "'};\n"
	failing := strings.Replace(hourly, "FILE 'out.ndjson'", "HTTP api", 1)
	d.deploy(source+client+failing+start, "in.ndjson", event("a", "10:00", 8), event("a", "11:30", 4))
	d.awaitDescribed("EMITTER writer", "503")

	withoutTop := strings.NewReplacer(" top I64,", "", " top = MAX(vv),", "").Replace(hourly)
	d.deploy(source+client+withoutTop+start, "in.ndjson", event("a", "11:31", 1), event("a", "13:00", 0))
	d.ExpectUnordered("out.ndjson", "8,8,false 5,<nil>,false", "n", "top", "cut")
}

// A run learns from the previous one that the sink must be replaced before the result is sent.
func TestRunRepairsTheSinkBeforeTheSchemaChanges(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "run")
	d.Write("file", "")
	d.Append("in.ndjson", event("a", "10:00", 8), event("a", "11:30", 4))
	failing := strings.NewReplacer("'out.ndjson'", "'file/out.ndjson'", " FOLLOW", "").Replace(source + hourly + start)
	if ended := d.Run(failing, "--data", "data"); ended.Code != 1 {
		t.Fatalf("exit code %d with a failing sink:\n%s", ended.Code, ended.Stderr)
	}

	withoutTop := strings.NewReplacer(" top I64,", "", " top = MAX(vv),", "").Replace(hourly)
	d.deploy(source+withoutTop+start, "in.ndjson", event("a", "11:31", 1), event("a", "13:00", 0))
	d.ExpectUnordered("out.ndjson", "8,8,false 5,<nil>,false", "n", "top", "cut")
}

// Most subtasks run on another node than the ingestor, and must ask it what they have missed.
func TestWindowChangesOnThreeNodes(t *testing.T) {
	t.Parallel()
	d := &driver{Workspace: nodes.NewWorkspace(t), t: t}
	d.Node = nodes.StartCluster(t, 3, nodes.Options{Root: d.Dir}).Nodes[0]
	d.session = d.Node.Dial()
	const keys = 12
	everyKey := func(format string) (all []string) {
		for key := range keys {
			all = append(all, strings.ReplaceAll(format, "#", fmt.Sprint(key)))
		}
		return all
	}
	parallel := strings.Replace(source, "BRANCH by_key", "BRANCH by_key PARALLELISM 3", 1)
	d.Write("in.ndjson", "")
	d.deploy(parallel+hourly+start, "in.ndjson", everyKey(event("#", "10:00", 8))...)
	d.AwaitRows("copy.ndjson", keys)

	withoutTop := strings.NewReplacer(" top I64,", "", " top = MAX(vv),", "").Replace(hourly)
	added := strings.Replace(other, "MAX(vv)", "MIN(vv)", 1) // an exact copy would count as a rename
	d.deploy(parallel+withoutTop+added+start, "in.ndjson", everyKey(event("#", "10:30", 1))...)
	d.Append("in.ndjson", append(everyKey(event("#", "11:00", 5)), event("0", "13:00", 0))...)
	d.ExpectUnordered("out.ndjson", strings.Join(everyKey("#,9,false #,5,false"), " "), "key", "n", "cut")
	d.ExpectUnordered("other.ndjson", strings.Join(everyKey("#,1,true #,5,false"), " "), "key", "n", "cut")
}
