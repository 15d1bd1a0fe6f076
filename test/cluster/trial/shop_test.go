// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"
	"path/filepath"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// applicationTables are those of testdata/application, with the first rows of each clerk.
var applicationTables = fmt.Sprintf(`
	CREATE TABLE progress (id bigint PRIMARY KEY, step bigint NOT NULL);
	CREATE TABLE accounts (id bigint PRIMARY KEY, cents bigint NOT NULL);
	CREATE TABLE orders (
		id bigint PRIMARY KEY, account bigint, product bigint, shop bigint, amount numeric(12,2), status text);
	CREATE TABLE payments (id bigint PRIMARY KEY, account bigint, shop bigint, cents bigint, paid_at timestamptz);
	INSERT INTO progress SELECT n, 0 FROM generate_series(0, %[1]d - 1) g(n);
	INSERT INTO accounts SELECT n, 0 FROM generate_series(0, %[2]d - 1) g(n);
	INSERT INTO orders SELECT n, n %% 100, n %% 200, n %% 8, n %% 97, 'new'
		FROM generate_series(%[1]d, %[1]d + %[2]d - 1) g(n);
`, clerkCount, clerkCount*rowsPerClerk)

// retention is how long payments stay.
const retention = "INTERVAL '2' MINUTE"

// hitsQuery has the only copy of its totals once the files of clicks are deleted.
const hitsQuery = "SELECT page, count(*) AS n, sum(id) AS ids FROM clicks GROUP BY page"

// salesEmitter copies a dbt model to the warehouse.
const salesEmitter = `CREATE EMITTER to_warehouse FROM sales_0
	TO POSTGRES warehouse INSERT TO TABLE 'sales' MODE EXACTLY ONCE`

// createShop defines the database of the first team. The load keeps the size of every table and view.
func (tr *trial) createShop() {
	tr.createClients("shop")
	tr.execOnBoth("shop", nodes.Statements(applicationTables)...)
	tr.relations["shop"] = []string{"progress", "accounts", "orders", "payments", "erp_products"}
	tr.exec(tr.adminURL("shop"),
		fmt.Sprintf("CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = '%s'}", tr.kafka.Addr),
		clicksTable+" FROM FILE '"+clicksPattern+"' FOLLOW DECODE CSV")
	tr.exec(tr.engineerURL("shop"),
		"CREATE MIRROR erp FROM POSTGRES erp SLOT 'shop' PUBLICATION 'everything' TABLES ('products')",
		readingsTable+" FROM KAFKA broker TOPIC 'readings' OFFSET BY DOMAIN DECODE JSON")
	tr.createView("shop", "balances", "SELECT id % 10 AS branch, sum(cents)::bigint AS cents FROM accounts GROUP BY 1")
	tr.createView("shop", "order_facts", "SELECT id, product, shop, amount FROM orders")
	tr.createView("shop", "hits", hitsQuery)
	tr.createGuest()
	tr.project.AddStreamingView()
	tr.createModels(0, len(modelKinds)) // the previous release is slow to create many views
	tr.exec(tr.warehouse.URL, "CREATE TABLE sales (shop bigint PRIMARY KEY, n bigint, total numeric)")
	tr.exec(tr.engineerURL("shop"),
		salesEmitter,
		"CREATE EMITTER to_broker FROM balances TO KAFKA broker TOPIC 'balances' ENCODE JSON")
}

// createGuest adds a view over wasm/guest/c/counter.c.
func (tr *trial) createGuest() {
	dir := tr.t.TempDir()
	module := nodes.ReadFile(tr.t, "../../../wasm/guest/testdata/c_counter.wasm")
	nodes.WriteFile(tr.t, filepath.Join(dir, "counter.wasm"), module)
	s := tr.Nodes[0].DialDomain("shop")
	defer s.Close()
	s.Do("CREATE RESOURCE guests")
	s.MustUpload("shop", "guests", dir)
	s.Do(`CREATE FUNCTION numbered RETURNS TABLE (
		location VARCHAR, date TIMESTAMP, temp_max DOUBLE, days BIGINT NOT NULL, mean DOUBLE NOT NULL
	) LANGUAGE WASM USING RESOURCE guests VERSION LATEST FILE 'counter.wasm'`)
	tr.createGuestView("last_readings", "max(date)::timestamp AS latest")
}

// createGuestView aggregates the guest's results by location. Its column days numbers the rows.
func (tr *trial) createGuestView(name, aggregates string) {
	const view = "CREATE VIEW %s AS SELECT location, %s FROM %s GROUP BY location"
	tr.exec(tr.engineerURL("shop"), fmt.Sprintf(view, name, aggregates, "numbered(readings PARTITION BY location)"))
	tr.reference.Run(fmt.Sprintf(view, name, aggregates,
		"(SELECT *, row_number() OVER (PARTITION BY location) AS days FROM readings) r"))
	tr.relations["shop"] = append(tr.relations["shop"], name)
}
