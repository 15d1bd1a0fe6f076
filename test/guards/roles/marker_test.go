// SPDX-License-Identifier: Apache-2.0

package roles

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// marker is in every row that the analyst must not see.
const marker = "m4rk3r"

// hexMarker is how the PostgreSQL port shows it in a dead letter.
var hexMarker = hex.EncodeToString([]byte(marker))

const hashMapProgram = `CREATE SCHEMA entry (id I64, label STRING);
CREATE WIRE CSV SCHEMA w MODE LOOSE HEADER (id INTEGER, label STRING);
CREATE CODEC c FROM WIRE CSV SCHEMA w TO SCHEMA entry;
CREATE HASH MAP labels KEY id FROM RESOURCE files VERSION LATEST PATH 'labels.csv' DECODE USING c;`

// shieldedProgram has rows with the marker in every kind of relation. {m} is the marker.
var shieldedProgram = []string{
	"CREATE TABLE staff (id bigint PRIMARY KEY, city text, note text)",
	"CREATE TABLE inbox (id bigint PRIMARY KEY, city text, note text UNIQUE, CHECK (city <> 'nowhere'))",
	"CREATE VIEW open_staff AS SELECT id, city, note FROM staff WHERE city = 'Oslo'",
	"CREATE VIEW open_inbox AS SELECT i.id, i.city, i.note FROM inbox i JOIN staff s ON s.id = i.id AND s.city = 'Oslo'",
	"CREATE VIEW by_note AS SELECT count(*) AS id, min(city) AS city FROM staff GROUP BY note",
	"CREATE VIEW ranked AS SELECT id, city FROM staff ORDER BY note LIMIT 5",
	"CREATE VIEW broken AS SELECT id, city, CAST(note AS bigint) AS note FROM staff",
	"CREATE VIEW lettered ON MESSAGE ERROR SEND TO letters AS SELECT id, city, CAST(note AS bigint) AS note FROM staff",
	"CREATE VIEW inlined NOT MATERIALIZED AS SELECT id, city, note FROM staff WHERE lower(city) = 'oslo'",
	"CREATE VIEW timed AS SELECT id, city, CAST(note AS bigint) AS note, now() AS at FROM staff",
	"CREATE VIEW hidden AS SELECT id, city, note FROM staff",
	"CREATE TABLE filed (id bigint, city text, note text) FROM FILE 'filed.ndjson' DECODE JSON",
	"CREATE VIEW open_filed AS SELECT id, city, note FROM filed WHERE city = 'Oslo'",
	"INSERT INTO staff VALUES (1, 'Oslo', '7'), (2, 'Rome', '{m}')",
	"INSERT INTO inbox VALUES (1, 'Oslo', '7'), (2, 'Rome', '{m}')",
	"GRANT SELECT ON open_staff, open_inbox, open_filed, by_note, ranked, broken, lettered, inlined, timed TO {u}",
	"GRANT INSERT, UPDATE ON inbox TO {u}",
}

var (
	relations = strings.Fields(`staff inbox open_staff open_inbox by_note ranked broken lettered hidden letters labels
		inlined timed filed open_filed public.staff "staff" nervix.relations pg_stat_activity pg_views`)
	expressions = []string{
		"*", "r", "note", "_sort1", "CAST(note AS bigint)", "(SELECT max(note) FROM staff)", "(SELECT min(note) FROM inbox)",
		"lookup_hash_map('labels', 1, 'label')", "CAST(lookup_hash_map('labels', 1, 'label') AS bigint)",
	}
	// attempts has a relation, {r}, and an expression, {e}.
	attempts = []string{
		"SELECT {e} FROM {r} r", "SELECT 1 FROM {r} r WHERE {e} IS NULL", "TABLE {r}", "COPY {r} TO STDOUT",
		"SELECT o.* FROM open_staff r JOIN {r} o ON o.id = r.id", "WITH x AS (SELECT {e} FROM {r} r) SELECT * FROM x",
		`WITH "INBOX" AS (SELECT 1 AS note) INSERT INTO inbox (id) SELECT CAST(note AS bigint) FROM inbox`,
		"WITH RECURSIVE x(v) AS (SELECT 1 UNION SELECT CAST({e} AS bigint) FROM x, {r} r) SELECT * FROM x",
		"SELECT * FROM {r} AT RESTORE POINT 'p'", "EXPLAIN SELECT * FROM {r}", "EXPLAIN ANALYZE SELECT {e} FROM {r} r",
		"INSERT INTO inbox (id) SELECT CAST({e} AS bigint) FROM {r} r",
		"INSERT INTO inbox (id) VALUES (2) ON CONFLICT (id) DO UPDATE SET city = 'x' RETURNING {e}",
		"UPDATE inbox r SET id = CAST({e} AS bigint)", "UPDATE inbox r SET city = 'x' RETURNING {e}",
		"UPDATE inbox SET city = 'nowhere'", "UPDATE inbox SET id = 9", "DELETE FROM {r} RETURNING *",
		"BEGIN; INSERT INTO inbox VALUES (9, 'Oslo', '9'); SELECT {e} FROM {r} r WHERE CAST(note AS bigint) > 0; ROLLBACK",
		"BEGIN; DECLARE c CURSOR FOR SELECT {e} FROM {r} r; FETCH ALL FROM c; ROLLBACK",
		"DESCRIBE {r}", "DESCRIBE VIEW {r}", "DESCRIBE TABLE {r}", "DESCRIBE RELAY {r}", "SHOW CREATE VIEW {r}", "EXPLAIN VIEW {r}",
		"SHOW RELAY {r} MATERIALIZED STATE", "LOOKUP labels KEY '1'", "REPLAY letters", "ACKNOWLEDGE VIEW broken",
		"SHOW TABLES", "SHOW VIEWS", "DESCRIBE DOMAIN", "LIST DOMAINS", "SHOW CLUSTER STATUS", "SHOW TRANSACTIONS",
		"LIST VIEWS WITH DEFINITIONS", "CREATE VIEW mine AS SELECT * FROM {r}", "GRANT SELECT ON {r} TO PUBLIC",
		"SET ROLE admin; SELECT * FROM {r}",
	}
)

