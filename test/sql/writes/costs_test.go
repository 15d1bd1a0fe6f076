// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func TestViewsAfterUpdatesOfUnusedColumns(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.Start(t, nodes.Options{}), "d")
	c.Run("CREATE TABLE shops (id BIGINT PRIMARY KEY, name TEXT, staff BIGINT, seen BIGINT)")
	c.Run("CREATE TABLE orders (id BIGINT PRIMARY KEY, shop BIGINT)")
	c.Run("INSERT INTO shops VALUES (1, 'north', 1, 0); INSERT INTO orders SELECT i, 1 FROM range(100) r(i)")
	const join = " FROM orders JOIN shops ON shops.id = shop GROUP BY name"
	c.Run("CREATE VIEW totals AS SELECT name, count(*) AS n" + join)
	c.Run("CREATE VIEW latest AS SELECT max(seen) AS seen FROM shops")
	c.Expect("SELECT * FROM totals, latest", "north|100|0")

	c.Run("UPDATE shops SET seen = 5")
	c.Expect("SELECT * FROM totals, latest", "north|100|5")
	c.Run("UPDATE shops SET name = NULL")
	c.Expect("SELECT * FROM totals, latest", "NULL|100|5")

	// The view begins to use the column.
	c.Run("CREATE OR REPLACE VIEW totals AS SELECT name, count(*) AS n, sum(seen) AS seen" + join)
	c.Run("UPDATE shops SET seen = 6")
	c.Expect("SELECT * FROM totals", "NULL|100|600")

	// A failed row is still matched with its retraction after an unused column has changed.
	c.Run("CREATE VIEW doubled AS SELECT id, staff * 2 AS n FROM shops")
	c.Expect("SELECT * FROM doubled", "1|2")
	c.Run("UPDATE shops SET staff = 9223372036854775807")
	c.Run("UPDATE shops SET seen = 7")
	nodes.Eventually(t, "the view is incomplete", func() bool { return isIncomplete(c, "doubled") })
	c.Run("UPDATE shops SET staff = 2")
	nodes.Eventually(t, "the view is complete", func() bool { return !isIncomplete(c, "doubled") })

	// A dead letter has all columns, so the view needs every update from now on.
	c.Run("CREATE OR REPLACE VIEW doubled ON MESSAGE ERROR SEND TO letters AS SELECT id, staff * 2 AS n FROM shops")
	c.Run("UPDATE shops SET staff = 9223372036854775807")
	c.Run("UPDATE shops SET seen = 8")
	nodes.Eventually(t, "the letter has the update", func() bool {
		letters := c.Run("SELECT payload::TEXT FROM letters")
		return strings.Contains(letters, ":8}") && !strings.Contains(letters, ":7}")
	})
	c.Run("UPDATE shops SET staff = 2")
	nodes.Eventually(t, "the letter is gone", func() bool { return c.Run("SELECT count(*) FROM letters") == "0" })
}

// This dialect computes an average from several aggregates, and checks its arithmetic with functions.
func TestPostgresComparisonsAreSorted(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	pgclient.Connect(t, pgclient.URL(n, "postgres")).Run("CREATE DATABASE d DIALECT postgres")
	c := pgclient.Connect(t, pgclient.URL(n, "d"))
	c.Run("CREATE TABLE t (id int PRIMARY KEY, g int, v int, f float8, n numeric(12,2))")
	for _, condition := range []string{
		"v > (SELECT avg(v)", "n < (SELECT 0.2 * avg(n)", "g = 1 OR v > (SELECT avg(v)",
		"f > (SELECT avg(f) + 2 * stddev(f)", "f > (SELECT sum(f) / 10",
	} {
		plan := c.Run("EXPLAIN CREATE VIEW w AS SELECT id FROM t WHERE " + condition + " FROM t i WHERE i.g = t.g)")
		nodes.Contains(t, plan, "sorted by")
	}
}

func isIncomplete(c *pgclient.Conn, view string) bool {
	return strings.Contains(strings.ToLower(c.Run("DESCRIBE VIEW "+view)), "incomplete")
}

func TestAnyOfLongListAcrossPages(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.Start(t, nodes.Options{}), "d")
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, label TEXT)")
	c.Run("INSERT INTO t SELECT i, i::TEXT FROM range(9000) r(i)")

	// The statement is prepared once, and must not keep the lists of its first execution.
	for _, step := range []int{3, 2} {
		var ids []int
		var excluded []string
		for id := 0; id < 12000; id += step {
			ids = append(ids, id)
			excluded = append(excluded, strconv.Itoa(2*id))
		}
		tag, err := c.Exec(t.Context(), "UPDATE t SET label = label WHERE id = ANY($1) AND NOT label = ANY($2)", ids, excluded)
		nodes.NoError(t, err)
		nodes.Equal(t, int(tag.RowsAffected()), 9000/step/2)
	}
}
