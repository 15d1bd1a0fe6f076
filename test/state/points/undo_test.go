// SPDX-License-Identifier: Apache-2.0

package points

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

const (
	salesColumns  = "(customer VARCHAR NOT NULL, amount BIGINT)"
	salesEndpoint = "CREATE VHOST local '127.0.0.1'; CREATE ENDPOINT intake ON local PATH '/sales' TYPE HTTP;" +
		"CREATE TABLE sales " + salesColumns + " FROM ENDPOINT intake DECODE JSON;"
	salesFiles  = "CREATE TABLE sales " + salesColumns + " FROM FILE 'in*' FOLLOW DECODE JSON;"
	totalsQuery = "SELECT customer, sum(amount) AS total FROM sales GROUP BY customer"
	totalsView  = "CREATE VIEW totals AS " + totalsQuery + ";"
	totalsSaver = "CREATE EMITTER saver FROM totals TO FILE 'out' ENCODE JSON;"
)

// A shop is the database shop on a node, with a native and a PostgreSQL session.
type shop struct {
	*nodes.Workspace
	*nodes.Session
	t   *testing.T
	sql *pgclient.Conn
}

func openShop(t *testing.T, definitions string) *shop {
	s := &shop{Workspace: nodes.NewWorkspace(t), t: t}
	s.Serve().Dial().Do("CREATE DATABASE shop")
	s.connect(s.Workspace.Node)
	s.Script(definitions)
	return s
}

func (s *shop) connect(n *nodes.Node) {
	s.Workspace.Node, s.Session = n, n.DialDomain("shop")
	s.sql = pgclient.Connect(s.t, pgclient.URL(n, "shop"))
}

func sale(customer string, amount int) string {
	return fmt.Sprintf(`{"customer":%q,"amount":%d}`, customer, amount)
}

func (s *shop) post(customer string, amount int) {
	s.t.Helper()
	address := "http://" + s.Workspace.Node.HTTP + "/sales"
	response := nodes.Must(http.Post(address, "application/json", strings.NewReader(sale(customer, amount))))
	nodes.NoError(s.t, response.Body.Close())
	nodes.Equal(s.t, response.StatusCode/100, 2)
}

// awaitText waits until a function returns a text.
func (s *shop) awaitText(want string, read func() string) {
	s.t.Helper()
	var got string
	defer func() {
		if got != want {
			s.t.Errorf("got %q, want %q", got, want)
		}
	}()
	nodes.Eventually(s.t, "the result is "+want, func() bool {
		got = read()
		return got == want
	})
}

// await waits until a table or view has some rows. They are sorted, and separated by spaces.
func (s *shop) await(relation, want string) {
	s.t.Helper()
	s.awaitText(want, func() string {
		rows, err := s.sql.Try("SELECT * FROM " + relation)
		if err != nil {
			return err.Error()
		}
		return strings.Join(slices.Sorted(strings.SplitSeq(rows, "\n")), " ")
	})
}

// awaitSink waits until the changes that totalsSaver has written leave some rows.
func (s *shop) awaitSink(want string) {
	s.t.Helper()
	s.awaitText(want, func() string {
		rows := map[any]string{}
		for _, change := range s.Rows("out") {
			rows[change["customer"]] = fmt.Sprint(change["customer"], "|", change["total"])
			if change["_op"] == "delete" {
				delete(rows, change["customer"])
			}
		}
		return strings.Join(slices.Sorted(maps.Values(rows)), " ")
	})
}

func (s *shop) newestPoint() string {
	return s.sql.Run("SELECT name FROM nervix.restore_points ORDER BY created_at DESC LIMIT 1")
}

func (s *shop) restore(what, point string) string {
	s.t.Helper()
	return s.Do("RESTORE " + what + " FROM RESTORE POINT '" + point + "'").Text
}

func (s *shop) isMarked(view string) bool {
	return regexp.MustCompile(`(?m)^\s*incomplete|: incomplete`).MatchString(s.Do("DESCRIBE VIEW " + view).Text)
}

