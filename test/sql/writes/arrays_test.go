// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func TestListsAreWrittenToArrayColumns(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.NewWorkspace(t).Serve(), "d")
	for _, test := range []struct{ column, value string }{
		{"BIGINT[2]", "[id, -id]"},
		{"BOOLEAN[3]", "[id = 1, true, id = 4]"},
		{"BIGINT[2][1]", "[[id, 7]]"},
		{"BIGINT[2][]", "[[id, 7], NULL, [8, id]]"},
		{"STRUCT(a TEXT[2])", "{'a': ['x', id::TEXT]}"},
	} {
		value := "CASE WHEN id <> 2 THEN " + test.value + " END"
		matches := "SELECT count(*) FROM t WHERE v::TEXT IS NOT DISTINCT FROM (" + value + ")::TEXT"
		c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, v " + test.column + ")")
		c.Run("INSERT INTO t SELECT id, " + value + " FROM generate_series(1, 20) g(id)")
		c.Expect(matches, "20")
		c.Run("UPDATE t SET v = NULL; UPDATE t SET v = " + value)
		c.Expect(matches, "20")
		c.Run("DROP TABLE t")
	}

	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, v DOUBLE[2])")
	c.Run("INSERT INTO t VALUES (1, ARRAY[1, 2]), (2, '{3,4}')")
	c.Run("INSERT INTO t VALUES (2, ARRAY[5, 6]) ON CONFLICT (id) DO UPDATE SET v = [t.v[1], excluded.v[2]]")
	c.Expect("SELECT sum(v[1]), sum(v[2]) FROM t", "4|8")
	c.ExpectError("INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET v = [1, NULL]", "23502")
	c.ExpectError("UPDATE t SET v = ARRAY[1, NULL]", "23502")
	c.ExpectError("UPDATE t SET v = ARRAY[1]", "22P02")
}