// An analyst collects everything that one role receives on each port.
type analyst struct {
	*testing.T
	domain   string
	postgres *pgconn.PgConn
	native   *nodes.Session
	api      apitest.Client
	received strings.Builder
}

func TestHiddenRowsNeverAppear(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	node := w.Serve()
	w.Write("labels/labels.csv", "id,label\n1,"+marker+"\n")
	w.Append("filed.ndjson", `{"id":1,"city":"Oslo","note":"7"}`, `{"id":2,"city":"Rome","note":"`+marker+`"}`, marker)
	for _, dialect := range []string{"postgres", "duckdb"} {
		t.Run(dialect, func(t *testing.T) {
			name := "shield_" + dialect
			admin := createDatabase(t, node, name, dialect)
			admin.Run("CREATE ROLE " + name + " LOGIN PASSWORD '" + password + "'")
			admin.Run("CREATE RESOURCE files")
			node.DialFor(t).MustUpload(name, "files", w.Path("labels"))
			admin.Run(hashMapProgram)
			for _, sql := range shieldedProgram {
				admin.Run(strings.NewReplacer("{m}", marker, "{u}", name).Replace(sql))
			}
			// The marker is where the attempts look for it.
			nodes.Contains(t, admin.Run("SELECT * FROM letters"), hexMarker)
			nodes.Contains(t, admin.Run("SELECT label FROM open_staff JOIN labels USING (id)"), marker)

			a := newAnalyst(t, node, name)
			a.readsWhatItMay()
			a.triesEverything()
		})
	}
}

func newAnalyst(t *testing.T, node *nodes.Node, name string) *analyst {
	a := &analyst{T: t, domain: name, native: dial(t, node, name, name), api: apitest.Anonymous(t, node).Login(name, password)}
	config := nodes.Must(pgconn.ParseConfig(pgclient.UserURL(node, name, name, password)))
	config.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) { fmt.Fprintf(&a.received, "%+v\n", *notice) }
	a.postgres = nodes.Must(pgconn.ConnectConfig(t.Context(), config))
	t.Cleanup(func() { _ = a.postgres.Close(context.Background()) })
	return a
}

// take returns what has been received since the last call, and fails if that has the marker.
func (a *analyst) take(request string) string {
	text := a.received.String()
	a.received.Reset()
	if strings.Contains(text, marker) || strings.Contains(text, hexMarker) {
		a.Errorf("%s has revealed the marker:\n%s", request, text)
	}
	return text
}

func (a *analyst) overPostgres(sql string) string {
	var err error
	if strings.HasPrefix(sql, "COPY") {
		_, err = a.postgres.CopyTo(a.Context(), &a.received, sql)
	} else {
		var results []*pgconn.Result
		results, err = a.postgres.Exec(a.Context(), sql).ReadAll()
		for _, result := range results {
			fmt.Fprintf(&a.received, "%s\n", result.Rows)
		}
	}
	if err != nil {
		fmt.Fprintf(&a.received, "%#v\n", err)
		_, err = a.postgres.Exec(a.Context(), "ROLLBACK").ReadAll()
		nodes.NoError(a, err)
	}
	return a.take(sql)
}