func TestUndropWritableTable(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	inBothDialects(t, n, func(t *testing.T, c *pgclient.Conn, dialect string) {
		c.Run(`CREATE TABLE orders (id SERIAL PRIMARY KEY, code TEXT UNIQUE, amount BIGINT DEFAULT 7 CHECK (amount > 0),
				card TEXT SENSITIVE);
			CREATE INDEX by_amount ON orders (amount); CREATE TABLE notes (body TEXT);
			CREATE VIEW total AS SELECT sum(amount) AS n FROM orders`)
		c.Run("INSERT INTO orders (code, card) VALUES ('a', '41'), ('b', '42'), ('c', '43'); INSERT INTO notes VALUES ('x'), ('x')")
		c.Run("DELETE FROM orders WHERE id = 3")
		c.Run("DROP TABLE orders CASCADE")
		c.Run("DROP TABLE notes")

		expectFailure(t, c, "UNDROP VIEW total", "UNDROP TABLE orders first")
		expectFailure(t, c, "UNDROP VIEW orders", "use UNDROP TABLE orders")
		expectFailure(t, c, "UNDROP TABLE other", "has a dropped TABLE other", "restore_retention")
		nodes.Contains(t, noticesOf(t, n, dialect+"_db", "UNDROP TABLE orders"), "UNDROP VIEW total restores it")
		expectFailure(t, c, "UNDROP TABLE orders", "exists already", "AS")
		c.Run("UNDROP VIEW total")
		c.Run("INSERT INTO orders (code) VALUES ('d')")
		c.Expect("SELECT id, code, amount FROM orders ORDER BY id", "1|a|7\n2|b|7\n4|d|7")
		c.ExpectError("SELECT id FROM orders WHERE card = '42'", "42501")
		c.Run("CREATE VIEW revealed AS SELECT id, leak_sensitive(card) AS card FROM orders")
		c.Expect("SELECT card FROM revealed WHERE id = 2", "42")
		c.Expect("TABLE total", "21")
		c.ExpectError("INSERT INTO orders (code) VALUES ('a')", "23505")
		c.ExpectError("INSERT INTO orders (amount) VALUES (0)", "23514")
		nodes.Contains(t, c.Run("SHOW CREATE TABLE orders"), "SENSITIVE")
		c.Run("DROP INDEX by_amount")

		// The native port restores too, and a copy can stand beside its original.
		native := n.DialDomain(dialect + "_db")
		nodes.Contains(t, native.Do("UNDROP TABLE notes").Text, "TABLE notes restored from restore point")
		c.Run("INSERT INTO notes VALUES ('y')")
		c.Expect("SELECT body FROM notes ORDER BY 1", "x\nx\ny")
		c.Run("CREATE RESTORE POINT 'p'")
		c.Run("ALTER TABLE orders ADD COLUMN note TEXT")
		native.Do("RESTORE TABLE orders AS earlier FROM RESTORE POINT 'p'")
		c.Expect("SELECT id, code FROM earlier ORDER BY id", "1|a\n2|b\n4|d")
		c.ExpectError("SELECT note FROM earlier", "42703")
		c.Run("BEGIN")
		expectFailure(t, c, "UNDROP TABLE notes AS other", "transaction")
	})
}

