// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

const shop = `CREATE DOMAIN shop; USE shop;
CREATE TABLE orders (id BIGINT PRIMARY KEY, amount BIGINT);
CREATE TABLE notes (note TEXT);
CREATE INDEX by_amount ON orders (amount);
CREATE VIEW total AS SELECT sum(amount) AS amount FROM orders;
START;`

func TestApplyAndRestoreKeepRows(t *testing.T) {
	w := nodes.NewWorkspace(t)
	node := w.Serve()
	w.Apply(shop)
	c := pgclient.Connect(t, pgclient.URL(node, "shop"))
	c.Run("INSERT INTO orders VALUES (1, 10), (2, 20); INSERT INTO notes VALUES ('a'), ('a')")

	wider := strings.NewReplacer("amount BIGINT)", "amount BIGINT, a TEXT, b TEXT)", "note TEXT", "note TEXT, n INT").
		Replace(shop)
	nodes.Contains(t, w.Apply(wider), "alter TABLE orders", "alter TABLE notes")
	renamed := strings.ReplaceAll(wider, "orders", "sales")
	nodes.Contains(t, w.Apply(renamed, "--prune", "--refuse-loss"), "rename TABLE")
	for _, edit := range [][2]string{{", b TEXT", ""}, {"a TEXT", "a BIGINT"}, {" PRIMARY KEY", ""}} {
		w.Write("lossy.nspl", strings.Replace(renamed, edit[0], edit[1], 1))
		nodes.Contains(t, w.Nervix("apply", "lossy.nspl").Stderr, "TABLE sales has the only copy of its rows")
	}
	w.Write("lossy.nspl", strings.Replace(renamed, "notes (note TEXT", "memos (memo TEXT", 1))
	nodes.Contains(t, w.Nervix("apply", "lossy.nspl", "--prune", "--refuse-loss").Stderr, "TABLE notes is not in the file")
	w.Apply(strings.Replace(renamed, "PRIMARY KEY", "NOT NULL PRIMARY KEY", 1), "--plan")
	w.Apply(w.Nervix("--domain", "shop", "export").Stdout)
	nodes.Contains(t, w.Exec("shop", "DESCRIBE TABLE sales"), "source: writes", "consistency: transactional")

	// The restored log must not reuse a hidden key, nor be misled by its old epochs.
	c.Run("UPDATE sales SET amount = amount")
	w.Nervix("backup", "domain", "shop", "--output", "shop.tar").Must(t)
	w.Nervix("restore", "domain", "shop", "--as", "restored", "--input", "shop.tar", "--resume").Must(t)
	empty := w.Nervix("restore", "domain", "shop", "--as", "blank", "--input", "shop.tar", "--without-state", "--dry-run")
	nodes.Contains(t, empty.Stdout+empty.Stderr, "table sales in domain blank will be empty")
	for _, conn := range []*pgclient.Conn{c, pgclient.Connect(t, pgclient.URL(node, "restored"))} {
		conn.Run("BEGIN; UPDATE sales SET amount = 11 WHERE id = 1; INSERT INTO notes VALUES ('b'); COMMIT")
		conn.Expect("SELECT amount, (SELECT string_agg(note, '' ORDER BY note) FROM notes) FROM total", "31|aab")
		conn.Expect("SHOW CREATE INDEX by_amount", "CREATE INDEX by_amount ON sales (amount)")
		conn.Expect("SELECT id FROM sales WHERE amount = 20", "2")
	}
}

func TestFailingSinkDoesNotBlockChangesOfOtherTable(t *testing.T) {
	w := nodes.NewWorkspace(t)
	c := pgclient.CreateDatabase(t, w.Serve(), "shop")
	w.Write("file", "")
	c.Run(`CREATE TABLE other (n BIGINT); CREATE TABLE sent (n BIGINT);
		CREATE EMITTER failing FROM sent TO FILE 'file/out' ENCODE JSON`)
	c.Run("INSERT INTO sent VALUES (1)")
	for _, change := range []string{
		"DROP TABLE other", "CREATE TABLE other (s TEXT PRIMARY KEY)", "CREATE VIEW counted AS SELECT count(*) FROM other",
		"INSERT INTO other VALUES ('a')", "ALTER TABLE other ADD COLUMN n BIGINT", "INSERT INTO other VALUES ('b', 1)",
		"ALTER TABLE other RENAME TO renamed", "INSERT INTO renamed VALUES ('c', 2)",
	} {
		c.Run(change)
		c.Run("UPDATE sent SET n = n + 1")
	}
	c.Expect("SELECT * FROM sent, counted, (SELECT sum(n) FROM renamed)", "9|3|3")
	nodes.Contains(t, c.Run("DESCRIBE EMITTER failing"), "published: 0")

	c.Run("DROP TABLE sent CASCADE")
	c.Run("DELETE FROM renamed WHERE s = 'a'")
	c.Expect("SELECT * FROM counted", "2")
}

func TestTableChangesWhileItsSinkFails(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	c := pgclient.CreateDatabase(t, w.Serve(), "shop")
	w.Write("file", "")
	c.Run("CREATE TABLE sent (n BIGINT); CREATE EMITTER failing FROM sent TO FILE 'file/out' ENCODE JSON")
	c.Run("INSERT INTO sent VALUES (1)")
	w.AwaitResponse("shop", "DESCRIBE EMITTER failing", "not a directory")
	c.Run("ALTER TABLE sent ADD COLUMN s TEXT")
	c.Run("BEGIN; ALTER TABLE sent RENAME TO other; COMMIT")
	c.Run("UPDATE other SET n = 2")
	c.Expect("SELECT n FROM other", "2")
	c.Run("DROP TABLE other CASCADE")
}

func TestUndeliveredChangesSurviveNewColumns(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	c := pgclient.CreateDatabase(t, w.Serve("--drain-timeout", "1s"), "shop")
	w.Write("file", "")
	tables := map[string]string{"keyed": "n BIGINT PRIMARY KEY", "plain": "n BIGINT"}
	for name, column := range tables {
		c.Run("CREATE TABLE " + name + " (" + column + ")")
		c.Run("CREATE EMITTER from_" + name + " FROM " + name + " TO FILE 'file/" + name + "' ENCODE JSON")
		c.Run("INSERT INTO " + name + " VALUES (7)")
		w.AwaitResponse("shop", "DESCRIBE EMITTER from_"+name, "not a directory")
	}
	c.Run("STOP")
	for name := range tables {
		c.Run("ALTER TABLE " + name + " ADD COLUMN a TEXT, ADD COLUMN b BIGINT[]")
	}
	nodes.NoError(t, os.Remove(w.Path("file")))
	c.Run("START")
	for name := range tables {
		w.AwaitRows("file/"+name, 1)
		nodes.Contains(t, string(nodes.Must(os.ReadFile(w.Path("file/"+name)))), `"_op":"insert","n":7`)
	}
}

func TestCasesFeedWritableTables(t *testing.T) {
	w := nodes.NewWorkspace(t)
	w.Write("shop.nspl", shop)
	w.Write("shop.cases", `case writes
feed orders
  {"id":1,"amount":1}
  {"id":2,"amount":2}
  {"id":2,"amount":5}
delete orders
  {"id":1}
feed notes
  {"note":"it's"}
restart
expect rows total
  {"amount":5}
expect rows notes
  {"note":"it's"}
`)
	nodes.Run(t, w.Dir, "test", "shop.nspl", "shop.cases").Must(t)
}
