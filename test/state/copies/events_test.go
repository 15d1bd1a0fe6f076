// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"path/filepath"
	"syscall"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// script is a list of transactions.
type script []string

// migrations leave the source tables with their names, keys and declared columns.
var migrations = []script{
	{`ALTER TABLE orders REPLICA IDENTITY FULL, DROP CONSTRAINT orders_pkey; UPDATE orders SET id = id + 1;
	  ALTER TABLE orders ADD PRIMARY KEY (id), REPLICA IDENTITY DEFAULT`},
	{`ALTER TABLE customers REPLICA IDENTITY FULL, DROP CONSTRAINT customers_pkey`,
		`UPDATE customers SET id = 24 - id`, `ALTER TABLE customers ADD PRIMARY KEY (id)`},
	{`ALTER TABLE customers REPLICA IDENTITY USING INDEX customers_email_key`,
		`UPDATE customers SET id = (SELECT max(id) + 1 FROM customers) WHERE id = (SELECT min(id) FROM customers)`,
		`DELETE FROM customers WHERE random() < 0.2`, `ALTER TABLE customers REPLICA IDENTITY DEFAULT`},
	{`DROP PUBLICATION shop`, `CALL traffic(6)`, `CREATE PUBLICATION shop FOR TABLE customers, orders`},
	{`ALTER PUBLICATION shop DROP TABLE orders`, `CALL traffic(6)`, `ALTER PUBLICATION shop ADD TABLE orders`},
	{`ALTER PUBLICATION shop SET (publish = 'insert')`, `CALL traffic(6)`,
		`ALTER PUBLICATION shop SET (publish = 'insert, update, delete, truncate')`},
	{`CREATE TABLE next AS SELECT * FROM orders WHERE random() < 0.8`, `DROP TABLE orders`,
		`UPDATE customers SET region = 'west' WHERE random() < 0.2`,
		`ALTER TABLE next RENAME TO orders; ALTER TABLE orders ADD PRIMARY KEY (id)`,
		`ALTER PUBLICATION shop ADD TABLE orders`},
	{`ALTER TABLE orders RENAME TO sales`, `DELETE FROM sales WHERE random() < 0.2`, `ALTER TABLE sales RENAME TO orders`},
	{`ALTER TABLE customers RENAME region TO area`, `UPDATE customers SET area = 'east' WHERE random() < 0.2`,
		`ALTER TABLE customers RENAME area TO region`},
	{`ALTER TABLE customers DROP region`, `ALTER TABLE customers ADD region text DEFAULT 'new'`},
	{`ALTER TABLE orders ALTER amount TYPE numeric USING amount * 2`},
	{`ALTER TABLE orders ADD extra int DEFAULT 1`, `CALL traffic(3)`, `ALTER TABLE orders DROP extra`},
	{`TRUNCATE orders; CALL traffic(20)`},
}

var oddValues = []script{
	{`UPDATE customers SET region = 'far', ends = (ARRAY['9999-12-31', 'infinity', '0044-03-15 BC'])[1 + draw(3)]::date
	  WHERE random() < 0.2`},
	{`UPDATE orders SET customer = draw(25), amount = (ARRAY['NaN', '-Infinity', '1e30'])[1 + draw(3)]::numeric
	  WHERE random() < 0.1`},
	// Groups of up to three customers rotate their unique addresses.
	{`CREATE TEMP TABLE rotated ON COMMIT DROP AS
	    SELECT id, coalesce(lead(email) OVER w, first_value(email) OVER w) AS email FROM customers
	    WINDOW w AS (PARTITION BY id / 3 ORDER BY id);
	  UPDATE customers SET email = 'moving ' || email;
	  UPDATE customers c SET email = r.email FROM rotated r WHERE c.id = r.id`},
}

const dropConstraints = `ALTER TABLE orders_copy DROP CONSTRAINT IF EXISTS buyer, DROP CONSTRAINT IF EXISTS cheap;
  ALTER TABLE totals_copy DROP CONSTRAINT IF EXISTS few`

var constraints = []script{
	{`ALTER TABLE orders_copy DROP CONSTRAINT IF EXISTS buyer,
	  ADD CONSTRAINT buyer FOREIGN KEY (customer) REFERENCES customers_copy NOT VALID`},
	{`ALTER TABLE orders_copy DROP CONSTRAINT IF EXISTS cheap, ADD CONSTRAINT cheap CHECK (amount < 60) NOT VALID`},
	{`ALTER TABLE totals_copy DROP CONSTRAINT IF EXISTS few, ADD CONSTRAINT few CHECK (orders < 5) NOT VALID`},
	{dropConstraints},
}

// drawEvent causes one random event, and logs it.
func (w *week) drawEvent() {
	switch w.random.IntN(14) {
	case 0, 1, 2:
		w.runOneOf(migrations)
	case 3, 4:
		w.runOneOf(oddValues)
	case 5, 6:
		w.runOneOf(constraints)
	case 7:
		w.t.Log("kill the node")
		w.node.Restart()
	case 8:
		w.t.Log("kill the node, and migrate while it is down")
		w.node.Node.Kill()
		w.runOneOf(migrations)
		w.node.Restart()
	case 9:
		w.t.Log("kill the connector")
		nodes.SignalAll(w.node.Node.Drivers(), syscall.SIGKILL)
	case 10:
		w.t.Log("end the node's sessions")
		w.exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = '" + w.name + "'")
	case 11:
		w.t.Log("stop the domain, and migrate meanwhile")
		w.node.Do("STOP")
		w.runOneOf(migrations)
		w.node.Do("START")
	default:
		if w.archive == "" {
			w.backUp()
		} else {
			w.restore()
		}
	}
}

// runOneOf runs a random script. Sometimes the node reads each transaction before the next begins.
func (w *week) runOneOf(scripts []script) {
	slowly := w.random.IntN(3) == 0
	for _, transaction := range scripts[w.random.IntN(len(scripts))] {
		w.t.Log(transaction)
		w.exec(transaction)
		if slowly {
			w.exec("SELECT pg_sleep(0.7)")
		}
	}
}

func (w *week) backUp() {
	w.t.Log("back up")
	w.archive = filepath.Join(w.t.TempDir(), "shop.tar")
	nodes.Nervix(w.t, w.node.Node, ".", "backup", "domain", "shop", "--output", w.archive).Must(w.t)
}

// restore replaces the node by an empty one, and restores the latest backup there.
func (w *week) restore() {
	w.t.Log("lose the node, and restore")
	w.node.Node.Kill()
	w.exec("CALL traffic(6)")
	w.node = nodes.StartSession(w.t, nodes.Options{})
	nodes.Nervix(w.t, w.node.Node, ".", "restore", "domain", "shop", "--input", w.archive, "--resume").Must(w.t)
	w.node.Use("shop")
	w.restored = true
}
