// SPDX-License-Identifier: Apache-2.0

package views

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func TestViewsKeepTheSignOfTiedZeros(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	pgclient.Connect(t, pgclient.URL(n, "postgres")).Run("CREATE DATABASE zeros DIALECT duckdb")
	c := pgclient.Connect(t, pgclient.URL(n, "zeros"))
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, x DOUBLE, small FLOAT)")
	queries := []string{
		"SELECT x FROM t",
		"SELECT x FROM t ORDER BY x LIMIT 3",
		"SELECT small AS x FROM t QUALIFY rank() OVER (ORDER BY small) = 1",
		"SELECT x, row_number() OVER (ORDER BY x) AS n FROM t QUALIFY n <= 3",
		"SELECT id, x FROM t QUALIFY row_number() OVER (PARTITION BY id ORDER BY x) = 1",
		"SELECT x, sum(x) OVER (ORDER BY x) AS total FROM t",
	}
	for i, query := range queries {
		c.Run(fmt.Sprintf("CREATE VIEW v%d AS %s", i, query))
	}
	for _, step := range []struct{ change, negativeAndPositive string }{
		{"INSERT INTO t VALUES (1, '0', '0'), (2, '-0.0', '-0.0'), (3, '-0.0', '-0.0'), (4, 5, 5)", "2|1"},
		{"UPDATE t SET x = '0', small = '0' WHERE id = 2", "1|2"},
		{"DELETE FROM t WHERE id < 3", "1|0"},
	} {
		c.Run(step.change)
		for i := range queries {
			const signs = "SELECT count(*) FILTER (WHERE signbit(x)), count(*) FILTER (WHERE NOT signbit(x)) FROM v%d WHERE x = 0"
			c.Expect(fmt.Sprintf(signs, i), step.negativeAndPositive)
		}
	}
}
