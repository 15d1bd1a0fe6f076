// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Each view lacks its join condition, and would take many minutes to drain.
func TestDropDiscardsUnpublishedWork(t *testing.T) {
	t.Parallel()
	const (
		create = "CREATE OR REPLACE VIEW pairs AS "
		pairs  = "SELECT a.id % 10 AS k, max(a.id * b.id % 1009) AS n FROM big a, big b GROUP BY 1"
		cheap  = "SELECT id % 10 AS k, max(id) AS n FROM big GROUP BY 1"
		saver  = "CREATE EMITTER copier FROM pairs TO FILE 'pairs' ENCODE JSON"
		file   = "CREATE TABLE big (id BIGINT) FROM FILE 'big' FOLLOW DECODE JSON"
		stored = "CREATE MATERIALIZED VIEW big AS SELECT i AS id FROM range(50000) r(i)"
		drop   = "DROP VIEW pairs CASCADE"
	)
	for name, c := range map[string]struct {
		before        []string
		runaway, undo string
	}{
		"replay":     {[]string{file}, create + pairs, drop},
		"parallel":   {[]string{stored}, strings.Replace(create, " AS", " PARALLELISM 2 AS", 1) + pairs, drop},
		"with input": {[]string{stored}, create + pairs, "DROP VIEW big CASCADE"},
		"transaction": {
			[]string{stored}, create + pairs, "BEGIN;" + drop + "; CREATE TABLE other (n BIGINT); COMMIT",
		},
		"replacement": {[]string{stored, create + cheap, saver}, create + pairs, create + cheap},
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t)
			f.Write("big", strings.Repeat(`{"id":1}`+"\n", 50000))
			f.Script(c.before...)
			if c.undo == create+cheap {
				var replacing sync.WaitGroup // it returns only when it is abandoned
				defer replacing.Wait()
				replacing.Go(func() { f.Nervix("--domain", "d", "-c", c.runaway) })
				f.AwaitDescribed("VIEW pairs", "pending:")
			} else {
				f.Do(c.runaway)
			}
			time.Sleep(300 * time.Millisecond) // lets the rows reach the join

			// The statement that stages a replacement may still hold the lock of the domain.
			nodes.Eventually(t, c.undo+" succeeds", func() bool { return f.Nervix("--domain", "d", "-c", c.undo).Code == 0 })
			f.Append("in1", record(1, 1))
			f.expect("k=1 n=2, k=2 n=20, k=3 n=30")
			nodes.Equal(t, f.changes(3), "update k=1 n=2")
		})
	}
}
