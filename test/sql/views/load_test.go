// SPDX-License-Identifier: Apache-2.0

package views

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// differences counts the rows in which a view and a query differ.
const differences = "SELECT count(*) FROM (((FROM %[1]s) EXCEPT ALL (%[2]s)) UNION ALL ((%[2]s) EXCEPT ALL (FROM %[1]s)))"

// The state of these views is several times the memory, so they sort their loads. The node is killed, and
// one view is dropped, at whatever point those have reached.
func TestViewsLoadBeyondTheStateMemory(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{Flags: []string{"--state-memory=16MiB"}})
	pgclient.Connect(t, pgclient.URL(n, "postgres")).Run("CREATE DATABASE shop")
	c := pgclient.Connect(t, pgclient.URL(n, "shop"))
	c.Run("CREATE TABLE items (id BIGINT PRIMARY KEY, product BIGINT, note TEXT)")
	c.Run("CREATE TABLE products (id BIGINT PRIMARY KEY, category BIGINT)")
	c.Run("INSERT INTO items SELECT i, nullif(i * 7919 % 20011, 5), repeat('x', 100) || i FROM range(80000) r(i)")
	c.Run("INSERT INTO products SELECT i, i % 50 FROM range(20000) r(i)")
	queries := map[string]string{
		"latest": "SELECT product, max(note) AS note FROM items GROUP BY product",
		"sizes": "SELECT category, sum(length(note)) AS size FROM items i LEFT JOIN products p ON p.id = i.product " +
			"GROUP BY category",
	}
	c.Run("CREATE VIEW dropped AS SELECT note, min(id) AS id FROM items GROUP BY note")
	for name, query := range queries {
		c.Run("CREATE VIEW " + name + " AS " + query)
	}
	c.Run("UPDATE items SET product = product + 1 WHERE id % 100 = 0")
	c.Run("DROP VIEW dropped")
	n.Kill()
	c = pgclient.Connect(t, pgclient.URL(n.Restart(), "shop"))

	for _, change := range []string{"DELETE FROM items WHERE id % 101 = 0", "UPDATE products SET category = 0 WHERE id < 500"} {
		c.Run(change)
		for name, query := range queries {
			nodes.Equal(t, c.Run(fmt.Sprintf(differences, name, query)), "0")
		}
	}
}

// With ample memory, these views sort their loads because they have many groups. The rows of some keys take
// several steps.
func TestViewsWithManyGroupsLoad(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	pgclient.Connect(t, pgclient.URL(n, "postgres")).Run("CREATE DATABASE shop")
	c := pgclient.Connect(t, pgclient.URL(n, "shop"))
	c.Run("CREATE TABLE items (id BIGINT PRIMARY KEY, product BIGINT, price BIGINT)")
	c.Run("INSERT INTO items SELECT i, CASE WHEN i % 3 > 0 THEN i * 7919 % 30011 END, nullif(i % 1009, 7) FROM range(150000) r(i)")
	queries := map[string]string{
		"totals":   "SELECT product, count(*) AS n, sum(price) AS total FROM items GROUP BY product",
		"extremes": "SELECT product, min(price) AS low, max(DISTINCT price) AS high, max(id) AS id FROM items GROUP BY product",
	}
	for name, query := range queries {
		c.Run("CREATE VIEW " + name + " AS " + query)
	}
	for _, change := range []string{"SELECT 1", "DELETE FROM items WHERE price > 1000 OR price < 9"} {
		c.Run(change)
		for name, query := range queries {
			nodes.Equal(t, c.Run(fmt.Sprintf(differences, name, query)), "0")
		}
	}
}
