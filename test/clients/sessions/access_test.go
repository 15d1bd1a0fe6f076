// SPDX-License-Identifier: Apache-2.0

package sessions

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// fetchPortal reads one row of a portal, which it first creates if text is set. It returns the row or the SQLSTATE.
func fetchPortal(t *testing.T, c *pgclient.Conn, name, text string) (result string) {
	frontend := c.PgConn().Frontend()
	if text != "" {
		frontend.Send(&pgproto3.Parse{Query: text})
		frontend.Send(&pgproto3.Bind{DestinationPortal: name})
	}
	frontend.Send(&pgproto3.Execute{Portal: name, MaxRows: 1})
	frontend.Send(&pgproto3.Sync{})
	nodes.NoError(t, frontend.Flush())
	for {
		switch m := nodes.Must(c.PgConn().ReceiveMessage(t.Context())).(type) {
		case *pgproto3.DataRow:
			result += string(m.Values[0])
		case *pgproto3.ErrorResponse:
			result += m.Code
		case *pgproto3.ReadyForQuery:
			return result
		}
	}
}

func TestSuspendedPortals(t *testing.T) {
	t.Parallel()
	n := nodes.NewWorkspace(t).Serve()
	admin := pgclient.CreateDatabase(t, n, "d")
	admin.Run("CREATE TABLE t (id BIGINT PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)")
	admin.Run("CREATE USER sue WITH PASSWORD '" + password + "' RESTRICTED; GRANT ROWS ON DOMAIN d TO sue")
	user := pgclient.Connect(t, pgclient.UserURL(n, "d", "sue", password))
	const query = "SELECT id FROM t ORDER BY id"

	user.Run("BEGIN; SAVEPOINT earlier; DECLARE c CURSOR FOR " + query)
	for name, text := range map[string]string{"read": query, "moved": query, "fetched": "FETCH ALL FROM c"} {
		nodes.Equal(t, fetchPortal(t, user, name, text), "1")
	}
	user.Run("SAVEPOINT s")
	nodes.Equal(t, fetchPortal(t, user, "undone", query), "1")
	user.Run("ROLLBACK TO s")
	nodes.Equal(t, fetchPortal(t, user, "read", ""), "2")
	nodes.Equal(t, fetchPortal(t, user, "undone", ""), "34000")

	admin.Run("REVOKE ROWS ON DOMAIN d FROM sue")
	for _, name := range []string{"read", "fetched"} {
		user.Run("ROLLBACK TO s")
		nodes.Equal(t, fetchPortal(t, user, name, ""), "42501")
	}
	user.Run("ROLLBACK TO s")
	user.ExpectError("MOVE 1 IN moved", "42501")
}

// asyncpg binds the portal of a cursor at once, and executes it at the first fetch.
func TestPortalBelongsToSavepointOfBind(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.NewWorkspace(t).Serve(), "d")
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)")
	bind := func(name, text string) { // the next request sends it
		c.PgConn().Frontend().Send(&pgproto3.Parse{Query: text})
		c.PgConn().Frontend().Send(&pgproto3.Bind{DestinationPortal: name})
	}
	c.Run("BEGIN")
	for _, name := range []string{"before write", "after write", "after rollback"} {
		bind(name, "SELECT id FROM t ORDER BY id")
	}
	c.Run("SAVEPOINT s")
	bind("unstarted", "DELETE FROM t RETURNING id")
	nodes.Equal(t, fetchPortal(t, c, "before write", ""), "1")
	c.Run("INSERT INTO t VALUES (4)")
	nodes.Equal(t, fetchPortal(t, c, "after write", ""), "1")
	c.Run("ROLLBACK TO s")
	nodes.Equal(t, fetchPortal(t, c, "after rollback", ""), "1")

	for name, want := range map[string]string{
		"before write": "2", "after rollback": "2", "after write": "34000", "unstarted": "34000",
	} {
		c.Run("ROLLBACK TO s")
		nodes.Equal(t, name+": "+fetchPortal(t, c, name, ""), name+": "+want)
	}
}

// Two tables differ only in their sensitive keys, so their subscribers must get the same.
func TestSubscriptionsHideTheOrderOfKeys(t *testing.T) {
	t.Parallel()
	n := nodes.NewWorkspace(t).Serve()
	writer := pgclient.CreateDatabase(t, n, "d")
	follow := func(table, key string) (changes []string) {
		writer.Run("CREATE TABLE " + table + " (pin BIGINT SENSITIVE, n BIGINT, PRIMARY KEY (pin))")
		writer.Run("INSERT INTO " + table + " SELECT " + key + ", i FROM generate_series(1, 50) g(i)")
		reader := pgclient.Connect(t, pgclient.URL(n, "d")).PgConn()
		rows := reader.ExecParams(t.Context(), "SUBSCRIBE "+table, nil, nil, nil, nil)
		readEpoch := func() {
			for rows.NextRow() && string(rows.Values()[1]) != "commit" {
				changes = append(changes, fmt.Sprintf("%s", rows.Values()[1:]))
			}
		}
		readEpoch()
		writer.Run("UPDATE " + table + " SET n = n + 1")
		readEpoch()
		return changes
	}
	changes := follow("rising", "i")
	nodes.Equal(t, len(changes), 150)
	nodes.Contains(t, changes[99], "delete")
	nodes.Contains(t, changes[100], "insert")
	nodes.Equal(t, fmt.Sprint(follow("falling", "-i")), fmt.Sprint(changes))
}

func TestSubscriptionsHideTheOrderOfIndexes(t *testing.T) {
	t.Parallel()
	c := pgclient.CreateDatabase(t, nodes.NewWorkspace(t).Serve(), "d")
	snapshot := func(table, pin string) (ids []string) {
		c.Run("CREATE TABLE " + table + " (id BIGINT PRIMARY KEY, city BIGINT, pin BIGINT SENSITIVE)")
		c.Run("CREATE INDEX by_" + table + " ON " + table + " (city, pin)")
		c.Run("INSERT INTO " + table + " SELECT i, 1, " + pin + " FROM generate_series(1, 600) g(i)")
		c.Run("BEGIN; DECLARE c CURSOR FOR SUBSCRIBE " + table + " WHERE city = 1")
		for _, row := range c.PgConn().ExecParams(t.Context(), "FETCH 600 FROM c", nil, nil, nil, nil).Read().Rows {
			ids = append(ids, string(row[2]))
		}
		c.Run("COMMIT")
		return ids
	}
	ids := snapshot("rising", "i")
	nodes.Equal(t, len(ids), 600)
	nodes.Equal(t, fmt.Sprint(snapshot("falling", "-i")), fmt.Sprint(ids))
}
