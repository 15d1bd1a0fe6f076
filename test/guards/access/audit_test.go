// SPDX-License-Identifier: Apache-2.0

package access

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// auditSecret is every password and value in the audit test.
const auditSecret = "hunter_two"

// An auditTrail reads the audit log of a node.
type auditTrail struct {
	*testing.T
	node *nodes.Node
	// checked counts the lines that expect has consumed.
	checked int
}

// auditLines returns the fields of each line, separated by spaces. They lack the address and the code.
func auditLines(t *testing.T, n *nodes.Node) (lines []string) {
	for text := range strings.Lines(n.Log()) {
		var line map[string]any
		if json.Unmarshal([]byte(text), &line) != nil || line["msg"] != "audit" {
			continue
		}
		if address, _ := line["address"].(string); !strings.HasPrefix(address, "127.") {
			t.Errorf("the line has no address: %s", text)
		}
		var fields []string
		for _, key := range strings.Fields("port user role database statement objects privileges grantees outcome") {
			if value, ok := line[key].(string); ok {
				fields = append(fields, value)
			}
		}
		if line["repeated"] == nil { // a period may end at any time
			lines = append(lines, strings.Join(fields, " "))
		}
	}
	return lines
}

// expect checks the next lines. A surplus line fails the next call.
func (a *auditTrail) expect(want ...string) {
	a.Helper()
	var got []string
	defer func() {
		if a.Failed() {
			a.Fatalf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}()
	nodes.Within(a, time.Minute, "the audit lines", func() bool {
		got = auditLines(a.T, a.node)[a.checked:]
		return len(got) >= len(want)
	})
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		a.Fail()
	}
	a.checked += len(want)
}

// TestAudit connects to a node that is not the leader.
func TestAudit(t *testing.T) {
	t.Parallel()
	cluster := nodes.StartCluster(t, 2, nodes.Options{Flags: []string{"--log-format=json"}})
	leader, node := cluster.Nodes[0], cluster.Nodes[1]
	leader.Dial().Do("CREATE DATABASE shop DIALECT postgres")
	leaderTrail := &auditTrail{T: t, node: leader}
	leaderTrail.expect("session admin INVITE NODE done", "session admin shop CREATE DATABASE shop done")

	a := &auditTrail{T: t, node: node}
	auditPostgres(a)
	auditNative(a)
	auditBackups(a)
	auditHTTP(a, cluster)

	node.Stop()
	a.expect()
	leaderTrail.expect()
	nodes.Contains(t, node.Log(), `"repeated":`)
	if strings.Contains(node.Log()+leader.Log(), auditSecret) {
		t.Error("the log has a password or a value")
	}
}

func auditPostgres(a *auditTrail) {
	admin := pgclient.Connect(a, pgclient.URL(a.node, "shop"))
	admin.Run("CREATE ROLE ann LOGIN PASSWORD '" + auditSecret + "'")
	admin.Run("CREATE ROLE clerks; GRANT clerks TO ann")
	admin.Run("CREATE TABLE t (id text DEFAULT '" + auditSecret + "'); CREATE TABLE hidden (id text)")
	a.expect("postgres admin CREATE ROLE ann done", "postgres admin CREATE ROLE clerks done",
		"postgres admin GRANT clerks ann done", "postgres admin shop CREATE TABLE t done",
		"postgres admin shop CREATE TABLE hidden done")

	for _, login := range [][2]string{{"ann", "x"}, {"ann", "y"}, {auditSecret, "x"}, {"ann", auditSecret}} {
		if _, err := pgconn.Connect(a.Context(), pgclient.UserURL(a.node, "shop", login[0], login[1])+"?sslmode=require"); err == nil {
			a.Fatalf("%s has logged in", login[0])
		}
	}
	a.expect("postgres ann LOGIN denied", "postgres LOGIN denied", "postgres ann shop LOGIN denied")

	admin.Run("GRANT SELECT, TRUNCATE ON t TO clerks")
	ann := pgclient.Connect(a, pgclient.UserURL(a.node, "shop", "ann", auditSecret))
	ann.Run("SET ROLE clerks")
	ann.Run("SELECT * FROM t; TRUNCATE t")
	for _, sql := range []string{
		"SELECT * FROM hidden WHERE id = '" + auditSecret + "'", "INSERT INTO t VALUES ('" + auditSecret + "')",
		"DROP TABLE t", "SET ROLE admin",
	} {
		ann.ExpectError(sql, "42501")
	}
	a.expect("postgres admin shop GRANT t SELECT, TRUNCATE clerks done", "postgres ann clerks shop TRUNCATE t done",
		"postgres ann clerks shop SELECT hidden denied", "postgres ann clerks shop INSERT t denied",
		"postgres ann clerks shop DROP TABLE t denied", "postgres ann clerks shop SET ROLE admin denied")

	ann.ExpectError("GRANT SELECT ON hidden TO CURRENT_USER, SESSION_USER", "42501")
	a.expect("postgres ann clerks shop GRANT hidden SELECT clerks,ann denied")

	admin.Run("BEGIN; TRUNCATE t; DROP TABLE hidden; ROLLBACK")
	a.expect("postgres admin shop TRUNCATE t rolled_back", "postgres admin shop DROP TABLE hidden rolled_back")
	admin.Run("BEGIN; CREATE TABLE a (id int); SAVEPOINT s; CREATE TABLE b (id int); ROLLBACK TO s")
	a.expect("postgres admin shop CREATE TABLE b rolled_back")
	admin.Run("INSERT INTO a VALUES (1); COMMIT")
	a.expect("postgres admin shop CREATE TABLE a done")
	admin.ExpectError("DROP TABLE a; DROP TABLE missing", "42P01")
	a.expect("postgres admin shop DROP TABLE missing failed", "postgres admin shop DROP TABLE a rolled_back")

	admin.Run("ALTER TABLE a ALTER id TYPE bigint")
	admin.Run("CREATE RESTORE POINT 'before'")
	admin.Run("DROP TABLE a")
	admin.Run("UNDROP TABLE a")
	a.expect("postgres admin shop ALTER TABLE a done", "postgres admin shop CREATE RESTORE POINT before done",
		"postgres admin shop DROP TABLE a done", "postgres admin shop UNDROP TABLE a done")
}

