// SPDX-License-Identifier: Apache-2.0

package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

const catalogQueries = "../../../host/query/pgcatalog/testdata/queries"

// runScript runs the catalogQueries, each after a call of prepare.
func runScript(t *testing.T, conn *pgclient.Conn, prepare func(sql string) string) {
	datadriven.RunTest(t, catalogQueries, func(t *testing.T, d *datadriven.TestData) string {
		sql := prepare(d.Input)
		rows, err := conn.Try(sql)
		if err != nil {
			t.Log(err)
			return pgclient.State(err)
		}
		var header []string
		for _, f := range nodes.Must(conn.PgConn().Prepare(t.Context(), "", sql, nil)).Fields {
			header = append(header, fmt.Sprint(f.Name, ":", f.DataTypeOID))
		}
		return strings.Join(header, " ") + "\n" + rows
	})
}

// The expected results come from PostgreSQL. With -rewrite, this test updates them.
func TestExpectedResultsArePostgreSQLs(t *testing.T) {
	runScript(t, pgclient.Connect(t, servers.Postgres(t).URL), func(sql string) string { return sql })
}

// The database has DuckDB's dialect, so each query gets PostgreSQL's only because it names a relation of the catalog.
func TestCatalogQueries(t *testing.T) {
	conn := pgclient.CreateDatabase(t, nodes.NewWorkspace(t).Serve("--default-dialect=duckdb"), "shop")
	runScript(t, conn, func(sql string) string {
		const prefix = "WITH RECURSIVE unused AS (SELECT FROM pg_am)"
		if rest, ok := strings.CutPrefix(sql, "WITH RECURSIVE"); ok {
			return prefix + "," + rest
		}
		return prefix + " " + sql
	})
}

func TestCatalogFunctionsBesideTables(t *testing.T) {
	node := nodes.NewWorkspace(t).Serve()
	admin := pgclient.Connect(t, pgclient.URL(node, "postgres"))
	for dialect, quotient := range map[string]string{"duckdb": "3.5", "postgres": "3"} {
		admin.Run("CREATE DATABASE of_" + dialect + " DIALECT " + dialect)
		conn := pgclient.Connect(t, pgclient.URL(node, "of_"+dialect))
		conn.Run("CREATE TABLE notes (name text PRIMARY KEY, note text); INSERT INTO notes VALUES ('v', 'kept')")
		conn.Run("CREATE VIEW v AS SELECT note FROM notes")
		conn.Expect("SELECT pg_get_viewdef(oid), oid::regclass, note FROM pg_class JOIN notes ON name = relname",
			" SELECT note FROM notes;|v|kept")
		conn.Expect("SELECT name::regclass::text FROM notes WHERE to_regclass(name) IS NOT NULL", "v")
		conn.Expect("SELECT 7 / 2, pg_get_userbyid(10) FROM pg_stat_activity LIMIT 1", quotient+"|admin")
		conn.ExpectError("SELECT note::regclass FROM notes", "42P01")
		conn.ExpectError("SELECT set_config('a.b', note, false) FROM notes", "0A000")
	}
}

func TestNamesAndOIDsInTables(t *testing.T) {
	compareInDialect(t, map[string]client{"names": func(t *testing.T, address string) string {
		conn := pgclient.Connect(t, address)
		conn.Run("CREATE TABLE t (n name PRIMARY KEY, o oid, ns name[])")
		conn.Run("CREATE VIEW v AS SELECT n, length(n) AS bytes, o FROM t WHERE n LIKE 'a%'")
		conn.Run("INSERT INTO t VALUES ('a', 1, '{x}'), ('" + strings.Repeat("a", 70) + "', -1, NULL)")
		conn.Run("INSERT INTO t VALUES (repeat('é', 40), '7', '{}')")
		_, err := conn.Exec(t.Context(), "INSERT INTO t (n) VALUES ($1)", strings.Repeat("b", 70))
		nodes.NoError(t, err)
		copied := strings.NewReader(strings.Repeat("c", 70) + "\t-2\n")
		_, err = conn.PgConn().CopyFrom(t.Context(), copied, "COPY t (n, o) FROM STDIN")
		nodes.NoError(t, err)
		conn.ExpectError("INSERT INTO t VALUES ('z', 4294967296)", "22003")
		return conn.Run(`SELECT * FROM t ORDER BY n; SELECT * FROM v ORDER BY 1;
			SELECT max(n), max(o), count(*) FILTER (WHERE n = 'a'::text OR o > 5), string_agg(n, '' ORDER BY n) FROM t;
			SELECT attname, atttypid FROM pg_attribute WHERE attrelid IN ('t'::regclass, 'v'::regclass)
			AND attnum > 0 ORDER BY 1`)
	}})
}

