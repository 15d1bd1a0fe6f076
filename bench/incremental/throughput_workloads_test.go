// SPDX-License-Identifier: Apache-2.0

package incremental

import (
	"fmt"
	"math/rand/v2"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// A comparison measures some work on a node, and the same or equivalent work on a peer.
type comparison struct {
	name   string
	tables []string
	// work measures one cost, and returns a checksum of the results.
	work func(r *run, name string) (checksum string)
	// peer is postgresPeer, handWrittenPeer or inMemoryPeer.
	peer string
	// peerWork replaces work on the peer, unless it is nil.
	peerWork func(r *run, name string) (checksum string)
	// isLoad means that the cost should be proportional to the number of rows.
	isLoad bool
}

const (
	postgresPeer = "PostgreSQL"
	// handWrittenPeer is the same node with a better form of the view.
	handWrittenPeer = "by hand"
	// inMemoryPeer is a node with the default settings. The measured one has -small-memory.
	inMemoryPeer = "in memory"
)

// The queries have the columns k and total.
const (
	groupsQuery     = "SELECT product AS k, sum(price) AS total FROM items GROUP BY product"
	textGroupsQuery = "SELECT length(page) AS k, sum(seconds) AS total FROM visits GROUP BY page"
	distinctQuery   = "SELECT 1 AS k, count(DISTINCT product) AS total FROM items"
	twoJoinsQuery   = "SELECT b.region AS k, sum(i.price) AS total FROM items i " +
		"JOIN sales s ON i.sale = s.id JOIN buyers b ON s.buyer = b.id GROUP BY b.region"
	topThreeQuery = "SELECT n AS k, price AS total FROM (SELECT price, " +
		"row_number() OVER (PARTITION BY product ORDER BY price DESC, id) AS n FROM items) t WHERE n <= 3"
	runningSumQuery = "SELECT id AS k, sum(price) OVER (PARTITION BY product ORDER BY id) AS total FROM items"
	maxQuery        = "SELECT product AS k, max(price) AS total FROM items GROUP BY product"
	fiveWayQuery    = "SELECT r.zone * 50 + p.category AS k, sum(i.price) AS total FROM items i " +
		"JOIN sales s ON i.sale = s.id JOIN buyers b ON s.buyer = b.id JOIN regions r ON b.region = r.id " +
		"JOIN products p ON i.product = p.id GROUP BY r.zone, p.category"

	starQuery  = "SELECT n.zone * 1000 + f.product AS k, sum(f.price) AS total FROM %s GROUP BY n.zone, f.product"
	factsFirst = "facts f JOIN shops s ON f.shop = s.id JOIN cities c ON s.city = c.id " +
		"JOIN states t ON c.state = t.id JOIN countries n ON t.country = n.id"
	factsLast = "countries n JOIN states t ON t.country = n.id JOIN cities c ON c.state = t.id " +
		"JOIN shops s ON s.city = c.id JOIN facts f ON f.shop = s.id"

	zonesQuery = "SELECT r.zone AS k, sum(p.price)::BIGINT AS total FROM %s p " +
		"JOIN regions r ON p.region = r.id GROUP BY r.zone"
	groupedPayments = "(SELECT region, sum(price) AS price FROM payments GROUP BY region)"
)

var (
	itemsOnly     = []string{"items"}
	fiveWayTables = []string{"items", "sales", "buyers", "regions", "products"}
)

var comparisons = []comparison{
	{name: "groups", tables: itemsOnly, work: querying(groupsQuery), peer: postgresPeer},
	{name: "text-groups", tables: []string{"visits"}, work: querying(textGroupsQuery), peer: postgresPeer},
	{name: "distinct", tables: itemsOnly, work: querying(distinctQuery), peer: postgresPeer},
	{name: "joins", tables: fiveWayTables[:3], work: querying(twoJoinsQuery), peer: postgresPeer},
	{name: "top-three", tables: itemsOnly, work: querying(topThreeQuery), peer: postgresPeer},
	{name: "running-sum", tables: itemsOnly, work: querying(runningSumQuery), peer: postgresPeer},
	{name: "load-sum", tables: itemsOnly, work: loading(groupsQuery), peer: postgresPeer, isLoad: true},
	{name: "load-max", tables: itemsOnly, work: loading(maxQuery), peer: postgresPeer, isLoad: true},
	{name: "load-join", tables: fiveWayTables, work: loading(fiveWayQuery), peer: postgresPeer, isLoad: true},
	{name: "load-spilled", tables: itemsOnly, work: loading(maxQuery), peer: inMemoryPeer, isLoad: true},
	{
		name: "load-star", tables: []string{"facts", "shops", "cities", "states", "countries"}, isLoad: true,
		work: loading(fmt.Sprintf(starQuery, factsFirst)),
		peer: handWrittenPeer, peerWork: loading(fmt.Sprintf(starQuery, factsLast)),
	},
	{
		name: "update-dimension", tables: []string{"payments", "regions"},
		work: movingRegions(fmt.Sprintf(zonesQuery, "payments")),
		peer: handWrittenPeer, peerWork: movingRegions(fmt.Sprintf(zonesQuery, groupedPayments)),
	},
	// This one comes last, because it changes the items in only some of the systems.
	{name: "update-join", tables: fiveWayTables, work: updatingItems(fiveWayQuery), peer: postgresPeer},
}

const regionCount = 25

// throughputTable returns a table of the comparisons. The largest have the given number of rows.
func throughputTable(name string, rows int) table {
	switch name {
	case "items":
		return newTable(name, "sale BIGINT, product BIGINT, price BIGINT", rows, rows/4, rows/10, 100_000)
	case "sales":
		return newTable(name, "buyer BIGINT", rows/4, rows/40)
	case "buyers":
		return newTable(name, "region BIGINT", rows/40, regionCount)
	case "regions":
		return newTable(name, "zone BIGINT", regionCount, 5)
	case "products":
		return newTable(name, "category BIGINT", rows/10, 50)
	case "visits":
		return generateTable(name, "page TEXT, seconds BIGINT", rows, func(row []byte, random *rand.Rand) []byte {
			return fmt.Appendf(row, ",/articles/%d,%d", random.IntN(rows/5), random.IntN(1000))
		})
	case "facts":
		return newTable(name, "shop BIGINT, product BIGINT, price BIGINT", rows, 2000, 1000, 100_000)
	case "shops":
		return newTable(name, "city BIGINT", 2000, 400)
	case "cities":
		return newTable(name, "state BIGINT", 400, 50)
	case "states":
		return newTable(name, "country BIGINT", 50, 10)
	case "countries":
		return newTable(name, "zone BIGINT", 10, 3)
	case "payments":
		return newTable(name, "region BIGINT, price BIGINT", rows, regionCount, 1_000_000)
	}
	panic("unknown table " + name)
}

// querying measures a query.
func querying(query string) func(*run, string) string {
	return func(r *run, name string) (sum string) {
		r.measure(name, *queryRepeats, func() { sum = r.query(checksum(query)) })
		return sum
	}
}

// loading measures the creation of a view. Without peers, it checks the view against its query.
func loading(query string) func(*run, string) string {
	return func(r *run, name string) string {
		r.measure(name, 1, func() { r.createView("result", query) })
		sum := r.finishView("result", query)
		if !*peers {
			nodes.Equal(r.b, sum, r.query(checksum(query)))
		}
		return sum
	}
}

// updatingItems measures updates of 1,000 scattered items under a view.
func updatingItems(query string) func(*run, string) string {
	return func(r *run, name string) string {
		r.createView("result", query)
		r.measure(name, *repeats, func() { r.update("price", r.nextKeys(1000), query) })
		return r.finishView("result", query)
	}
}

// movingRegions measures the update of one region under a view, and a read of that view. It moves
// each region to the next zone and back.
func movingRegions(query string) func(*run, string) string {
	return func(r *run, name string) (sums string) {
		r.createView("result", query)
		moves := 0
		r.measure(name, 2*regionCount, func() {
			r.query(fmt.Sprintf("UPDATE regions SET zone = zone + (%d) WHERE id = %d", 1-moves%2*2, moves/2))
			sums += r.query(checksum("SELECT * FROM result")) + " "
			moves++
		})
		return sums + r.finishView("result", query)
	}
}
