// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// Two databases differ only in their sensitive keys, so their clients must get the same.
func TestWritesHideTheOrderOfKeys(t *testing.T) {
	t.Parallel()
	n := nodes.NewWorkspace(t).Serve()
	rising, falling := pgclient.CreateDatabase(t, n, "rising"), pgclient.CreateDatabase(t, n, "falling")
	for c, key := range map[*pgclient.Conn]string{rising: "i", falling: "10 - i"} {
		c.Run(`CREATE TABLE t (pin BIGINT SENSITIVE PRIMARY KEY, n BIGINT);
			CREATE TABLE copied (pin BIGINT SENSITIVE, n BIGINT)`)
		c.Run("INSERT INTO t SELECT " + key + ", i FROM generate_series(1, 9) g(i)")
		c.Run("INSERT INTO copied SELECT * FROM t")
	}
	for _, statement := range []string{
		"SELECT n FROM copied", "UPDATE t SET n = n + 1 RETURNING n", "DELETE FROM t RETURNING n",
	} {
		nodes.Equal(t, falling.Run(statement), rising.Run(statement))
	}
}