// readCatalog reads the rows that describe the tables of schema.sql.
func readCatalog(t *testing.T, address string) string {
	return pgclient.Connect(t, address).Run(`
		SELECT * FROM information_schema.tables WHERE table_schema = 'public' ORDER BY 3;
		SELECT * FROM information_schema.columns WHERE table_schema = 'public' ORDER BY 3, 5;
		SELECT * FROM information_schema.table_constraints
			WHERE table_schema = 'public' AND constraint_type <> 'CHECK' ORDER BY 3;
		SELECT * FROM information_schema.key_column_usage WHERE table_schema = 'public' ORDER BY 3, 8;
		SELECT * FROM information_schema.constraint_column_usage WHERE table_schema = 'public' ORDER BY 3, 4;
		SELECT * FROM information_schema.schemata WHERE schema_name = 'public';
		SELECT * FROM pg_tables WHERE schemaname = 'public' ORDER BY 2;
		SELECT * FROM pg_indexes WHERE schemaname = 'public' ORDER BY 3;
		SELECT indexrelid::regclass, indkey, indkey[0], indoption, indcollation FROM pg_index
			WHERE indrelid = 'public.kinds'::regclass;
		SELECT DISTINCT ev_class::regclass, refobjid::regclass, deptype FROM pg_rewrite r JOIN pg_depend ON objid = r.oid
			WHERE ev_class = 'totals'::regclass AND (deptype = 'i' OR refobjid <> ev_class) ORDER BY 3;
		SELECT oid, typname, typlen, typbyval, typtype, typcategory, typelem, typarray, typinput, typsend, typalign
			FROM pg_type WHERE oid IN (SELECT atttypid FROM pg_attribute WHERE attrelid = 'kinds'::regclass AND attnum > 0)
			ORDER BY 1`)
}

func TestCatalogShowsWhatTheUserMaySee(t *testing.T) {
	node := nodes.NewWorkspace(t).Serve()
	pgclient.CreateDatabase(t, node, "payroll").Run("CREATE TABLE salaries (id INT PRIMARY KEY)")
	admin := pgclient.CreateDatabase(t, node, "shop")
	for _, statement := range []string{
		`CREATE TABLE cards (id INT, pin TEXT NOT NULL SENSITIVE, "user" TEXT, CONSTRAINT card_key PRIMARY KEY (id))`,
		"CREATE MATERIALIZED VIEW holders AS SELECT user FROM cards",
		"CREATE UDF twice WITH NSPL_1 ARGS (n I64) RETURNS I64 CODE 'n * 2'",
		"CREATE USER clerk WITH PASSWORD 'a long one' RESTRICTED",
		"GRANT READ ON DOMAIN shop TO clerk",
	} {
		admin.Run(statement)
	}
	const (
		shared     = "SELECT datname FROM pg_database ORDER BY 1; SELECT rolname, rolsuper, rolpassword FROM pg_roles ORDER BY 1"
		relations  = "SELECT relname, relkind FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1"
		privileges = "SELECT has_table_privilege('cards', 'SELECT'), has_table_privilege(user, 'cards', 'INSERT')"
	)
	admin.Expect(shared, "payroll\npostgres\nshop\nadmin|t|********\nclerk|f|********")
	admin.Expect(privileges, "t|t")
	admin.Run("SELECT * FROM cards, pg_class")
	admin.Run("DELETE FROM cards WHERE id IN (SELECT oid FROM pg_class)")
	admin.Run("SELECT version(), id FROM cards")
	admin.ExpectError("SELECT * FROM pg_catalog.pg_authid", "42P01")

	clerk := pgclient.Connect(t, pgclient.UserURL(node, "shop", "clerk", "a long one"))
	clerk.Expect(shared, "postgres\nshop\nclerk|f|********")
	clerk.Expect(privileges, "f|f")
	clerk.Expect(relations, "card_key|i\ncards|r\nholders|m")
	clerk.Expect("SELECT to_regclass('payroll.public.salaries'), to_regrole('admin')", "NULL|NULL")
	clerk.Expect(`SELECT table_name, column_name, is_nullable FROM information_schema.columns
		WHERE table_schema = 'public' ORDER BY 1, 2`, "cards|id|NO\ncards|pin|YES\ncards|user|YES\nholders|user|YES")
	clerk.Expect("SELECT definition FROM pg_matviews", " SELECT user FROM cards;")
	clerk.Expect("SELECT pg_get_function_arguments(oid), pg_get_function_result(oid) FROM pg_proc WHERE proname = 'twice'",
		"n bigint|bigint")
	pgclient.Connect(t, pgclient.UserURL(node, "postgres", "clerk", "a long one")).Expect(relations, "")

	admin.Run("REVOKE READ ON DOMAIN shop FROM clerk")
	clerk.ExpectError(relations, "42501")
}

func TestInformationSchemaFollowsTheDialect(t *testing.T) {
	node := nodes.NewWorkspace(t).Serve()
	admin := pgclient.CreateDatabase(t, node, "shop")
	for dialect, want := range map[string]string{"postgres": "sales", "duckdb": "sales\ntotals"} {
		admin.Run("CREATE DATABASE in_" + dialect + " DIALECT " + dialect)
		conn := pgclient.Connect(t, pgclient.URL(node, "in_"+dialect))
		conn.Run("CREATE TABLE sales (amount int); CREATE MATERIALIZED VIEW totals AS SELECT count(*) AS n FROM sales")
		for _, relation := range []string{"tables", "columns"} {
			conn.Expect("SELECT table_name FROM information_schema."+relation+" WHERE table_schema = 'public' ORDER BY 1", want)
		}
		conn.Expect("SELECT relkind FROM pg_class WHERE relname = 'totals'", "m")
	}
}
