// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// faultyTarget lets the table fault decide what becomes of the writes to the tables t and totals.
const faultyTarget = `CREATE TABLE fault (mode text); INSERT INTO fault VALUES ('healthy');
CREATE FUNCTION misbehave() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	PERFORM pg_terminate_backend(pg_backend_pid()) FROM fault WHERE mode = 'dead';
	PERFORM pg_sleep(2) FROM fault WHERE mode = 'slow' AND current_setting('fault.slept', true) IS DISTINCT FROM 'on';
	PERFORM set_config('fault.slept', 'on', true); -- once in each transaction
	WHILE (SELECT mode = 'hanging' FROM fault) LOOP PERFORM pg_sleep(0.2); END LOOP;
	RETURN NULL;
END $$;
CREATE TRIGGER misbehave BEFORE INSERT OR DELETE ON t EXECUTE FUNCTION misbehave();
CREATE TRIGGER misbehave BEFORE INSERT OR DELETE ON totals EXECUTE FUNCTION misbehave()`

// outageAge is how long rows have been arriving at a faulty sink when a change begins.
const outageAge = 4 * time.Second

var outageChanges = flag.String("outage-changes", "", "time only these changes, such as drop,rescale")

// BenchmarkChangesDuringOutage times each kind of change beside a healthy, dead, hanging and slow sink. It
// reports the median as NAME-ms, and for a faulty sink also NAME-ratio, the multiple of the healthy time.
// Run it with `make bench-outages`.
func BenchmarkChangesDuringOutage(b *testing.B) {
	for _, size := range []int{1, 3} {
		healthy := map[string]time.Duration{}
		for _, mode := range []string{"healthy", "dead", "hanging", "slow"} {
			b.Run(fmt.Sprintf("nodes=%d/%s", size, mode), func(b *testing.B) {
				samples := map[string][]time.Duration{}
				for b.Loop() {
					for name, took := range timeChanges(b, size, mode) {
						samples[name] = append(samples[name], took)
					}
				}
				for name, times := range samples {
					slices.Sort(times)
					took := times[len(times)/2]
					b.ReportMetric(took.Seconds()*1000, name+"-ms")
					if mode == "healthy" {
						healthy[name] = took
					} else if healthy[name] > 0 {
						b.ReportMetric(float64(took)/float64(healthy[name]), name+"-ratio")
					}
				}
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

// timeChanges runs each change once while the target has a fault. It then repairs the target, and waits
// until that has converged.
func timeChanges(b *testing.B, size int, mode string) map[string]time.Duration {
	view := func(key string, factor int) string {
		return fmt.Sprintf("VIEW totals AS SELECT %s AS k, SUM(%d * n)::BIGINT AS n FROM shop_t GROUP BY 1;", key, factor)
	}
	m := newMirrored(b, "CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL);"+
		"INSERT INTO t SELECT i, i FROM generate_series(1, 100) i")
	m.target.query("CREATE TABLE totals (k bigint PRIMARY KEY, n bigint)")
	cluster := nodes.StartCluster(b, size, nodes.Options{Root: m.Dir, Flags: []string{"--failure-timeout=15s"}})
	m.Node = cluster.Leader()
	program := m.program(createMirror + "CREATE " + view("id", 1) +
		"CREATE EMITTER faulty FROM totals TO POSTGRES copy INSERT TO TABLE totals;" +
		"CREATE EMITTER sibling FROM totals TO FILE 'sibling' ENCODE JSON; START;")
	m.Node.Dial().Script(program)
	s := m.Node.DialDomain("d")
	m.awaitCopy("t", "TABLE t")
	m.target.query(faultyTarget + "; UPDATE fault SET mode = '" + mode + "'")
	defer m.target.query("UPDATE fault SET mode = 'healthy'")

	// Each change begins with rows in flight to the sink, which the healthy emitter shows.
	times := map[string]time.Duration{}
	measure := func(name string, change func()) {
		if *outageChanges != "" && !slices.Contains(strings.Split(*outageChanges, ","), name) {
			change()
			return
		}
		for began := time.Now(); ; time.Sleep(outageAge / 4) {
			written := len(m.Rows("sibling"))
			m.source.query("UPDATE t SET n = n + 1")
			m.AwaitRows("sibling", written+100)
			if mode == "healthy" || time.Since(began) >= outageAge {
				break
			}
		}
		began := time.Now()
		change()
		times[name] = time.Since(began)
	}
	statement := func(text string) func() { return func() { s.Do(text) } }

	measure("apply", func() { m.Apply(strings.Replace(program, view("id", 1), view("id", 2), 1)) })
	measure("replace", statement("CREATE OR REPLACE "+view("id", 3)))
	measure("alter", statement("ALTER EMITTER faulty SET FLUSH EACH 20ms MAX BATCH SIZE 1MiB"))
	measure("rescale", statement("ALTER VIEW totals SET PARALLELISM 2"))
	if size > 1 {
		other := cluster.Others(cluster.Owner(s, "faulty"))[0]
		measure("move", statement("RELOCATE EMITTER faulty ONTO NODE "+other.Name+" IGNORE PREFERENCES"))
	}
	measure("refresh", func() {
		m.source.query("ALTER TABLE t ADD COLUMN note text")
		s.Do("ALTER MIRROR shop REFRESH")
	})
	measure("backup", func() { m.Nervix("backup", "domain", "d", "--output", "archive").Must(b) })
	measure("rekey", statement("CREATE OR REPLACE "+view("id::BIGINT + 50", 3)))
	measure("drop", statement("DROP EMITTER faulty"))

	m.target.query("UPDATE fault SET mode = 'healthy'")
	m.awaitCopy("t", "TABLE t")
	m.target.await("SELECT min(k) || ' ' || count(*) FROM totals", "51 100")
	for _, node := range cluster.Nodes {
		node.Kill()
	}
	return times
}
