// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"
	"slices"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// events occur in this order in each round.
var events = []phase{
	{"a kill of the owner of shop", func(tr *trial) { tr.failOver(tr.owner("shop", "to_warehouse")) }},
	{"an outage of Kafka", func(tr *trial) { tr.outage(tr.kafka, tr.load.readings) }},
	{"a migration of the application", (*trial).migrateApplication},
	{"an outage of the warehouse", func(tr *trial) { tr.outage(tr.warehouse) }},
	{"changed dbt models", (*trial).changeModels},
	{"a kill of the leader", func(tr *trial) { tr.failOver(tr.Leader()) }},
	{"a migration of the source", (*trial).migrateSource},
	{"an outage of the source", func(tr *trial) { tr.outage(tr.source, tr.load.products) }},
	{"a kill of the owner of supply", func(tr *trial) { tr.failOver(tr.owner("supply", "crm_reviews")) }},
	{"an outage of MongoDB", func(tr *trial) { tr.outage(tr.mongo, tr.load.reviews) }},
	{"a kill of all nodes", (*trial).killAll},
	{"a runaway view", (*trial).runawayView},
	{"a backup to an archive", (*trial).restoreArchive},
}

// owner returns the node that runs an operator of a database.
func (tr *trial) owner(database, operator string) *nodes.Node {
	s := tr.Leader().DialDomain(database)
	defer s.Close()
	return tr.Owner(s, operator)
}

// kill kills nodes, none of which may have exited before.
func (tr *trial) kill(victims ...*nodes.Node) {
	tr.requireRunning(victims...)
	for _, n := range victims {
		n.Kill()
	}
}

// failOver kills a node, and restarts it once the others work without it.
func (tr *trial) failOver(n *nodes.Node) {
	tr.kill(n)
	tr.load.awaitProgress()
	tr.Restart(n)
}

func (tr *trial) killAll() {
	all := slices.Clone(tr.Nodes)
	tr.kill(all...)
	tr.Restart(all...)
}

// outage kills a server for a while. Only its own writer may stop meanwhile.
func (tr *trial) outage(server *servers.Server, blocked ...*job) {
	server.Kill(tr.t)
	time.Sleep(*duration / 120)
	tr.load.awaitProgress(blocked...)
	server.Start(tr.t)
}

// migrateApplication adds a column under load. The load pauses for the backfill, which must find the same
// rows in the reference.
func (tr *trial) migrateApplication() {
	tr.execOnBoth("shop", fmt.Sprintf("ALTER TABLE orders ADD COLUMN note_%d text", tr.round))
	tr.load.pause()
	defer tr.load.resume()
	tr.execOnBoth("shop", fmt.Sprintf("UPDATE orders SET note_%d = status, amount = amount + 1", tr.round))
}

// migrateSource adds a column and a table. Once the mirror has them, it renames and widens a column.
func (tr *trial) migrateSource() {
	table := fmt.Sprint("suppliers_", tr.round)
	tr.mirrored = append(tr.mirrored, table)
	addStock := fmt.Sprintf(" ADD COLUMN stock_%d int DEFAULT 7", tr.round)
	tr.reference.Run("ALTER TABLE erp_products" + addStock)
	tr.exec(tr.source.URL,
		"ALTER TABLE products"+addStock,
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
	url := tr.engineerURL("shop")
	tr.exec(url,
		"CREATE TABLE visits (id bigint PRIMARY KEY, shop bigint)",
		`CREATE VIEW runaway AS SELECT a.shop, sum(a.id * b.id % 7) AS score
			FROM visits a JOIN visits b ON a.shop = b.shop GROUP BY a.shop`,
		"INSERT INTO visits SELECT n, 1 FROM generate_series(1, 50000) g(n)")
	const status = "SELECT status FROM nervix.relations WHERE name = 'runaway'"
	tr.awaitRows("the status of the runaway view", fixedRows("lagging"), func() (string, error) {
		return tr.exec(url, status), nil
	})
	time.Sleep(*duration / 240)
	tr.load.awaitProgress()
	nodes.Equal(tr.t, tr.exec(url, status), "lagging")
	tr.exec(url, "DROP VIEW runaway", "DROP TABLE visits")
}
