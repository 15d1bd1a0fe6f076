// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// events occur in this order in each round.
var events = []struct {
	name string
	run  func(*trial)
}{
	{"a kill of the owner", func(tr *trial) { tr.failOver(tr.owner()) }},
	{"an outage of Kafka", func(tr *trial) { tr.outage(tr.kafka, tr.load.readings) }},
	{"a migration of the application", (*trial).migrateApplication},
	{"an outage of the warehouse", func(tr *trial) { tr.outage(tr.warehouse) }},
	{"changed dbt models", (*trial).changeModels},
	{"a kill of the leader", func(tr *trial) { tr.failOver(tr.Leader()) }},
	{"a migration of the source", (*trial).migrateSource},
	{"an outage of the source", func(tr *trial) { tr.outage(tr.source, tr.load.products) }},
	{"a kill of all nodes", (*trial).killAll},
	{"a runaway view", (*trial).runawayView},
	{"a backup", (*trial).backUp},
}

// upgrade follows the manual, and then adds a view that needs its guest to get each row once.
func (tr *trial) upgrade() {
	for _, n := range tr.Others(nil) {
		n.Stop()
		n.Command = nil
		tr.Restart(n)
		tr.AwaitReplicas()
		tr.load.awaitProgress()
	}
	tr.exec(tr.url(), "REBALANCE")
	tr.createGuestView("counted_readings", "max(days) AS n, sum(days) AS checksum")
}

// owner returns the node that runs the database.
func (tr *trial) owner() *nodes.Node {
	s := tr.Leader().DialDomain("shop")
	defer s.Close()
	return tr.Owner(s, "to_warehouse")
}

// failOver kills a node, and restarts it once the others work without it.
func (tr *trial) failOver(n *nodes.Node) {
	n.Kill()
	tr.load.awaitProgress()
	tr.Restart(n)
}

func (tr *trial) killAll() {
	all := tr.Others(nil)
	for _, n := range all {
		n.Kill()
	}
	tr.Restart(all...)
}

// outage kills a server for a while. Only its own writer may stop meanwhile.
func (tr *trial) outage(server *servers.Server, blocked ...*writer) {
	server.Kill(tr.t)
	time.Sleep(*duration / 120)
	tr.load.awaitProgress(blocked...)
	server.Start(tr.t)
}

// migrateApplication adds a column under load. The load pauses for the backfill, which must find the same
// rows in the reference.
func (tr *trial) migrateApplication() {
	tr.execOnBoth(fmt.Sprintf("ALTER TABLE orders ADD COLUMN note_%d text", tr.round))
	tr.load.pause()
	defer tr.load.resume()
	tr.execOnBoth(fmt.Sprintf("UPDATE orders SET note_%d = status, amount = amount + 1", tr.round))
}

// migrateSource adds a column and a table. Once the mirror has them, it renames and widens a column.
func (tr *trial) migrateSource() {
	table := fmt.Sprint("suppliers_", tr.round)
	tr.mirrored = append(tr.mirrored, table)
	tr.exec(tr.source.URL,
		fmt.Sprintf("ALTER TABLE products ADD COLUMN stock_%d int DEFAULT 7", tr.round),
		"CREATE TABLE "+table+" (id int PRIMARY KEY, name text, credit int)",
		"INSERT INTO "+table+" SELECT n, 'supplier ' || n, n FROM generate_series(1, 50) n")
	tr.load.awaitProgress()
	tr.checkResults()
	tr.exec(tr.source.URL,
		"ALTER TABLE "+table+" RENAME name TO company",
		"ALTER TABLE "+table+" ALTER credit TYPE bigint",
		"UPDATE "+table+" SET credit = credit << 32 WHERE id < 10")
}

// runawayView gives a join 2.5 billion pairs. The writers must continue while it lags.
func (tr *trial) runawayView() {
	tr.exec(tr.url(),
		"CREATE TABLE visits (id bigint PRIMARY KEY, shop bigint)",
		`CREATE VIEW runaway AS SELECT a.shop, sum(a.id * b.id % 7) AS score
			FROM visits a JOIN visits b ON a.shop = b.shop GROUP BY a.shop`,
		"INSERT INTO visits SELECT n, 1 FROM generate_series(1, 50000) g(n)")
	const status = "SELECT status FROM nervix.relations WHERE name = 'runaway'"
	tr.awaitRows("the status of the runaway view", "lagging", func() (string, error) {
		return tr.exec(tr.url(), status), nil
	})
	time.Sleep(*duration / 240)
	tr.load.awaitProgress()
	nodes.Equal(tr.t, tr.exec(tr.url(), status), "lagging")
	tr.exec(tr.url(), "DROP VIEW runaway", "DROP TABLE visits")
}

// backUp restores a backup on another node, without starting it. It must have every transaction that was
// acknowledged before, and no part of one.
func (tr *trial) backUp() {
	t, w := tr.t, nodes.NewWorkspace(tr.t)
	acknowledged := tr.load.orders.completed.Load()
	nodes.Nervix(t, tr.Leader(), w.Dir, "backup", "cluster", "--output", "cluster.tar").Must(t)
	spare := w.Serve()
	w.Nervix("restore", "cluster", "--input", "cluster.tar").Must(t)
	restored := pgclient.Connect(t, pgclient.URL(spare, "shop"))
	restored.Expect(fmt.Sprintf("SELECT step >= %d FROM progress", acknowledged), "t")
	restored.Expect("SELECT min(id) - (SELECT step FROM progress), count(*) FROM orders", "1|2000")
	restored.Expect("SELECT * FROM balances ORDER BY 1",
		restored.Run("SELECT id % 10, sum(cents) FROM accounts GROUP BY 1 ORDER BY 1"))
	spare.Stop()
}
