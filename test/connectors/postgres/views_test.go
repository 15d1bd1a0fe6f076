// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestUpdatingViews(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, `CREATE TABLE totals (customer text PRIMARY KEY, total numeric);
		CREATE TABLE renamed (tenant int, who text, spent numeric, UNIQUE (tenant, who));
		CREATE TABLE amounts (total numeric, _copy int, PRIMARY KEY (total, _copy));
		CREATE TABLE overall (n bigint);
		CREATE TABLE foreign_rows AS SELECT generate_series(1, 2) AS n;`)
	w := nodes.NewWorkspace(t)
	w.Append("in", `{"customer":"ann","amount":1.5}`, `{"customer":"bob","amount":1.5}`, `{"amount":7}`)
	w.Serve()
	w.Apply(`CREATE DOMAIN d; USE d; CREATE CLIENT db TYPE POSTGRES CONFIG {` + addr(db.url) + `};
		CREATE TABLE orders (customer VARCHAR, amount DECIMAL(12,2)) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE VIEW totals AS SELECT customer, SUM(amount) AS total FROM orders GROUP BY customer HAVING total > 0;
		CREATE VIEW amounts AS SELECT total FROM totals;
		CREATE VIEW overall AS SELECT COUNT(*) AS n FROM orders;
		CREATE EMITTER a FROM totals TO POSTGRES db INSERT TO TABLE 'totals';
		CREATE EMITTER b FROM amounts TO POSTGRES db INSERT TO TABLE 'amounts';
		CREATE EMITTER c FROM overall TO POSTGRES db INSERT TO TABLE 'overall';
		START;`)
	await := func(table string, rows ...string) {
		t.Helper()
		db.await("SELECT * FROM "+table+" t ORDER BY t", strings.Join(rows, "\n"))
	}
	await("totals", "ann|1.50", "bob|1.50")
	await("amounts", "1.50|1", "1.50|2", "7.00|1")
	await("overall", "3")
	w.AwaitResponse("d", "DESCRIBE EMITTER a", "is null")

	w.Exec("d", `CREATE EMITTER late FROM totals TO POSTGRES db INSERT TO TABLE 'renamed'
		VALUES {'tenant' = 1, 'who' = coalesce(input.customer, ''), 'spent' = input.total}
		ON CONFLICT ('tenant', 'who') DO UPDATE`)
	await("renamed", "1||7.00", "1|ann|1.50", "1|bob|1.50")

	w.Append("in", `{"customer":"ann","amount":-1.5}`, `{"customer":"bob","amount":1}`, `{"amount":-7}`)
	w.Node.Kill()
	w.Serve()
	await("totals", "bob|2.50")
	await("renamed", "1|bob|2.50")
	await("amounts", "2.50|1")
	await("overall", "6")

	w.Exec("d", "CREATE EMITTER careless FROM overall TO POSTGRES db INSERT TO TABLE 'foreign_rows'")
	w.AwaitResponse("d", "DESCRIBE EMITTER careless", "has several")
	await("foreign_rows", "1", "2")
	db.query("TRUNCATE foreign_rows")
	await("foreign_rows", "6")
}
