// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"sync"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func TestBackupDuringALargeCommit(t *testing.T) {
	soak.Only(t, "applies a large transaction twice")
	w := nodes.NewWorkspace(t)
	node := w.Serve()
	c := pgclient.CreateDatabase(t, node, "shop")
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, note TEXT)")
	c.Run("CREATE VIEW counted AS SELECT count(*) AS n FROM t")
	c.Run("INSERT INTO t VALUES (-1, '')")

	var writer sync.WaitGroup
	defer writer.Wait()
	other := pgclient.Connect(t, pgclient.URL(node, "shop"))
	writer.Go(func() {
		if _, err := other.Try("INSERT INTO t SELECT i, repeat('x', 100) FROM range(400000) r(i)"); err != nil {
			t.Error(err)
		}
	})
	c.Run("SET consistency = eventual")
	nodes.Poll(t, "the table has some of the rows", func() bool { return c.Run("SELECT count(*) FROM t") != "1" })
	w.Exec("shop", "BACKUP DOMAIN shop TO 'paused.tar'; BACKUP DOMAIN shop TO 'running.tar' WITHOUT PAUSE")
	writer.Wait()

	const counts = "SELECT concat_ws(' ', count(*), (FROM counted)) FROM t"
	restore := func(from, name string) *pgclient.Conn {
		w.Nervix("restore", "domain", from, "--as", name, "--input", name+".tar").Must(t)
		conn := pgclient.Connect(t, pgclient.URL(node, name))
		if got := conn.Run(counts); got != "1 1" && got != "400001 400001" {
			t.Errorf("in the domain %s, the table and its view count %s", name, got)
		}
		return conn
	}
	restore("shop", "paused")
	restore("shop", "running")
	w.Nervix("backup", "domain", "paused", "--output", "again.tar").Must(t)
	again := restore("paused", "again")
	w.Exec("again", "START")
	again.Expect(counts, "400001 400001")
}
