// SPDX-License-Identifier: Apache-2.0

// Package dbt_test builds a project with the real dbt, on Nervix and on PostgreSQL.
package dbt_test

import (
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/dbt"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

const contents = `SELECT * FROM customers ORDER BY id; SELECT * FROM orders ORDER BY id;
	SELECT * FROM totals ORDER BY id; SELECT * FROM statuses ORDER BY status; SELECT total FROM totals WHERE name = 'Ann';
	SELECT relname, relkind, (SELECT count(*) FROM pg_index WHERE indrelid = c.oid) FROM pg_class c
	WHERE relnamespace = 'public'::regnamespace AND relkind <> 'i' ORDER BY 1`

func TestBuild(t *testing.T) {
	p := dbt.Open(t, "testdata/shop")
	reference := servers.Postgres(t).URL
	node := nodes.Start(t, nodes.Options{})
	shop := pgclient.CreateDatabase(t, node, "shop")
	shop.Run("CREATE USER dbt WITH PASSWORD 'p' RESTRICTED")
	shop.Run("GRANT WRITE ON DOMAIN shop TO dbt")
	ours := pgclient.UserURL(node, "shop", "dbt", "p")

	// The second build truncates the seeds, swaps the views, and refreshes a materialized view.
	wantResults := []string{p.Run(reference, "build"), p.Run(reference, "build")}
	wantContents := pgclient.Connect(t, reference).Run(contents)
	for i, want := range wantResults {
		if got := p.Run(ours, "build"); got != want {
			t.Errorf("build %d reported\n%s\nwant\n%s", i+1, got, want)
		}
		shop.Expect(contents, wantContents)
	}
	if soak.On() {
		p.Run(ours, "build", "--full-refresh")
		shop.Expect(contents, wantContents)
	}

	// Unlike in PostgreSQL, a materialized view follows its tables.
	shop.Run("INSERT INTO raw_orders VALUES (5, 3, 'paid', 4, '2026-03-04')")
	shop.Expect("SELECT total FROM totals WHERE name = 'Zoë'", "4.00")

	if !soak.On() {
		return
	}

	// The materialization of the manual changes a model without dropping its readers.
	p.AddStreamingView()
	shop.Run("CREATE VIEW reader AS SELECT sum(n) AS n FROM statuses")
	p.Write("models/statuses.sql", `{{ config(materialized='streaming_view') }}
		select status, count(*) as n from {{ ref('raw_orders') }} where amount > 1 group by status`)
	p.Run(ours, "run", "--select", "statuses")
	shop.Expect("SELECT n FROM reader", "4")
}

// The second build swaps the tables, and merges new rows into the incremental model and the snapshot.
func TestTablesInTwoSchemas(t *testing.T) {
	soak.Only(t, "it runs dbt four times")
	p := dbt.Open(t, "testdata/warehouse")
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	pgclient.CreateDatabase(t, node, "warehouse")
	reference := servers.Postgres(t)
	pgclient.Connect(t, reference.URL).Run("CREATE DATABASE warehouse")
	build := func(address string) string {
		return p.Run(address, "build") + "\n" + pgclient.Connect(t, address).Run(`
			SELECT * FROM public_marts.daily ORDER BY day; SELECT id, day FROM public_marts.latest ORDER BY id;
			SELECT id, amount, dbt_valid_to IS NULL FROM public.history ORDER BY 1, 3;
			SELECT table_schema, table_name, table_type FROM information_schema.tables
			WHERE table_schema LIKE 'public%' ORDER BY 1, 2`)
	}
	for _, rows := range []string{
		"1,5,2026-03-01 23:30:00Z\n2,7,2026-03-01 10:00:00Z", "2,9,2026-03-04 10:00:00Z\n3,1,2026-03-04 11:00:00Z",
	} {
		p.Write("seeds/raw_orders.csv", "id,amount,at\n"+rows+"\n")
		nodes.Equal(t, build(pgclient.URL(node, "warehouse")), build("postgresql://test@"+reference.Addr+"/warehouse"))
	}
}
