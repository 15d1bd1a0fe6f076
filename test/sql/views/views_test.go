// SPDX-License-Identifier: Apache-2.0

// Package views tests how tables and views are stored, changed and inspected.
package views

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

const (
	table = `CREATE DOMAIN d; USE d;
CREATE TABLE orders (customer VARCHAR NOT NULL, amount BIGINT) FROM FILE 'in' FOLLOW DECODE JSON;
`
	shop = table + `CREATE VIEW totals AS SELECT customer, SUM(amount) AS total FROM orders GROUP BY customer;
CREATE EMITTER saver FROM totals TO FILE 'out' ENCODE JSON;
START;`
)

func order(customer string, amount int) string {
	return fmt.Sprintf(`{"customer":%q,"amount":%d}`, customer, amount)
}

func edit(program string, oldNew ...string) string {
	return strings.NewReplacer(oldNew...).Replace(program)
}

func finite(program string) string { return edit(program, " FOLLOW", "") }

// awaitTotals waits until the latest changes in a file are the given totals by customer.
func awaitTotals(t *testing.T, path string, want map[string]int) {
	t.Helper()
	type change struct {
		Customer string
		Total    int
	}
	got := map[string]int{}
	defer func() {
		if !maps.Equal(got, want) {
			t.Log("the totals are", got)
		}
	}()
	nodes.Poll(t, fmt.Sprint("the totals are ", want), func() bool {
		for _, c := range nodes.ReadRows[change](t, path) {
			got[c.Customer] = c.Total
		}
		return maps.Equal(got, want)
	})
}

// shows requires text to have some parts and no generated name.
func shows(t *testing.T, text string, parts ...string) {
	t.Helper()
	nodes.Contains(t, text, parts...)
	if strings.Contains(text, "__") {
		t.Errorf("a generated name is shown:\n%s", text)
	}
}

func TestChangeRunningView(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	add := func(amount, total int) {
		t.Helper()
		w.Append("in", order("ann", amount))
		awaitTotals(t, w.Path("out"), map[string]int{"ann": total})
	}
	w.Append("in", order("ann", 1))
	w.Serve()
	shows(t, w.Apply(shop), "create TABLE orders", "create VIEW totals")
	add(2, 3)

	program := edit(shop, "SUM(amount)", "SUM(amount * 10)")
	shows(t, w.Apply(program), "rebuild VIEW totals")
	add(3, 60)
	shows(t, w.Exec("d", "DESCRIBE VIEW totals"), "generation: 2", "table=orders status=running rows=3", "counting: exact")
	shows(t, w.Exec("d", "DESCRIBE TABLE orders"), "status: idle", "readers: VIEW totals")

	program = edit(program, "totals", "sums", "orders", "sales")
	shows(t, w.Apply(program, "--prune"), "rename TABLE orders", "rename VIEW totals")
	add(4, 100)
	w.Exec("d", "ALTER VIEW sums SET PARALLELISM 3")
	add(5, 150)
	w.Node.Kill()
	w.Serve()
	add(6, 210)
	shows(t, w.Exec("d", "DESCRIBE VIEW sums"), "generation: 2", "parallelism: 3")
	nodes.Equal(t, strings.Count(w.Read("out"), "insert"), 1)

	exported := w.Nervix("export").Must(t)
	shows(t, exported, "SUM(amount * 10) AS total FROM sales")
	shows(t, w.Apply(exported, "--prune"), "nothing to do")
	w.Write("exported.nspl", exported)
	w.Nervix("check", "exported.nspl").Must(t)
	for _, statement := range []string{"LIST RELAYS", "LIST SCHEMAS", "LIST VIEWS", "SHOW CREATE VIEW sums", "SHOW INGESTORS"} {
		shows(t, w.Exec("d", statement), "sums")
	}
	shows(t, w.Nervix("status").Must(t))
	brief := w.Exec("d", "EXPLAIN CREATE VIEW n AS SELECT COUNT(*) FROM sales")
	nodes.Contains(t, brief, "[updating; keeps one group")
	if strings.Contains(brief, "n__1") {
		t.Errorf("EXPLAIN names generated objects:\n%s", brief)
	}
	nodes.Contains(t, w.Exec("d", "EXPLAIN SELECT COUNT(*) FROM sales"), "Scan sales")
	nodes.Contains(t, w.Exec("d", "EXPLAIN VERBOSE CREATE VIEW n AS SELECT COUNT(*) FROM sales"), "COMPUTE count()")

	w.Exec("d", "BACKUP DOMAIN d TO 'backup'")
	w.Exec("d", "STOP; DROP DOMAIN d")
	shows(t, w.Nervix("-c", "RESTORE DOMAIN d FROM 'backup' RESUME").Must(t), "EMITTER saver may keep rows")
	add(7, 280)
	nodes.Equal(t, strings.Count(w.Read("out"), "insert"), 2) // the restore has sent the row again
	shows(t, w.Exec("d", "STOP; START AT NOW"), "erased the state of VIEW sums", "EMITTER saver may keep rows")
	shows(t, w.Apply("CREATE DOMAIN d; USE d; START;", "--prune"), "drop VIEW sums (its state is deleted)", "drop TABLE sales")
}

