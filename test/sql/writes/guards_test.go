// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// A condition that is null rejects its row, so the next condition must not fail for that row.
func TestNullConditionGuardsTheNext(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.Start(t, nodes.Options{}), "d")
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, kind TEXT, s TEXT)")
	c.Run("INSERT INTO t VALUES (1, 'number', '7'), (2, 'word', 'x'), (3, NULL, 'x')")
	for _, query := range []string{
		"SELECT id FROM t WHERE kind = 'number' AND s::INT > 0",
		"SELECT id FROM t WHERE upper(kind) = 'NUMBER' AND s::INT > 0",
		"SELECT id FROM (SELECT *, avg(id) OVER () AS mean FROM t) WHERE kind = 'number' AND s::INT > mean",
		"SELECT a.id FROM t a JOIN t b ON a.id = b.id AND a.kind || b.s = 'number7' AND a.s::INT > b.id",
	} {
		c.Expect(query, "1")
		c.Run("CREATE VIEW v AS " + query)
		c.Expect("SELECT * FROM v", "1")
		if isIncomplete(c, "v") {
			t.Errorf("a row has failed in %s", query)
		}
		c.Run("DROP VIEW v")
	}
}

func TestGuardRepairsAView(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.Start(t, nodes.Options{}), "d")
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, s TEXT)")
	c.Run("INSERT INTO t VALUES (1, '7'), (2, 'x')")
	for guarded, want := range map[string]string{
		"SELECT id, s, s::INT AS n FROM t WHERE s <> 'x'":              "1",
		"SELECT id, s, CASE WHEN s <> 'x' THEN s::INT END AS n FROM t": "2",
	} {
		c.Run("CREATE VIEW v AS SELECT id, s, s::INT AS n FROM t")
		nodes.Eventually(t, "the view is incomplete", func() bool { return isIncomplete(c, "v") })
		c.Run("CREATE OR REPLACE VIEW v AS " + guarded)
		nodes.Eventually(t, "the view is complete", func() bool { return !isIncomplete(c, "v") })
		c.Expect("SELECT count(*) FROM v", want)
		c.Run("DROP VIEW v")
	}
}
