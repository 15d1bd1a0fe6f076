// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

const relationStatus = "(SELECT status, detail FROM nervix.relations)"

// Each view has minutes of work, so it still lags when the test looks.
func TestCostlyViewsLag(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Do("CREATE TABLE texts (id BIGINT PRIMARY KEY, s TEXT)")
	for _, c := range []struct{ query, cause string }{
		{"SELECT id, levenshtein(repeat(s, 60), repeat(reverse(s), 60)) AS n FROM texts", "a function is slow"},
		{"SELECT a.id FROM texts a JOIN texts b ON levenshtein(a.s, b.s) < 2", "slow for the pairs"},
	} {
		f.Script("CREATE VIEW costly AS "+c.query, "SELECT * FROM costly",
			"INSERT INTO texts SELECT i, md5(i::TEXT) FROM range(5000) r(i)")
		nodes.Contains(t, f.view(relationStatus), "lagging", c.cause)
		f.Script("DROP VIEW costly", "DELETE FROM texts")
	}
}

// Each view makes too few pairs to lag for their number, but they take gigabytes.
func TestViewsOfWideRowsLag(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Script("CREATE TABLE orders (id BIGINT PRIMARY KEY)",
		"CREATE TABLE documents (id BIGINT PRIMARY KEY, body TEXT)",
		"INSERT INTO documents SELECT i, repeat(md5(i::TEXT), 3000) FROM range(30) r(i)")
	for _, c := range []struct {
		query  string
		orders int
	}{
		{"SELECT o.id, d.body FROM orders o, documents d", 2000},
		{"SELECT o.id, d.body FROM orders o JOIN documents d ON d.id = o.id % 30", 30000},
	} {
		f.Do("CREATE MATERIALIZED VIEW pairs AS " + c.query)
		f.Script("SELECT * FROM pairs", fmt.Sprintf("INSERT INTO orders SELECT i FROM range(%d) r(i)", c.orders))
		nodes.Contains(t, f.view(relationStatus), "lagging", "a join makes many pairs")
		f.Script("DROP VIEW pairs", "DELETE FROM orders")
	}

	// These rows are narrow until a later view widens them. They all differ, because equal ones are widened once.
	for query, orders := range map[string]int{
		"SELECT id, md5(id::TEXT) AS digest FROM orders":                                  60000,
		"SELECT o.id, md5((o.id * 30 + d.id)::TEXT) AS digest FROM orders o, documents d": 2000,
	} {
		f.Script("CREATE MATERIALIZED VIEW narrow AS "+query,
			"CREATE MATERIALIZED VIEW wide AS SELECT id, repeat(digest, 4000) AS body FROM narrow", "SELECT * FROM wide",
			fmt.Sprintf("INSERT INTO orders SELECT i FROM range(%d) r(i)", orders))
		nodes.Eventually(t, "the wide view lags", func() bool { // it never does if the commit has waited for it
			return f.view("(SELECT status FROM nervix.relations WHERE name = 'wide')") == "status=lagging"
		})
		f.Script("DROP VIEW narrow CASCADE", "DELETE FROM orders")
	}
}

// Every commit changes all results. The view must miss some commits, and still advance while they continue.
func TestRevisingViewsLagAndAdvance(t *testing.T) {
	soak.Only(t, "revises 30,000 results several times")
	const all = "(SELECT id FROM big UNION ALL SELECT id FROM small)"
	for name, query := range map[string]string{
		"window": "SELECT id, rank() OVER (ORDER BY id) - 1 AS n FROM " + all,
		"top":    "SELECT id, r - 1 AS n FROM (SELECT id, rank() OVER (ORDER BY id) AS r FROM " + all + ") WHERE r < 90000",
		"asof":   "SELECT a.id, coalesce(b.id + 1000000, 0) AS n FROM big a ASOF LEFT JOIN small b ON a.id >= b.id",
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t)
			f.Script("CREATE TABLE big (id BIGINT PRIMARY KEY)", "CREATE TABLE small (id BIGINT PRIMARY KEY)",
				"INSERT INTO big SELECT i FROM range(30000) r(i)", "CREATE VIEW revised AS "+query)
			const commitsSeen = "(SELECT n FROM revised WHERE id = 0)"
			nodes.Equal(t, f.view(commitsSeen), "n=0")

			f.Do("SET consistency = stale")
			commits, staleResults := 0, map[string]bool{}
			for len(staleResults) < 2 && commits < 5000 {
				commits++
				f.Do(fmt.Sprintf("INSERT INTO small VALUES (%d - 1000000)", commits))
				if seen := f.view(commitsSeen); seen != fmt.Sprint("n=", commits) {
					staleResults[seen] = true
				}
			}
			nodes.Equal(t, len(staleResults), 2)
			f.Do("SET consistency = DEFAULT")
			nodes.Equal(t, f.view(commitsSeen), fmt.Sprint("n=", commits))
		})
	}
}

