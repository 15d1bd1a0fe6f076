// SPDX-License-Identifier: Apache-2.0

package alter

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const dynamic, entityPause, domainPause = model.LevelDynamic, model.LevelEntityPause, model.LevelDomainPause

// changes keep the output of program the same, apart from u and v. The requests of an entry are
// used in turn, and $n is a number that grows with every request.
var changes = []struct {
	level    model.Level
	requests []string
}{
	{dynamic, []string{"ALTER RELAY stamped SET CAPACITY 1", "ALTER RELAY stamped SET CAPACITY $n"}},
	{dynamic, []string{"ALTER JUNCTION stamp SET FILTER WHERE id > -$n", "ALTER JUNCTION stamp DROP FILTER WHERE"}},
	{dynamic, []string{
		"ALTER JUNCTION stamp REPLACE ROUTE TO stamped INHERIT ALL SET v = $n FLUSH EACH 30ms MAX BATCH SIZE 1MiB",
		"ALTER JUNCTION stamp REPLACE ROUTE TO stamped INHERIT ALL SET v = $n",
	}},
	{dynamic, []string{
		"ALTER EMITTER everything SET FLUSH EACH 50ms MAX BATCH SIZE 1MiB", "ALTER EMITTER everything SET FLUSH IMMEDIATE",
	}},
	{dynamic, []string{"ALTER WASM PROCESSOR pass SET FILTER WHERE id > -$n"}},
	{dynamic, []string{"CREATE EMITTER tap FROM raw TO FILE 'tap-$n.ndjson' ENCODE JSON", "DROP EMITTER tap"}},
	{entityPause, []string{"ALTER JUNCTION stamp ADD FROM idle", "ALTER JUNCTION stamp DROP FROM idle"}},
	{entityPause, []string{
		"BEGIN; CREATE RELAY side SCHEMA row UNBRANCHED; ALTER JUNCTION stamp ADD ROUTE TO side; " +
			"CREATE EMITTER side FROM side TO FILE 'tap-$n.ndjson' ENCODE JSON; COMMIT",
		"BEGIN; DROP EMITTER side; DROP RELAY side; ALTER JUNCTION stamp DROP ROUTE TO side; COMMIT",
	}},
	{entityPause, []string{"ALTER INGESTOR reader REPLACE ROUTE TO raw INHERIT ALL SET u = $n, v = 0"}},
	{entityPause, []string{"ALTER INGESTOR reader SET FROM FILE 'in.ndjson' FOLLOW MODE ACK PARALLEL MAX 1000$n"}},
	{entityPause, []string{"ALTER REINGESTOR split ALTER FROM stamped SET WHERE id > -$n"}},
	{entityPause, []string{"ALTER WASM PROCESSOR pass SET MAX FUEL 1000000000$n"}},
	{entityPause, []string{"ALTER EMITTER per_key SET MODE ACK RETRY POLICY BACKOFF $nms MAX 1h"}},
	{entityPause, []string{"ALTER EMITTER everything SET DETACHED", "ALTER EMITTER everything SET ATTACHED"}},
	{domainPause, []string{"ALTER EMITTER per_key ADD FROM idle", "ALTER EMITTER per_key DROP FROM idle"}},
	{domainPause, []string{"ALTER WIRE JSON SCHEMA wire MODE STRICT", "ALTER WIRE JSON SCHEMA wire MODE LOOSE"}},
	{domainPause, []string{"ALTER SCHEMA row ADD FIELD note STRING OPTIONAL", "ALTER SCHEMA row DROP FIELD note"}},
	{domainPause, []string{"BEGIN; DROP BRANCH by_key; CREATE BRANCH by_key SCHEMA key TTL 1$nh; COMMIT"}},
}

// request returns the request for the given use of changes[i].
func request(i, use, n int) string {
	requests := changes[i].requests
	return strings.ReplaceAll(requests[use%len(requests)], "$n", strconv.Itoa(n))
}

