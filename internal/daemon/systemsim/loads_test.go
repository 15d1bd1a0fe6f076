// SPDX-License-Identifier: Apache-2.0

package systemsim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/flow/lag"
	sqlquery "github.com/nervix-go/nervix/host/query"
)

func sortAllLoads(s *simulation) { s.sortsLoads = true }

// TestRandomWithSortedLoads is TestRandom with views that store their first rows, and apply them later.
func TestRandomWithSortedLoads(t *testing.T) {
	eachSeed(t, 6, 1000, func(t *testing.T, seed uint64) {
		simulate(t, 1+2*int(seed%2), seed, func(s *simulation) {
			s.runRounds(seed, s.drawPointRound)
			s.finishPoints()
		}, followPoints, sortAllLoads)
	})
}

// The table facts has a column of each kind. All are derived from a number n.
const (
	factRows    = 1500
	createFacts = `CREATE TABLE facts (id BIGINT PRIMARY KEY, k BIGINT, small SMALLINT, flag BOOLEAN, ratio DOUBLE,
		price DECIMAL(18, 2), label TEXT, long TEXT, bytes BLOB, day DATE, moment TIMESTAMP, pause INTERVAL,
		list BIGINT[], pair STRUCT(a BIGINT, b TEXT))`

	// A quarter of the rows have the key 0. Each column has nulls, and long exceeds the length of a stored key.
	factColumns = `CASE WHEN n % 4 = 0 THEN 0 ELSE nullif(n % 211, 1) - 20 END, nullif(n % 7, 3)::SMALLINT,
		nullif(n % 3, 2) = 1, nullif(n % 13, 0) / 4, (nullif(n % 997, 5) / 4)::DECIMAL(18, 2),
		'a common prefix ' || nullif(n % 89, 0), CASE WHEN n % 50 = 0 THEN repeat('x', 1100) || n % 3 END,
		encode('b' || nullif(n % 5, 0)), DATE '2020-01-01' + nullif(n % 31, 7)::INTEGER,
		TIMESTAMP '2020-01-01' + to_seconds(nullif(n % 61, 9)), to_days(nullif(n % 6, 0)::INTEGER),
		CASE WHEN n % 9 > 0 THEN [n % 3, nullif(n % 2, 0)] END,
		CASE WHEN n % 8 > 0 THEN {'a': nullif(n % 4, 0), 'b': 'p' || n % 2} END`
)

// loadedQueries have each operator that sorts its load, with keys of all types.
var loadedQueries = []string{
	"SELECT k, count(*) AS n, sum(price) AS a, sum(ratio) AS b, min(label) AS c, max(moment) AS d FROM facts GROUP BY k",
	"SELECT label, flag, count(DISTINCT day) AS n, max(long) AS a FROM facts GROUP BY label, flag",
	"SELECT long, bytes, pause, list, pair, ratio, count(*) AS n FROM facts GROUP BY ALL",
	"SELECT count(DISTINCT price) AS n, max(label) AS a FROM facts",
	"SELECT small, day, median(ratio) AS a FROM facts GROUP BY small, day",
	"SELECT f.*, d.name FROM facts f JOIN dimensions d ON f.k = d.id",
	"SELECT f.label, d.name, d.kind FROM facts f FULL JOIN dimensions d ON f.k = d.kind * 9 AND f.small < d.id",
	"SELECT d.name, f.price FROM dimensions d LEFT JOIN (SELECT k, price FROM facts) f ON f.k = d.id",
	"SELECT id, list FROM facts f WHERE EXISTS (SELECT 1 FROM dimensions d WHERE d.kind = f.k)",
	"SELECT id FROM dimensions d WHERE NOT EXISTS (SELECT 1 FROM facts f WHERE f.k = d.id AND f.flag)",
	`SELECT e.name, f.label, max(f.price) AS a, count(*) AS n FROM facts f JOIN dimensions d ON f.k = d.id
		JOIN dimensions e ON f.small = e.id GROUP BY e.name, f.label`,
	`SELECT id, n FROM (SELECT id, row_number() OVER (PARTITION BY k ORDER BY price DESC, id) AS n FROM facts)
		WHERE n <= 3`,
	"SELECT id, sum(price) OVER (PARTITION BY label ORDER BY id) AS a FROM facts",
}

// TestSortedLoadsSurviveCrashes loads views while a client writes and nodes crash. Each must then equal its query, and
// a view of that query that has followed the tables since they were empty. Both must also follow further changes.
func TestSortedLoadsSurviveCrashes(t *testing.T) {
	const viewsPerSeed = 4
	eachSeed(t, 4, 400, func(t *testing.T, seed uint64) {
		var queries []string
		for i := range viewsPerSeed {
			queries = append(queries, loadedQueries[(int(seed)*viewsPerSeed+i)%len(loadedQueries)])
		}
		configure := func(s *simulation) {
			s.spillBytes = 0 // a part for each row would take minutes
			if seed%3 == 1 {
				s.stateMemory = 1 << 20
			}
			if seed%8 != 3 {
				s.lagLimits = lag.DefaultLimits
			}
		}
		simulate(t, 1+2*int(seed%2), seed, func(s *simulation) { s.checkSortedLoads(queries) }, sortAllLoads, configure)
	})
}

