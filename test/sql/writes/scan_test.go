// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// A scan of a large table follows its records, which the updates move meanwhile.
func TestLargeScanDuringUpdates(t *testing.T) {
	node := nodes.NewWorkspace(t).Serve()
	c := pgclient.CreateDatabase(t, node, "shop")
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, note TEXT)")
	c.Run("INSERT INTO t SELECT i, 'old' FROM range(70000) r(i)")
	reader := pgclient.Connect(t, pgclient.URL(node, "shop"))
	reader.Run("BEGIN")
	reader.Run("DECLARE scan CURSOR FOR SELECT note || id FROM t")
	got := strings.Fields(reader.Run("FETCH 100 FROM scan"))

	c.Run("UPDATE t SET note = 'updated' WHERE id % 5 = 0")
	c.Run("DELETE FROM t WHERE id % 7 = 0")
	c.Run("INSERT INTO t VALUES (-1, 'new')")
	got = append(got, strings.Fields(reader.Run("FETCH ALL FROM scan"))...)
	want := strings.Fields(c.Run("SELECT 'old' || i FROM range(70000) r(i) ORDER BY 1"))
	slices.Sort(got)
	if len(got) != 70000 || !slices.Equal(got, want) {
		t.Errorf("the scan has %d rows, which are not those of its epoch", len(got))
	}
}