func TestUndropInSchema(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	n.Dial().Do("CREATE DATABASE shop DIALECT postgres")
	c := pgclient.Connect(t, pgclient.URL(n, "shop"))
	c.Run("CREATE SCHEMA app; SET search_path = app")
	c.Run("CREATE TABLE t (id INT PRIMARY KEY); CREATE VIEW v AS SELECT count(*) AS n FROM t")
	c.Run("INSERT INTO t VALUES (1)")
	c.Run("CREATE ROLE analyst")
	c.Run("GRANT SELECT ON t TO analyst")
	c.Run("DROP TABLE t CASCADE")
	nodes.Contains(t, noticesOf(t, n, "shop", "SET search_path = app; UNDROP TABLE t"), "GRANT SELECT ON app.t TO analyst")
	c.Run("UNDROP VIEW app.v AS w")
	c.Expect("SELECT * FROM app.t, app.w", "1|1")

	// Only a user who may write can restore, and only an administrator a database.
	c.Run("CREATE USER reader WITH PASSWORD 'long-enough' RESTRICTED")
	c.Run("GRANT READ ON DOMAIN shop TO reader")
	reader := pgclient.Connect(t, pgclient.UserURL(n, "shop", "reader", "long-enough"))
	for _, sql := range []string{"UNDROP TABLE app.t AS u", "UNDROP VIEW app.v", "UNDROP DATABASE other"} {
		reader.ExpectError(sql, "42501")
	}
}

// The totals of an endpoint come back after each way of losing them, and the sink and the view above follow.
func TestRestoreViewOverEndpoint(t *testing.T) {
	t.Parallel()
	s := openShop(t, salesEndpoint+totalsView+totalsSaver+
		"CREATE VIEW overall AS SELECT sum(total) AS n FROM totals; CREATE MATERIALIZED VIEW archive AS SELECT * FROM sales")
	s.post("ann", 10)
	s.post("bob", 5)
	s.awaitSink("ann|10 bob|5")

	s.Do("CREATE OR REPLACE VIEW totals ACCEPT LOSS AS SELECT customer, sum(amount) AS total FROM sales " +
		"WHERE amount > 6 GROUP BY customer")
	point := s.newestPoint()
	s.post("cat", 7)
	s.awaitSink("cat|7")
	nodes.Contains(t, s.restore("VIEW totals", point), "VIEW totals restored", "marked as incomplete")
	s.post("ann", 1)
	s.await("totals", "ann|11 bob|5")
	s.await("overall", "16")
	s.awaitSink("ann|11 bob|5")
	nodes.Equal(t, s.isMarked("totals"), true)

	// The state that the restore has ended has a point of its own.
	s.restore("VIEW totals AS replaced", s.newestPoint())
	s.await("replaced", "cat|7")

	s.Script("STOP; START AT NOW")
	point = s.newestPoint()
	s.restore("VIEW totals", point)
	s.restore("VIEW archive", point)
	s.post("bob", 2)
	s.await("totals", "ann|11 bob|7")
	s.await("overall", "18")
	s.await("archive", "ann|1 ann|10 bob|2 bob|5 cat|7")

	nodes.Contains(t, s.Do("DROP TABLE sales CASCADE").Text, "cascades")
	nodes.Contains(t, s.Do("UNDROP TABLE sales").Text, "UNDROP VIEW totals restores it", "EMITTER saver")
	s.Script("UNDROP VIEW totals; UNDROP VIEW overall; UNDROP VIEW archive AS log")
	s.post("bob", 3)
	s.await("overall", "21")

	// The restored state outlasts a crash, and a statement that repeats the query.
	s.connect(s.Workspace.Node.Restart())
	s.Do("CREATE OR REPLACE VIEW totals AS SELECT s.customer, sum(s.amount) AS total FROM sales s GROUP BY 1")
	s.await("totals", "ann|11 bob|10")
	s.await("log", "ann|1 ann|10 bob|2 bob|3 bob|5 cat|7")
}