func auditNative(a *auditTrail) {
	admin := a.node.DialDomain("shop")
	admin.Script("BEGIN; CREATE TABLE c (id int); DROP TABLE a")
	a.expect()
	admin.Do("COMMIT")
	a.expect("session admin shop CREATE TABLE c done", "session admin shop DROP TABLE a done")
	admin.Script("BEGIN; DROP TABLE c; REVERT")
	admin.Refused("BEGIN; DROP TABLE c; DROP TABLE missing; COMMIT")
	a.expect("session admin shop DROP TABLE c rolled_back", "session admin shop DROP TABLE missing failed")
	admin.Script("BEGIN; CREATE TABLE d (id int); TRUNCATE c; COMMIT")
	a.expect("session admin shop CREATE TABLE d done", "session admin shop TRUNCATE c done")

	retried := client.Command{Domain: "shop", Text: "DROP TABLE d", Reference: client.NewReference()}
	nodes.Must(admin.Execute(a.Context(), retried))
	nodes.Must(admin.Execute(a.Context(), retried))
	a.expect("session admin shop DROP TABLE d done")

	config := a.node.Config()
	config.User, config.Password = "ann", "x"
	if _, err := client.Dial(a.Context(), config); err == nil {
		a.Fatal("a wrong password works")
	}
	config.Password, config.Domain = auditSecret, "shop"
	ann := a.node.DialWith(a, config)
	ann.Refused("GRANT ADMIN TO ann")
	ann.Refused("DELETE FROM t")
	_, _ = ann.Query(a.Context(), "shop", "SELECT * FROM hidden")
	_, _ = ann.Append(a.Context(), "shop", "hidden")
	_, _ = ann.Produce(a.Context(), "shop", "line\nbreak")
	_, _ = ann.Backup(a.Context(), client.BackupOptions{Domain: "shop", Path: filepath.Join(a.TempDir(), "denied")})
	a.expect("session ann LOGIN denied", "session ann GRANT ADMIN ann denied", "session ann shop DELETE t denied",
		"session ann shop SELECT hidden denied", "session ann shop COPY hidden denied",
		"session ann shop OPEN PRODUCER line\nbreak denied", "session ann shop BACKUP denied")
}

func auditBackups(a *auditTrail) {
	admin, path := a.node.DialDomain("shop"), filepath.Join(a.TempDir(), "archive")
	nodes.Must(admin.Backup(a.Context(), client.BackupOptions{Domain: "shop", Path: path}))
	nodes.Must(admin.Restore(a.Context(), client.RestoreOptions{Domain: "shop", As: "copy", Path: path}))
	a.expect("session admin shop BACKUP shop done", "session admin copy RESTORE copy done")
}

func auditHTTP(a *auditTrail, cluster *nodes.Cluster) {
	for _, n := range cluster.Nodes {
		n.SetSecret("hook", "the token")
	}
	admin, anonymous := apitest.Admin(a, a.node), apitest.Anonymous(a, a.node)
	admin.Run("shop", "BEGIN; CREATE VHOST local '127.0.0.2'; "+
		"CREATE ENDPOINT orders ON local PATH '/orders' TYPE HTTP WITH TOKEN '{{ secret.hook }}'; COMMIT")
	admin.Dial().Run("USE shop; TRUNCATE c")
	a.expect("api admin shop CREATE VHOST local done", "api admin shop CREATE ENDPOINT orders done",
		"api admin shop TRUNCATE c done")

	anonymous.Post("/login", apitest.Object{"user": "ann", "password": "x"})
	anonymous.Get("/me", "Authorization", "Bearer "+auditSecret)
	ann := anonymous.Login("ann", auditSecret)
	ann.Try("shop", "DROP TABLE t")
	ann.Post("/query", apitest.Object{"domain": "shop", "text": "SELECT * FROM hidden"})
	ann.Get("/domains/shop/history")
	a.expect("api ann LOGIN denied", "api LOGIN denied", "api ann shop DROP TABLE t denied",
		"api ann shop SELECT hidden denied", "api ann shop GET /domains/{domain}/history denied")

	request := nodes.Must(http.NewRequest("POST", "http://"+a.node.HTTP+"/orders", strings.NewReader("{}")))
	request.Header.Set("Authorization", "Bearer "+auditSecret)
	nodes.NoError(a, nodes.Must(http.DefaultClient.Do(request)).Body.Close())
	a.expect("ingest shop LOGIN orders denied")
}