func (s *simulation) checkSortedLoads(queries []string) {
	run := func(format string, args ...any) { s.execute(&statement{text: fmt.Sprintf(format, args...)}) }
	run(createFacts)
	run("CREATE TABLE dimensions (id BIGINT PRIMARY KEY, kind BIGINT, name TEXT)")
	for i, query := range queries {
		run("CREATE VIEW followed%d AS %s", i, query)
	}
	run("%s", upsertFacts(s.rng, 0, factRows))
	run("INSERT INTO dimensions SELECT i - 10, nullif(i %% 40, 3), 'd' || i %% 17 FROM range(150) r(i)")

	// The views are created one by one, so that each meets a crash in a step of its own load.
	stopWriter := s.startFactWriter()
	for i, query := range queries {
		goal := clustertest.Locked(&s.mu, func() int { return s.loadSteps }) + 1 + s.rng.IntN(2)*s.rng.IntN(40)
		run("CREATE OR REPLACE VIEW loaded%d PARALLELISM %d AS %s", i, 1+s.rng.IntN(2), query)
		s.awaitLoadSteps(goal)
		if s.rng.IntN(4) == 0 {
			run("ALTER VIEW loaded%d SET PARALLELISM 3", i)
		}
		s.crash(s.anyNode())
		s.repairNodes()
		s.awaitNodes()
		s.requireEqualRows(fmt.Sprint("FROM loaded", i), query)
	}
	stopWriter()
	if clustertest.Locked(&s.mu, func() int { return s.loadSteps }) == 0 {
		s.Failf("no load was sorted")
	}

	for _, change := range []string{drawFactChange(s.rng), "DELETE FROM facts WHERE id % 3 > 0"} {
		run("%s", change)
		for i := range queries {
			s.requireEqualRows(fmt.Sprint("FROM loaded", i), fmt.Sprint("FROM followed", i))
		}
	}
}

// awaitLoadSteps waits for a few seconds until s.loadSteps has reached a goal.
func (s *simulation) awaitLoadSteps(goal int) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Second)
	defer cancel()
	_ = s.mu.Await(ctx, func() bool { return s.loadSteps >= goal })
}

// upsertFacts returns a statement that gives some rows new values.
func upsertFacts(rng *rand.Rand, first, count int) string {
	return fmt.Sprintf(`INSERT INTO facts
		SELECT i, %s FROM (SELECT i, (i + %d) * 7919 %% 100003 AS n FROM range(%d, %d) r(i))
		ON CONFLICT (id) DO UPDATE SET k = excluded.k, small = excluded.small, price = excluded.price,
			label = excluded.label, list = excluded.list`,
		factColumns, rng.IntN(1000), first, first+count)
}

// drawFactChange returns a statement that may be repeated.
func drawFactChange(rng *rand.Rand) string {
	switch rng.IntN(4) {
	case 0:
		return fmt.Sprintf("DELETE FROM facts WHERE id %% 97 = %d", rng.IntN(97))
	case 1:
		return fmt.Sprintf("UPDATE dimensions SET kind = %d, name = 'd%[1]d' WHERE id = %d", rng.IntN(40), rng.IntN(20))
	}
	return upsertFacts(rng, rng.IntN(factRows), 1+rng.IntN(20))
}

// startFactWriter changes the tables in bursts until stop is called. It ignores errors, since any outcome will do.
func (s *simulation) startFactWriter() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	rng := s.forkRandom()
	var writer sync.WaitGroup
	writer.Go(func() {
		for osclock.Wait(ctx, pick(rng, []time.Duration{time.Millisecond, 20 * time.Millisecond, time.Second})) == nil {
			change := drawFactChange(rng)
			_ = s.connect(ctx, pick(rng, s.Nodes), func(c *client) error { return c.exec(change) })
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

// requireEqualRows compares the results of two queries in one snapshot.
func (s *simulation) requireEqualRows(got, want string) {
	text := fmt.Sprintf(`SELECT (SELECT count(*) FROM ((%[1]s) EXCEPT ALL (%[2]s))) AS n,
		(SELECT count(*) FROM ((%[2]s) EXCEPT ALL (%[1]s))) AS amount`, got, want)
	s.execute(&statement{text: "compare " + got, run: func(c *client) error {
		return c.scan(text, func(columns []sqlquery.Column, batch arrow.RecordBatch) {
			if differences := decodeRow(columns, batch, 0); differences != (row{}) {
				s.Failf("%s has %d rows too many, and lacks %d of %s", got, differences.N, differences.Amount, want)
			}
		})
	}})
	s.stopIfFailed()
}
