// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// The values are scattered, so no narrow range of the index has those of one batch.
func TestUniqueValuesInBulk(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.Start(t, nodes.Options{}), "d")
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, tenant BIGINT, email TEXT, n BIGINT, UNIQUE (tenant, email))")
	const load = "INSERT INTO t SELECT i, i % 3, md5(i::TEXT), 0 FROM range(6000) r(i)"
	const overlap = "INSERT INTO t SELECT -i, i % 3, md5(i::TEXT), 1 FROM range(5900, 6100) r(i)"
	const upsert = overlap + " ON CONFLICT (tenant, email) DO UPDATE SET n = t.n + excluded.n"
	c.Run(load)
	c.ExpectError(overlap, "23505")
	for _, test := range []struct{ earlier, want string }{
		{"SELECT 1", "6100|200"},
		{"TRUNCATE t; " + load, "6100|200"},
		{"DELETE FROM t; " + load, "6100|200"},
		{"UPDATE t SET id = id + 1", "6100|200"},
		{"UPDATE t SET n = 1 WHERE id % 2 = 0", "6100|3200"},
		{"UPDATE t SET n = 0; UPDATE t SET email = id::TEXT WHERE id >= 5990", "6110|200"},
		{upsert + "; DELETE FROM t WHERE id = -6000", "6100|399"},
	} {
		c.Run("BEGIN; " + test.earlier + "; " + upsert)
		c.Expect("SELECT count(*), sum(n) FROM t", test.want)
		c.ExpectError(overlap, "23505")
		c.Run("ROLLBACK")
	}
}