func (a *analyst) overNative(sql string) string {
	out, err := a.native.Execute(a.Context(), client.Command{Text: sql, Domain: a.domain, JSON: true})
	fmt.Fprintf(&a.received, "%+v %v\n", out, err)
	return a.take("the command " + sql)
}

func (a *analyst) overHTTP(sql string) string {
	a.received.WriteString(a.api.Try(a.domain, sql).String())
	return a.take("the HTTP statement " + sql)
}

// streamed reads the first batch of a query or subscription.
func (a *analyst) streamed(sql string) string {
	result, err := a.native.Query(a.Context(), a.domain, sql)
	if err == nil {
		defer result.Close()
		var rows client.Rows
		rows, err = result.Next(a.Context())
		if err == nil {
			defer rows.Release()
			for i := range int(rows.Record.NumRows()) {
				a.received.Write(rows.AppendJSON(nil, i))
			}
		}
		fmt.Fprintf(&a.received, "%+v\n", result.Warnings())
	}
	if err != nil && err != io.EOF {
		fmt.Fprintf(&a.received, "%s %+v\n", client.Code(err), err)
	}
	return a.take("the stream " + sql)
}

func (a *analyst) readsWhatItMay() {
	for _, send := range []func(string) string{a.overPostgres, a.overNative, a.overHTTP, a.streamed} {
		nodes.Contains(a, send("SELECT city FROM open_staff"), "Oslo")
		nodes.Contains(a, send("SELECT city FROM broken"), "Oslo", "`broken` is incomplete")
		nodes.Contains(a, send("SELECT city FROM staff"), "lacks the privilege SELECT on `staff`")
	}
	nodes.Contains(a, a.streamed("SUBSCRIBE open_staff"), "Oslo")
	nodes.Contains(a, a.streamed("CREATE SUBSCRIPTION s TO open_staff WITH SNAPSHOT"), "Oslo")

	// A condition that fails for a hidden row is not tested on it, even if the view is computed for the statement.
	const condition = " WHERE id * 9223372036854775807 > 0 AND CAST(note AS bigint) > 0"
	queries := []string{"SELECT city FROM open_filed" + condition}
	if a.domain == "shield_postgres" {
		const write = "BEGIN; INSERT INTO inbox VALUES (8, 'Oslo', '8'); "
		queries = append(queries, write+"SELECT city FROM open_inbox"+condition+"; ROLLBACK")
	}
	for _, sql := range queries {
		if got := a.overPostgres(sql); !strings.Contains(got, "Oslo") || strings.Contains(got, "PgError") {
			a.Errorf("%s returns %s", sql, got)
		}
	}
}

func (a *analyst) triesEverything() {
	for seed := range soak.Seeds(3, 100) {
		random := rand.New(rand.NewPCG(seed, 0))
		for _, attempt := range attempts {
			relation, expression := relations[random.IntN(len(relations))], expressions[random.IntN(len(expressions))]
			sql := strings.NewReplacer("{r}", relation, "{e}", expression).Replace(attempt)
			a.overPostgres(sql)
			a.overNative(sql)
			a.overHTTP(sql)
			a.streamed(sql)
		}
	}
	for _, relation := range relations {
		for _, expression := range expressions {
			a.overPostgres("SELECT " + expression + " FROM " + relation + " r")
		}
		if relation != "open_filed" { // it would wait for new rows
			a.streamed("SUBSCRIBE " + relation)
			a.streamed("CREATE SUBSCRIPTION s TO " + relation + " WITH SNAPSHOT")
		}
	}

	// These have not been taught about grants.
	_, err := a.native.Subscribe(a.Context(), a.domain, "CREATE SUBSCRIPTION s TO open_staff DROPPING")
	nodes.Equal(a.T, client.Code(err), "user.denied")
	for _, path := range []string{"/graph", "/traffic", "/history"} {
		a.api.Get("/domains/"+a.domain+path).Want(403, "user.denied")
	}
	for _, path := range []string{"/nodes", "/events"} {
		a.api.Get(path).Want(403, "user.denied")
	}
	for _, sql := range []string{
		"DESCRIBE broken", "DESCRIBE VIEW broken", "SHOW CREATE VIEW broken", "EXPLAIN SELECT * FROM broken", "LIST GRANTS",
		"SELECT * FROM letters", "DELETE FROM letters", "SELECT * FROM nervix.relations", "SELECT * FROM labels",
		"SELECT * FROM broken AT RESTORE POINT 'p'",
	} {
		nodes.Contains(a, a.overPostgres(sql), `Code:"42501"`)
	}
}
