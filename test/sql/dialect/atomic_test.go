// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func TestTransactionsAreAtomic(t *testing.T) {
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	t.Run("prepared", func(t *testing.T) { testPreparedOutlastsChanges(t, node) })
	t.Run("sources", func(t *testing.T) { testSourcesRollBack(t, node) })
	t.Run("temporary", func(t *testing.T) { testTemporaryTablesAreHidden(t, node) })
}

// testPreparedOutlastsChanges sets up a transaction that has committed only its writes, and then tries to
// make its definitions invalid.
func testPreparedOutlastsChanges(t *testing.T, node *nodes.Node) {
	admin := pgclient.CreateDatabase(t, node, "shop")
	admin.Run("CREATE TABLE input (n int)")
	admin.Run("CREATE USER ann WITH PASSWORD 'a long password'")
	address := nodes.Must(url.Parse(pgclient.URL(node, "shop")))
	owner := pgclient.Connect(t, address.String())
	owner.Run("CREATE TEMP TABLE own (n int)")
	namespace := strings.Replace(owner.Run("SELECT pg_my_temp_schema()::regnamespace"), "temp", "staged", 1)

	address.User = url.UserPassword("ann", "a long password")
	queuer := pgclient.Connect(t, address.String())
	queuer.Run("BEGIN; CREATE VIEW v AS SELECT n FROM input")
	id := regexp.MustCompile(`[0-9a-f-]{36}`).FindString(queuer.Run("DESCRIBE TRANSACTION FORMAT JSON"))
	marker := namespace + `_1."pg_commit_` + id + `"`
	config := node.Config()
	config.User, config.Password = "ann", "a long password"
	native := node.DialWith(t, config)
	native.Use("shop")
	native.Do("CREATE TABLE " + marker + " (id int PRIMARY KEY, committed boolean)")
	owner.Run("INSERT INTO " + marker + " VALUES (1, true); INSERT INTO input VALUES (7)")
	queuer.Run("DROP TABLE " + marker)

	admin.Run("REVOKE ADMIN FROM ann")
	admin.Run("STOP")
	for _, sql := range []string{"CREATE TABLE v (n int)", "BEGIN; DROP TABLE input; COMMIT", "DROP TABLE " + marker} {
		nodes.Contains(t, node.DialDomain("shop").Refused(sql), "is committing")
	}
	admin.Run("START")
	nodes.NoError(t, owner.Close(t.Context()))
	awaitCleanUp(t, admin)
	admin.Expect("SELECT n FROM v", "7")
}

func testSourcesRollBack(t *testing.T, node *nodes.Node) {
	c := pgclient.CreateDatabase(t, node, "sources")
	c.Run("CREATE TABLE versions (n int)")
	const migration = `BEGIN; CREATE VHOST local localhost; CREATE ENDPOINT hook ON local PATH '/hook' TYPE HTTP;
		CREATE TABLE posted (n bigint) FROM ENDPOINT hook DECODE JSON;
		CREATE VIEW counted AS SELECT count(*) FROM posted; INSERT INTO versions VALUES (1);`
	c.Run(migration)
	c.ExpectError("SELECT * FROM counted", "25001")
	c.Run("ROLLBACK")
	c.ExpectError("SELECT * FROM counted", "42P01")
	c.Run(migration + "COMMIT")
	c.ExpectError("BEGIN; INSERT INTO versions VALUES (2); STOP; COMMIT", "25001")
	c.Expect("SELECT * FROM counted, versions", "0|1")
}

func testTemporaryTablesAreHidden(t *testing.T, node *nodes.Node) {
	owner, other := pgclient.CreateDatabase(t, node, "hidden"), pgclient.Connect(t, pgclient.URL(node, "hidden"))
	owner.Run("CREATE TEMP TABLE own (n int)")
	name := owner.Run("SELECT pg_my_temp_schema()::regnamespace") + ".own"
	for _, sql := range []string{
		"DROP TABLE @", "DROP TABLE public.@", "ALTER TABLE @ ADD m int", "CREATE INDEX ON @ (n)", "SHOW CREATE TABLE @",
	} {
		other.ExpectError(strings.ReplaceAll(sql, "@", name), "0A000")
	}
	nodes.Equal(t, strings.Contains(other.Run("SHOW TABLES"), name), false)
	nodes.Contains(t, other.Run(listAllTables), name)
	other.Expect("SELECT count(*) FROM nervix.relations", "0")
	owner.Run("DROP TABLE own")
}

func TestExactValues(t *testing.T) { runScript(t, "testdata/exact.sql") }
