// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

const createTickets = "CREATE TABLE tickets (id int PRIMARY KEY, team text, due date);" +
	"INSERT INTO tickets VALUES (1, 'a', '2000-01-01'), (2, 'a', '2200-01-01'), (3, 'b', '2000-01-01')"

func expectFailure(t *testing.T, conn *pgclient.Conn, sql, part string) {
	t.Helper()
	_, err := conn.Try(sql)
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("%s: got %v, want an error with %q", sql, err, part)
	}
}

func TestComputedViewHasANoticeAndNoChanges(t *testing.T) {
	node, conn, _ := twoSessions(t)
	conn.Run(createTickets)
	var notices string
	config := nodes.Must(pgx.ParseConfig(pgclient.URL(node, "shop")))
	config.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) { notices += notice.Severity + " " + notice.Message }
	noticing := nodes.Must(pgx.ConnectConfig(t.Context(), config))
	defer noticing.Close(t.Context())

	nodes.Must(noticing.Exec(t.Context(), "CREATE VIEW plain NOT MATERIALIZED AS SELECT id FROM tickets"))
	nodes.Must(noticing.Exec(t.Context(), "CREATE VIEW sorted AS SELECT id, due FROM tickets ORDER BY due"))
	nodes.Equal(t, notices, "")
	nodes.Must(noticing.Exec(t.Context(), "CREATE VIEW unsorted AS SELECT id FROM tickets ORDER BY due"))
	nodes.Contains(t, notices, "its readers do not get that order")
	nodes.Must(noticing.Exec(t.Context(), "CREATE VIEW late AS SELECT id, due < current_date AS late FROM tickets"))
	nodes.Contains(t, notices, "NOTICE VIEW late stores no rows and is computed when it is read")
	nodes.Contains(t, conn.Run("DESCRIBE VIEW late"), "when it is read")

	for view, reason := range map[string]string{"plain": "it is NOT MATERIALIZED", "late": "cannot be maintained"} {
		expectFailure(t, conn, "SUBSCRIBE "+view, reason)
		expectFailure(t, conn, "CREATE EMITTER e FROM "+view+" TO FILE 'out.ndjson' ENCODE JSON", reason)
	}
	expectFailure(t, conn, "CREATE INDEX ON plain (id)", "stores no rows")
	expectFailure(t, conn, "CREATE VIEW v PARALLELISM 2 NOT MATERIALIZED AS SELECT id FROM tickets", "NOT MATERIALIZED with")

	// An emitter keeps its view maintained.
	conn.Run("CREATE VIEW followed AS SELECT id FROM plain")
	conn.Run("CREATE EMITTER e FROM followed TO FILE 'out.ndjson' ENCODE JSON")
	expectFailure(t, conn, "CREATE OR REPLACE VIEW plain AS SELECT id + (current_date - due) AS id FROM tickets",
		"VIEW followed has no changes to follow")

	// The rows of a stream are gone once they have passed.
	conn.Run("CREATE TABLE clicks (id int) FROM FILE 'clicks*.ndjson' DECODE JSON")
	expectFailure(t, conn, "CREATE VIEW v NOT MATERIALIZED AS SELECT id FROM clicks", "stores no rows")
}

func TestMaintainedViewInlinesAViewThatIsNotMaterialized(t *testing.T) {
	for _, dialect := range []string{"postgres", "duckdb"} {
		w := nodes.NewWorkspace(t)
		node := w.Serve("--default-dialect=" + dialect)
		conn := pgclient.CreateDatabase(t, node, "shop")
		conn.Run(createTickets)
		conn.Run("CREATE VIEW staged NOT MATERIALIZED AS SELECT id, upper(team) AS team FROM tickets WHERE id > 1")
		conn.Run("CREATE MATERIALIZED VIEW sizes AS SELECT team, count(*) AS n FROM staged GROUP BY team")
		conn.Run("CREATE VIEW tree AS WITH RECURSIVE r AS (SELECT n FROM sizes UNION SELECT n - 1 FROM r WHERE n > 0) FROM r")
		conn.Run("INSERT INTO tickets VALUES (4, 'b', NULL)")
		conn.Expect("SELECT * FROM sizes ORDER BY team", "A|1\nB|2")

		conn.Run("CREATE OR REPLACE VIEW staged NOT MATERIALIZED AS SELECT id, upper(team) AS team FROM tickets")
		conn.Expect("SELECT * FROM sizes ORDER BY team", "A|2\nB|2")

		// The definitions survive a crash, and their export changes nothing.
		node.Kill()
		conn = pgclient.Connect(t, pgclient.URL(node.Restart(), "shop"))
		conn.Run("DELETE FROM tickets WHERE id = 1")
		conn.Expect("SELECT * FROM sizes ORDER BY team", "A|1\nB|2")
		conn.Expect("SELECT count(*) FROM staged, tree", "9")
		nodes.Contains(t, conn.Run("SHOW CREATE VIEW staged"), "staged NOT MATERIALIZED AS")
	}
}

func TestComputedViewShieldsItsInputs(t *testing.T) {
	node, admin, _ := twoSessions(t)
	admin.Run("CREATE TABLE notes (id int PRIMARY KEY, body text); INSERT INTO notes VALUES (1, '7'), (2, 'secret')")
	admin.Run("CREATE ROLE analyst LOGIN PASSWORD 'p'")
	views := map[string]string{
		"plain": "NOT MATERIALIZED AS SELECT id, body FROM notes WHERE id % 2 = 1",
		"timed": "AS SELECT id, body, now() AS at FROM notes WHERE id % 2 = 1",
		"tree":  "AS WITH RECURSIVE r AS (SELECT id, body FROM notes WHERE id = 1 UNION SELECT * FROM r) SELECT * FROM r",
	}
	for name, definition := range views {
		admin.Run("CREATE VIEW " + name + " " + definition)
		admin.Run("CREATE VIEW over_" + name + " AS SELECT id, body, current_date AS day FROM " + name)
		admin.Run("GRANT SELECT ON over_" + name + " TO analyst")
	}
	analyst := pgclient.Connect(t, pgclient.UserURL(node, "shop", "analyst", "p"))
	for name := range views {
		analyst.Expect("SELECT id FROM over_"+name+" WHERE body::int > 0", "1")
		analyst.ExpectError("SELECT * FROM "+name, "42501")
		analyst.ExpectError("SELECT * FROM over_"+name+", notes", "42501")
	}
}