// The writer never pauses. Queries must still see its commits, and the views and their table at one epoch.
func TestLaggingViewsAreReadAtTheirTargets(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.Script("CREATE TABLE ids (id BIGINT PRIMARY KEY)", "INSERT INTO ids SELECT i FROM range(80000) r(i)",
		"CREATE VIEW ranked AS SELECT id, rank() OVER (ORDER BY id) - 1 AS n FROM ids WHERE id < 12000",
		"CREATE VIEW joined AS SELECT length(string_agg('x', '' ORDER BY id)) - 80000 AS n FROM ids",
		"CREATE VIEW counted AS SELECT count(*) AS n FROM ids WHERE id < 0",
		"CREATE VIEW paired AS SELECT 2 * r.n - c.n AS n FROM ranked r, counted c WHERE r.id = 0",
		"CREATE VIEW stacked AS SELECT sum(n) AS n FROM (SELECT 2 * n AS n FROM joined UNION ALL SELECT -n FROM counted)",
		"SELECT count(*) FROM paired, stacked")

	var commits atomic.Int64
	var done atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer done.Store(true)
	conn := pgclient.Connect(t, pgclient.URL(f.Node, "d"))
	writer.Go(func() {
		for ; !done.Load(); commits.Add(1) {
			if _, err := conn.Try(fmt.Sprintf("INSERT INTO ids VALUES (%d)", -1-commits.Load())); err != nil {
				t.Error(err)
				return
			}
		}
	})
	f.awaitEqual(func() []string {
		return []string{"n=4", f.view("(SELECT count(*) AS n FROM nervix.relations WHERE status = 'lagging')")}
	})
	const ranked, joined = "(SELECT n FROM ranked WHERE id = 0)", "(SELECT n FROM joined)"
	const paired, stacked = "(SELECT n FROM paired)", "(SELECT n FROM stacked)"
	for _, views := range [][2]string{{ranked, ranked}, {joined, joined}, {ranked, joined}, {paired, stacked}} {
		nodes.Equal(t, f.view(fmt.Sprintf(`(SELECT n >= %d AND n = %s AND n = %s AS ok
			FROM (SELECT count(*) AS n FROM ids WHERE id < 0))`, commits.Load(), views[0], views[1])), "ok=true")
	}

	// A transaction that reads a view only in a later query needs at most one retry.
	reader := pgclient.Connect(t, pgclient.URL(f.Node, "d"))
	failures := 0
	for range 3 {
		reader.Run(beginRepeatable)
		got, err := reader.Try("SELECT 'difference=' || (count(*) - " + ranked + ") FROM ids WHERE id < 0")
		if err != nil {
			nodes.Equal(t, pgclient.State(err), "40001")
			failures++
		} else {
			nodes.Contains(t, got, "difference=0")
		}
		reader.Run("ROLLBACK")
	}
	nodes.Equal(t, failures <= 1, true)
}

// Each group takes several steps, between which the other group and new rows wait.
func TestLargeGroupsAreReadInSteps(t *testing.T) {
	t.Parallel()
	f := start(t)
	const query = "SELECT k, md5(string_agg(id::TEXT, ',' ORDER BY id)) AS ids, mad(id) AS spread FROM n GROUP BY k"
	f.Script("CREATE TABLE n (id BIGINT PRIMARY KEY, k BIGINT)", "CREATE VIEW large AS "+query)
	for _, change := range []string{
		"INSERT INTO n SELECT i, i % 2 FROM range(70000) r(i)",
		"DELETE FROM n WHERE id < 100",
		"UPDATE n SET k = 2 WHERE id % 1001 = 0",
	} {
		f.Do(change)
		nodes.Equal(t, f.view("large"), f.view("("+query+")"))
	}
}

// The lookups are inside and outside the epoch group. Their rows must meet no sum that the lag has left unfinished,
// and must not be late for the window.
func TestLookupsWaitForALaggingView(t *testing.T) {
	t.Parallel()
	f := start(t)
	visit := func(minute int) { f.Append("visits", fmt.Sprintf(`{"k":0,"ts":"2020-01-01T00:%02d:00Z"}`, minute)) }
	visit(0)
	const lookup = "SELECT v.ts, p.n FROM visits v JOIN pairs FOR SYSTEM_TIME AS OF now() p ON p.k = v.k"
	f.Script(
		"CREATE TABLE ids (id BIGINT PRIMARY KEY, s TEXT)",
		"INSERT INTO ids VALUES (0, 'a')",
		"CREATE VIEW pairs AS SELECT a.id % 1 AS k, count(*) AS n FROM ids a JOIN ids b ON levenshtein(a.s, b.s) < 2 GROUP BY 1",
		"BEGIN",
		"CREATE TABLE visits (k BIGINT, ts TIMESTAMP NOT NULL, WATERMARK FOR ts AS ts) FROM FILE 'visits' FOLLOW DECODE JSON",
		"CREATE VIEW outside AS "+lookup,
		"CREATE EMITTER copier FROM outside TO FILE 'outside' ENCODE JSON",
		"CREATE VIEW inside AS "+lookup,
		`CREATE MATERIALIZED VIEW minutes AS SELECT window_start, sum(n) AS n
			FROM TABLE(TUMBLE(TABLE inside, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end`,
		"COMMIT",
	)
	f.AwaitRows("outside", 1)
	f.Do("SELECT * FROM minutes")

	f.Do("INSERT INTO ids SELECT i, md5(i::TEXT) FROM range(1, 5000) r(i)")
	nodes.Contains(t, f.view(relationStatus), "lagging")
	visit(1)
	visit(5)
	f.awaitEqual(func() []string {
		return []string{"records=3", f.view("(SELECT records FROM nervix.sources WHERE name = 'visits')")}
	})
	f.Do("INSERT INTO ids VALUES (9999, 'b')")
	nodes.Equal(t, len(f.Rows("outside")), 1)

	f.Do("DELETE FROM ids WHERE id > 2")
	f.awaitEqual(func() []string { return []string{"n=1, n=3", f.view("(SELECT n FROM minutes)")} })
	f.AwaitRows("outside", 3)
}