func TestRestoreViewContinuesFromPositions(t *testing.T) {
	t.Parallel()
	s := openShop(t, "")
	s.Append("in1", sale("ann", 10))
	s.Append("in2", sale("bob", 5))
	s.Script(salesFiles, "CREATE VIEW positive AS SELECT * FROM sales WHERE amount > 0",
		"CREATE VIEW totals AS SELECT customer, sum(amount) AS total FROM positive GROUP BY customer",
		"CREATE VIEW rows_read AS SELECT count(*) AS n FROM sales")
	s.await("totals", "ann|10 bob|5")
	s.await("rows_read", "2")
	s.Do("DROP VIEW totals")
	point := s.newestPoint()
	s.Append("in2", sale("bob", 1))
	s.Append("in3", sale("ann", 2))
	s.await("rows_read", "4")

	s.Do("UNDROP VIEW totals")
	s.await("totals", "ann|12 bob|6")
	nodes.Equal(t, s.isMarked("totals"), false)

	// A file that has come and gone since the point leaves a mark.
	nodes.NoError(t, os.Remove(s.Path("in3")))
	s.Do("STOP")
	s.restore("VIEW totals AS earlier", point)
	s.await("earlier", "ann|10 bob|5")
	s.Do("START")
	s.await("earlier", "ann|10 bob|6")
	nodes.Eventually(t, "the view is marked", func() bool { return s.isMarked("earlier") })
}

// Idle and dropped ingestors keep the positions of files that the view had read before its point.
func TestRestoredViewIsCompleteAfterItsFilesWereRemoved(t *testing.T) {
	t.Parallel()
	s := openShop(t, "")
	files := 0
	addFile := func() {
		files++
		s.Append(fmt.Sprint("in", files), sale(fmt.Sprint("c", files), 1))
	}
	await := func(view string) { s.await("(SELECT count(*) FROM "+view+") t", fmt.Sprint(files)) }
	addFile()
	s.Script(salesFiles, totalsView)
	for round := range 3 {
		await("totals")
		for _, file := range nodes.Must(filepath.Glob(s.Path("in*"))) {
			nodes.NoError(t, os.Remove(file))
		}
		for range 2 { // the second shows that the removals are stored
			addFile()
			await("totals")
		}
		point := fmt.Sprint("p", round)
		s.Do("CREATE RESTORE POINT '" + point + "'")
		s.Script("DROP VIEW totals",
			"CREATE VIEW totals AS SELECT customer, max(amount) AS total FROM sales GROUP BY customer")
		addFile()
		s.await("(SELECT count(*) FROM totals) t", "3")
		s.restore("VIEW totals", point)
		addFile()
		await("totals")
		nodes.Equal(t, s.isMarked("totals"), false)
	}
}

func TestRestoreViewAfterNewSource(t *testing.T) {
	t.Parallel()
	s := openShop(t, "")
	s.Append("in1", sale("ann", 10))
	s.Append("other", sale("ann", 1))
	program := func(table string) string { return "CREATE DOMAIN shop; USE shop;" + table + totalsView + "START;" }
	s.Script(salesFiles, totalsView)
	s.await("totals", "ann|10")
	s.Apply(program(strings.Replace(salesFiles, "in*", "other", 1)))
	s.await("totals", "ann|1")
	nodes.Contains(t, s.restore("VIEW totals", s.newestPoint()), "another source")
	s.await("totals", "ann|11")
}

// The joined table changes between the point and the restore. A lookup keeps its earlier results, and
// any other join is corrected.
func TestUndropViewThatJoinsATable(t *testing.T) {
	t.Parallel()
	s := openShop(t, salesEndpoint+`CREATE TABLE regions (customer VARCHAR PRIMARY KEY, region VARCHAR);
		INSERT INTO regions VALUES ('ann', 'north'), ('bob', 'south');
		CREATE VIEW joined AS SELECT region, sum(amount) AS n FROM sales LEFT JOIN regions USING (customer) GROUP BY 1;
		CREATE VIEW known AS SELECT sum(amount) AS n FROM sales WHERE customer IN (SELECT customer FROM regions);
		CREATE VIEW looked_up AS SELECT region, sum(amount) AS n
			FROM sales s JOIN regions FOR SYSTEM_TIME AS OF now() r ON r.customer = s.customer GROUP BY 1;
		CREATE VIEW merged AS SELECT count(*) AS n FROM (SELECT customer FROM sales UNION ALL SELECT customer FROM regions)`)
	s.post("ann", 10)
	s.post("bob", 5)
	s.post("cat", 1)
	s.await("looked_up", "north|10 south|5")
	s.await("joined", "NULL|1 north|10 south|5")
	s.Script(`DROP VIEW joined, known, looked_up, merged; UPDATE regions SET region = 'west' WHERE customer = 'ann';
		DELETE FROM regions WHERE customer = 'bob'; INSERT INTO regions VALUES ('cat', 'north');
		UNDROP VIEW joined; UNDROP VIEW known; UNDROP VIEW looked_up`)
	s.await("joined", "NULL|5 north|1 west|10")
	s.await("known", "11")
	s.post("ann", 100)
	s.post("bob", 200)
	s.await("looked_up", "north|10 south|5 west|100")
	s.Do("DELETE FROM regions WHERE customer = 'ann'")
	s.await("joined", "NULL|315 north|1")
	s.await("known", "1")
	nodes.Contains(t, s.Refused("UNDROP VIEW merged"), "combines a stream with updating rows", "AT RESTORE POINT")
}