func TestTableWaitsForReader(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", order("ann", 1))
	shows(t, w.Run(table+"START;").Must(t), "no table has a reader")

	w.Serve()
	w.Apply(table + "START;")
	const copier = "CREATE EMITTER copier FROM orders TO FILE 'out' ENCODE JSON"
	w.Exec("d", copier)
	w.AwaitRows("out", 1)
	w.Exec("d", "DROP EMITTER copier")
	w.Append("in", order("bob", 2))
	w.Exec("d", "BACKUP DOMAIN d TO 'backup'")
	w.Exec("d", "STOP; DROP DOMAIN d")
	w.Nervix("-c", "RESTORE DOMAIN d FROM 'backup' RESUME").Must(t)
	w.Exec("d", copier)
	w.ExpectRows("out", "ann bob", "customer")

	// A view needs no reader, and covers the rows that the emitter has already read.
	shows(t, w.Exec("d", "CREATE VIEW names AS SELECT DISTINCT customer FROM orders"), "warning[sql.unbounded]")
	w.AwaitResponse("d", "DESCRIBE VIEW names", "emitted: 2")
}

func TestRunWithData(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	program := finite(shop)
	for _, step := range []struct{ old, new, total string }{
		{"", "", "5"},
		{"", "", "10"},
		{"BIGINT", "BIGINT, note VARCHAR", "15"},
		{"SUM", "COUNT", "4"},
		{"VIEW totals", "VIEW totals PARALLELISM 2", "5"},
		{"'in'", "'other'", "1"},
	} {
		w.Append("in", order("ann", 5))
		w.Write("other", order("ann", 5)+"\n")
		program = edit(program, step.old, step.new)
		shows(t, w.Run(program, "--data", "data").Must(t), "table d.orders", "view d.totals: received=")
		totals := strings.Fields(w.Fields("out", "total"))
		nodes.Equal(t, totals[len(totals)-1], step.total)
	}
}

func TestReaderIsResetWithView(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	program := table + `CREATE VIEW v AS SELECT customer, amount + 1 AS total FROM orders;
CREATE RELAY once SCHEMA v UNBRANCHED;
CREATE DEDUPLICATOR first FROM v DEDUPLICATE ON customer MAX TIME 1h TO once;
CREATE EMITTER saver FROM once TO FILE 'out' ENCODE JSON;
START;`
	w.Append("in", order("ann", 1))
	w.Serve()
	w.Apply(program)
	awaitTotals(t, w.Path("out"), map[string]int{"ann": 2})
	shows(t, w.Apply(edit(program, "+ 1", "+ 2")), "reset DEDUPLICATOR first")
	awaitTotals(t, w.Path("out"), map[string]int{"ann": 3})
}