// req: R-020
// req: R-021
func TestRandomChangesUnderLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a pipeline under load for several seconds")
	}
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", size), func(t *testing.T) {
			seed := soak.Seed(0) + uint64(size)
			t.Log("seed", seed)
			// A lease that expires on a busy machine would redeliver rows.
			random, p := rand.New(rand.NewPCG(seed, 0)), startLiveDomain(t, size, 5000, "--failure-timeout=5s")
			uses := make([]int, len(changes))
			var promised []row // each row from ID on must have at least this U and V
			for n := 1; n <= soak.Count(3*len(changes), 5000); n++ {
				// Two rounds in order reach every request. The rest are random.
				i := n % len(changes)
				if n > 2*len(changes) {
					i = random.IntN(len(changes))
				}
				text := request(i, uses[i], n)
				uses[i]++
				t.Logf("at row %d: %s", p.issued.Load(), text)
				p.change(text, changes[i].level)
				if next := int(p.issued.Load()); strings.Contains(text, "SET u") {
					promised = append(promised, row{ID: next, U: n})
				} else if strings.Contains(text, "SET v") {
					promised = append(promised, row{ID: next, V: n})
				}
				nodes.NoError(t, osclock.Wait(t.Context(), time.Duration(random.IntN(20))*time.Millisecond))
			}
			checkVersions(t, p.finish(), promised)
			checkTaps(t, p)
		})
	}
}

// checkVersions verifies that each change was in effect when it was confirmed, and stayed in effect.
func checkVersions(t *testing.T, rows, promised []row) {
	for _, want := range promised {
		if want.ID < len(rows) && (rows[want.ID].U < want.U || rows[want.ID].V < want.V) {
			t.Errorf("got %+v, want at least %+v", rows[want.ID], want)
		}
	}
	versions := 1
	for i, r := range rows[1:] {
		if last := rows[i]; r.U < last.U || r.V < last.V {
			t.Fatalf("%+v follows %+v", r, last)
		} else if r.U > last.U || r.V > last.V {
			versions++
		}
	}
	if versions < 3 {
		t.Errorf("rows passed only %d versions of the graph, so they did not flow during the changes", versions)
	}
}

// checkTaps verifies that each temporary emitter wrote a contiguous range of rows.
func checkTaps(t *testing.T, p *liveDomain) {
	taps, err := filepath.Glob(filepath.Join(p.root, "tap-*.ndjson"))
	nodes.NoError(t, err)
	total := 0
	for _, tap := range taps {
		rows := p.rows(filepath.Base(tap))
		total += len(rows)
		for i, r := range rows {
			if r.ID != rows[0].ID+i {
				t.Fatalf("line %d of %s is %+v, and the first is %+v", i, tap, r, rows[0])
			}
		}
	}
	if total == 0 {
		t.Error("no emitter that was created live wrote a row")
	}
}

// BenchmarkEntityPause times ENTITY_PAUSE statements at the client, under 20,000 rows per second.
// That is an upper bound on the pause, because it includes planning and the round trip.
func BenchmarkEntityPause(b *testing.B) {
	var pausing []int
	for i, c := range changes {
		if c.level == entityPause && strings.HasPrefix(c.requests[0], "ALTER") {
			pausing = append(pausing, i)
		}
	}
	for _, size := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", size), func(b *testing.B) {
			p := startLiveDomain(b, size, 20_000)
			var took []time.Duration
			for n := 0; b.Loop(); n++ {
				nodes.NoError(b, osclock.Wait(b.Context(), 20*time.Millisecond)) // let the graph fill again
				began := osclock.Mono()
				p.change(request(pausing[n%len(pausing)], n/len(pausing), n+1), entityPause)
				took = append(took, osclock.Mono().Sub(began))
			}
			p.finish()
			slices.Sort(took)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(took[len(took)/2].Seconds()*1000, "p50-ms")
			b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
		})
	}
}