func TestUndropTableWithSource(t *testing.T) {
	t.Parallel()
	s := openShop(t, `CREATE VHOST local '127.0.0.1'; CREATE ENDPOINT intake ON local PATH '/sales' TYPE HTTP;
		CREATE TABLE latest (customer VARCHAR PRIMARY KEY, amount BIGINT, twice AS amount * 2) FROM ENDPOINT intake DECODE JSON;
		CREATE VIEW overall AS SELECT sum(amount) AS n FROM latest`)
	s.post("ann", 10)
	s.post("bob", 5)
	s.await("overall", "15")
	s.Do("DROP TABLE latest CASCADE")
	s.restore("TABLE latest AS copied", s.newestPoint())
	nodes.Contains(t, s.Do("UNDROP TABLE latest").Text, "marked as incomplete")
	s.Do("UNDROP VIEW overall")
	s.post("ann", 1)
	s.await("latest", "ann|1|2 bob|5|10")
	s.await("overall", "6")
	s.await("copied", "ann|10|20 bob|5|10")
	s.sql.ExpectError("INSERT INTO copied VALUES ('ann', 1, 1)", "23505")
}

func TestUndropDatabase(t *testing.T) {
	t.Parallel()
	s := openShop(t, salesEndpoint+totalsView+`CREATE TABLE notes (id SERIAL PRIMARY KEY, body TEXT);
		CREATE RELAY firsts SCHEMA sales UNBRANCHED;
		CREATE DEDUPLICATOR once FROM sales DEDUPLICATE ON customer MAX TIME 1h TO firsts;
		CREATE VIEW customers AS SELECT count(*) AS n FROM firsts; INSERT INTO notes (body) VALUES ('a');
		CREATE USER ann WITH PASSWORD 'long-enough' RESTRICTED; GRANT READ ON DOMAIN shop TO ann;
		GRANT SELECT ON notes TO ann`)
	s.post("ann", 10)
	s.await("customers", "1")
	s.Script("DROP DATABASE shop; CREATE DATABASE shop")
	nodes.Contains(t, s.Refused("UNDROP DATABASE shop"), "exists", "AS")
	nodes.Contains(t, s.Refused("UNDROP DATABASE other"), "point.unknown", "backup")
	nodes.Contains(t, s.Do("UNDROP DATABASE shop AS old").Text, "restored as old", "GRANT READ ON DOMAIN old TO ann", "START")

	s.Use("old")
	nodes.Equal(t, strings.Contains(s.Do("LIST GRANTS").Text, "ann"), false)
	s.sql = pgclient.Connect(t, pgclient.URL(s.Workspace.Node, "old"))
	s.await("totals", "ann|10")
	s.Script("START; INSERT INTO notes (body) VALUES ('b')")
	s.post("ann", 1)
	s.post("bob", 2)
	s.await("totals", "ann|11 bob|2")
	s.await("customers", "2")
	s.await("notes", "1|a 2|b")
}