func TestChangeEmitsNoPartialWindow(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	const program = `CREATE DOMAIN d; USE d;
CREATE TABLE t (ts TIMESTAMP, WATERMARK FOR ts AS ts) FROM FILE 'in' FOLLOW DECODE JSON;
CREATE VIEW v AS SELECT window_start, COUNT(*) AS n FROM TUMBLE(t, ts, INTERVAL '1' HOUR) GROUP BY ALL;
CREATE EMITTER saver FROM v TO FILE 'out' ENCODE JSON;
START;`
	at := func(clock string) string { return `{"ts":"2020-01-01T` + clock + `:00Z"}` }
	w.Append("in", at("10:00"), at("11:00"))
	w.Serve()
	w.Apply(program)
	w.AwaitRows("out", 1)
	w.Apply(edit(program, "COUNT(*)", "COUNT(*) * 10"))
	w.Append("in", at("11:30"), at("12:00"), at("09:00"))
	w.ExpectRows("out", "1 10 20", "n")
	w.AwaitResponse("d", "DESCRIBE VIEW v", "late: 1")
	shows(t, w.Exec("d", "DESCRIBE VIEW v"), "watermark: 2020-01-01T12:00:00Z")
	shows(t, w.Node.Log())
}

func TestRuntimeErrorNamesExpression(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", order("ann", 1), order("ann", 0), order("ann", 2))
	program := edit(finite(shop), "SUM(amount)", "SUM(6 // amount)", "GROUP BY", "WHERE 4 % (amount - 2) = 0 GROUP BY")
	shows(t, w.Run(program).Must(t), "kind=VIEW name=totals", "6 // amount", "4 % (amount - 2)",
		"view d.totals: received=3 rejected=2")
}

func TestCaseFile(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Write("shop.nspl", edit(shop, "VIEW totals", "VIEW totals PARALLELISM 2"))
	w.Write("shop.case", `case Adds across a restart
feed orders
  {"customer":"ann","amount":1}
restart
feed orders
  {"customer":"ann","amount":2}
expect totals
  {"_op":"insert","customer":"ann","total":1}
  {"_op":"update","customer":"ann","total":3}
`)
	shows(t, nodes.Run(t, w.Dir, "test", "shop.nspl").Must(t), "1 passed")
}

// A parallel table is aggregated in two stages, but a case runs it with one subtask and another plan.
func TestCaseFileWithParallelTable(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Write("hours.sql", `
CREATE TABLE clicks PARALLELISM 2 (ts TIMESTAMP, WATERMARK FOR ts AS ts) FROM FILE '*.ndjson' FOLLOW DECODE JSON;
CREATE MATERIALIZED VIEW hourly AS SELECT count(*) AS n FROM TUMBLE(clicks, ts, INTERVAL 1 HOUR) GROUP BY window_start;`)
	w.Write("hours.case", `feed clicks
  {"ts":"2026-01-01T00:00:00Z"}
  {"ts":"2026-01-01T02:00:00Z"}
expect hourly
  {"n":1}
`)
	shows(t, nodes.Run(t, w.Dir, "test", "hours.sql", "hours.case").Must(t), "1 passed")
}

func TestTableNeedsThePrivilegeOfAnIngestor(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	config := w.Serve().Config()
	w.Apply(table + "CREATE USER clerk WITH PASSWORD 'long-enough-1' RESTRICTED; GRANT WRITE ON DOMAIN d TO clerk;")
	config.User, config.Password = "clerk", "long-enough-1"
	clerk := w.Node.DialWith(t, config)
	clerk.Use("d")
	clerk.Do("CREATE VIEW v AS SELECT * FROM orders")
	nodes.Contains(t, clerk.Refused("CREATE TABLE t (n INT) FROM FILE 'other' DECODE JSON"), "ADMIN")
}

func TestRotatedHistoryIsReported(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", order("ann", 1))
	w.Serve()
	w.Apply(shop)
	w.AwaitRows("out", 1)
	nodes.NoError(t, os.Rename(w.Path("in"), w.Path("in.1")))
	w.Append("in", order("ann", 2))
	awaitTotals(t, w.Path("out"), map[string]int{"ann": 3})
	w.Apply(edit(shop, "SUM", "COUNT"))
	awaitTotals(t, w.Path("out"), map[string]int{"ann": 1})
	shows(t, w.Exec("d", "DESCRIBE VIEW totals"), "history: incomplete", "has been rotated", "sql.history")
	shows(t, w.Node.Log(), "sql.history")
}

func TestTablesOverEndpoint(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Serve()
	program := edit(shop, "FILE 'in' FOLLOW", "ENDPOINT hook", "USE d;", `USE d;
CREATE VHOST local '127.0.0.1';
CREATE ENDPOINT hook ON local PATH '/orders' TYPE HTTP;
CREATE TABLE unread (amount BIGINT) FROM ENDPOINT hook DECODE JSON;`)
	post := func(total int) {
		t.Helper()
		response, err := http.Post("http://"+w.Node.HTTP+"/orders", "application/json", strings.NewReader(order("ann", 5)))
		nodes.NoError(t, err)
		nodes.NoError(t, response.Body.Close())
		awaitTotals(t, w.Path("out"), map[string]int{"ann": total})
	}
	w.Apply(program)
	post(5)
	shows(t, w.Apply(edit(program, "SUM", "COUNT")), "warning[sql.history_lost]", "reset VIEW totals")
	post(1)
	shows(t, w.Exec("d", "DESCRIBE VIEW totals"), "only later rows of TABLE orders")
}

func TestEndpointTableRejectsInvalidRows(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Serve()
	program := edit(shop, "FILE 'in' FOLLOW DECODE JSON", "ENDPOINT hook DECODE JSON", "USE d;",
		"USE d; CREATE VHOST local '127.0.0.1'; CREATE ENDPOINT hook ON local PATH '/orders' TYPE HTTP;")
	post := func(body string) int {
		response := nodes.Must(http.Post("http://"+w.Node.HTTP+"/orders", "application/x-ndjson", strings.NewReader(body)))
		nodes.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	mixed := "{\"amount\":\"five\"}\n" + order("ann", 5)
	w.Apply(program)
	nodes.Equal(t, post(mixed), http.StatusOK)
	w.Apply(edit(program, "hook DECODE JSON", "hook DECODE JSON ON MESSAGE ERROR LOG"))
	nodes.Equal(t, post(mixed), http.StatusBadRequest)
	nodes.Equal(t, post(order("ann", 1)), http.StatusOK)
	awaitTotals(t, w.Path("out"), map[string]int{"ann": 11})
}

func TestEndpointTableWithKeyRejectsInvalidRows(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Serve()
	const program = `CREATE DOMAIN d; USE d;
CREATE VHOST local '127.0.0.1';
CREATE ENDPOINT hook ON local PATH '/orders' TYPE HTTP;
CREATE TABLE orders (customer TEXT PRIMARY KEY, amount BIGINT, code TEXT, parsed BIGINT AS CAST(code AS BIGINT),
  positive BIGINT NOT NULL AS nullif(coalesce(amount, 1), 0)) FROM ENDPOINT hook DECODE JSON;
CREATE VIEW totals AS SELECT customer, sum(amount) AS total FROM orders GROUP BY customer;
CREATE EMITTER out FROM totals TO FILE 'out' ENCODE JSON;
START;`
	post := func(body string) int {
		response := nodes.Must(http.Post("http://"+w.Node.HTTP+"/orders", "application/x-ndjson", strings.NewReader(body)))
		nodes.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	w.Apply(program)
	nodes.Equal(t, post(order("ann", 5)), http.StatusOK)
	w.Apply(edit(program, "hook DECODE JSON", "hook DECODE JSON ON MESSAGE ERROR LOG"))
	for i, invalid := range []string{
		`{"amount":1}`, `{"customer":null}`, `{"customer":"ann","amount":"five"}`,
		`{"customer":"ann","code":"x"}`, `{"customer":"ann","amount":0}`,
	} {
		nodes.Equal(t, post(invalid+"\n"+order("bob", i+1)), http.StatusBadRequest)
		awaitTotals(t, w.Path("out"), map[string]int{"ann": 5, "bob": i + 1})
	}
	w.Apply(program)
	nodes.Equal(t, post(`{"customer":"ann","amount":7,"code":"x"}`), http.StatusOK)
	awaitTotals(t, w.Path("out"), map[string]int{"ann": 7, "bob": 5})
}

func TestDescribeNamesEmitterThatStallsSource(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", order("ann", 1))
	w.Write("blocked", "")
	w.Serve()
	w.Apply(edit(shop, "START;", "CREATE EMITTER copier FROM orders TO FILE 'blocked/out' ENCODE JSON; START;"))
	w.AwaitResponse("d", "DESCRIBE VIEW totals", "detail: it may wait for EMITTER copier")
	if err := os.Remove(w.Path("blocked")); err != nil {
		t.Fatal(err)
	}
	w.AwaitResponse("d", "DESCRIBE VIEW totals", "detail: -")
}