// A parallel view comes back with the parallelism of its point, from the holders that are left.
func TestRestoreParallelViewInCluster(t *testing.T) {
	t.Parallel()
	s := &shop{Workspace: nodes.NewWorkspace(t), t: t}
	cluster := nodes.StartCluster(t, 3, nodes.Options{Root: s.Dir})
	cluster.Leader().Dial().Do("CREATE DATABASE shop")
	s.connect(cluster.Leader())
	addSales := func(file string, amount int) {
		for i := range 50 {
			s.Append(file, sale(fmt.Sprint("c", i), amount))
		}
	}
	addSales("in1", 1)
	s.Script(salesFiles, "CREATE VIEW totals PARALLELISM 2 AS "+totalsQuery,
		"CREATE VIEW overall AS SELECT count(*) AS n, sum(total) AS amount FROM totals")
	s.await("overall", "50|50")
	s.Do("CREATE OR REPLACE VIEW totals PARALLELISM 3 AS " + totalsQuery)
	cluster.AwaitReplicas()
	s.Do("CREATE RESTORE POINT 'p'")
	addSales("in2", 10)
	s.await("overall", "50|550")

	// The copy continues at earlier sequences than the original, which still runs.
	s.restore("VIEW totals AS copied", "p")
	s.Do("CREATE VIEW copied_overall AS SELECT count(*) AS n, sum(total) AS amount FROM copied")
	s.await("copied_overall", "50|550")

	s.Do("CREATE OR REPLACE VIEW totals AS SELECT customer, max(amount) AS total FROM sales GROUP BY customer")
	s.await("overall", "50|500")
	cluster.AwaitReplicas()
	lost := cluster.Leader()
	lost.Kill()
	s.connect(cluster.Leader())
	nodes.Eventually(t, "the view is restored", func() bool {
		_, err := s.sql.Try("RESTORE VIEW totals FROM RESTORE POINT 'p'")
		return err == nil
	})
	addSales("in3", 100)
	s.await("overall", "50|5550")
	s.await("copied_overall", "50|5550")
	nodes.Equal(t, s.isMarked("totals"), false)
}

// A node that is killed while it copies state has restored all of it or nothing.
func TestUndropSurvivesAKill(t *testing.T) {
	t.Parallel()
	const customers = 30_000
	s := openShop(t, "")
	var sales []string
	for i := range customers {
		sales = append(sales, sale(fmt.Sprint("c", i), 1))
	}
	s.Append("in1", sales...)
	s.Script(salesFiles, totalsView)
	const overall = "(SELECT count(*), sum(total) FROM totals) t"
	want := fmt.Sprint(customers, "|", customers)
	s.await(overall, want)
	nodes.NoError(t, os.Remove(s.Path("in1")))

	// interrupt kills the node once it has logged a text, and then repeats the statement unless that has finished.
	interrupt := func(statement, logged string) {
		conn, ended := pgclient.Connect(t, pgclient.URL(s.Workspace.Node, "postgres")), make(chan struct{})
		if !strings.Contains(statement, "DATABASE") {
			conn = s.sql
		}
		go func() {
			defer close(ended)
			_, _ = conn.Try(statement) // the connection usually breaks
		}()
		nodes.Poll(t, "the node logs "+logged, func() bool { return strings.Contains(s.Workspace.Node.Log(), logged) })
		restarted := s.Workspace.Node.Restart()
		<-ended
		session := restarted.DialDomain("shop")
		nodes.Eventually(t, statement+" has finished", func() bool {
			_, _ = session.Try(statement) // it fails if it has finished, or while its remains are removed
			_, _ = session.Try("START")
			out, err := session.Try("SELECT count(*) FROM totals")
			return err == nil && len(out.Diagnostics) == 0
		})
		s.connect(restarted)
		s.await(overall, want)
	}
	s.Do("DROP VIEW totals")
	interrupt("UNDROP VIEW totals", "state is copied from a restore point")
	s.Do("DROP DATABASE shop")
	interrupt("UNDROP DATABASE shop", "a database is copied from a restore point")
}
