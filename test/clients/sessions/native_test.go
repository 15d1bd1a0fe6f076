// SPDX-License-Identifier: Apache-2.0

package sessions

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func createDatabase(t *testing.T, n *nodes.Node, name, statements string) *nodes.Session {
	s := n.DialFor(t)
	s.Do("CREATE DATABASE " + name)
	s.Use(name)
	s.Do(statements)
	return s
}

// appendRows appends the JSON of each row, and releases the rows.
func appendRows(lines []string, rows client.Rows) []string {
	defer rows.Release()
	for i := range int(rows.Record.NumRows()) {
		lines = append(lines, string(rows.AppendJSON(nil, i)))
	}
	return lines
}

func streamAll(t *testing.T, s *nodes.Session, domain, text string, arguments ...any) (lines []string, _ error) {
	result, err := s.Query(t.Context(), domain, text, arguments...)
	if err != nil {
		return nil, err
	}
	defer result.Close()
	for {
		rows, err := result.Next(t.Context())
		if err == io.EOF {
			return lines, nil
		} else if err != nil {
			return lines, err
		}
		lines = appendRows(lines, rows)
	}
}

// postQuery returns the lines of a streamed result.
func postQuery(t *testing.T, api apitest.Client, body apitest.Object) []string {
	text := strings.NewReader(string(nodes.Must(json.Marshal(body))))
	request := nodes.Must(http.NewRequestWithContext(t.Context(), "POST", api.URL+"/query", text))
	request.Header = http.Header{"Authorization": {"Bearer " + api.Token}, "Content-Type": {"application/json"}}
	response := nodes.Must(api.HTTP.Do(request))
	defer response.Body.Close()
	return strings.Split(strings.TrimSpace(string(nodes.Must(io.ReadAll(response.Body)))), "\n")
}

func testParameters(t *testing.T, n *nodes.Node) {
	const domain, quoted = "parameters", "it's $2; --"
	s := createDatabase(t, n, domain, `CREATE TABLE t (id BIGINT PRIMARY KEY, note TEXT, price NUMERIC(22,2), ratio DOUBLE,
		data BYTEA, seen TIMESTAMPTZ, born DATE, tags TEXT[], point STRUCT(x INTEGER), ok BOOLEAN);`)
	count, err := s.Exec(t.Context(), domain, "INSERT INTO t VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)",
		1<<62+1, quoted, json.Number("12345678901234567890.12"), 0.30000000000000004, []byte{0, 255},
		time.Unix(1, 5), "2026-03-01", []any{"a", nil}, map[string]int{"x": 1}, true)
	nodes.NoError(t, err)
	nodes.Equal(t, count, 1)
	rows, err := streamAll(t, s, domain, "SELECT * FROM t WHERE note = $1", quoted)
	nodes.NoError(t, err)
	nodes.Equal(t, strings.Join(rows, ""), `{"id":4611686018427387905,"note":"it's $2; --","price":12345678901234567890.12,`+
		`"ratio":0.30000000000000004,"data":"AP8=","seen":"1970-01-01T00:00:01.000000005+00:00",`+
		`"born":"2026-03-01T00:00:00+00:00","tags":["a",null],"point":{"x":1},"ok":true}`)
	for code, arguments := range map[string][]any{
		"query.parameter": {1, 2}, "value.syntax": {"one"}, "write.null": {nil}, "argument.invalid": {"\xff"},
	} {
		_, err := s.Exec(t.Context(), domain, "INSERT INTO t (id) VALUES ($1)", arguments...)
		nodes.Equal(t, client.Code(err), code)
	}

	api := apitest.Admin(t, n)
	insert := apitest.Object{
		"domain": domain, "text": "INSERT INTO t (id) VALUES ($1) RETURNING id", "parameters": []any{2},
	}
	data := api.Post("/statements", insert).Want(200, "").At("results.0.data")
	nodes.Equal(t, data.Get("affected")+" "+data.Get("rows.0.id"), "1 2")
	api.Post("/statements", insert).Want(422, "write.duplicate")
	api.Post("/query", insert).Want(400, "argument.invalid")
	insert["reference"] = client.NewReference()
	api.Post("/statements", insert).Want(422, "write.repeated")
	atomic := apitest.Object{"domain": domain, "atomic": true, "text": "DELETE FROM t; INSERT INTO t (id) VALUES (NULL)"}
	api.Post("/statements", atomic).Want(422, "write.null")
	atomic["text"] = "DELETE FROM t; CREATE TABLE u (id BIGINT)"
	api.Post("/statements", atomic).Want(400, "cli.atomic")
	nodes.Equal(t, api.Run(domain, "SELECT count(*) AS n FROM t").Get("results.0.data.rows.0.n"), "2")
}

func testLargeResults(t *testing.T, n *nodes.Node) {
	const domain, total, all = "large", 12_000, "SELECT * FROM t ORDER BY id"
	s := createDatabase(t, n, domain, `CREATE TABLE t (id BIGINT PRIMARY KEY, note TEXT, card TEXT SENSITIVE);
		INSERT INTO t SELECT unnest(range(12000)), NULL, 'x';`)
	nodes.Contains(t, s.Do(all).Text, "omitted: 2000")

	config := n.Config()
	config.Credit = 4096 // the node has to wait for grants
	rows, err := streamAll(t, n.DialWith(t, config), domain, "SELECT id, repeat('x', 200) AS padding FROM t")
	nodes.NoError(t, err)
	nodes.Equal(t, len(rows), total)
	for range 40 { // a result that is closed early returns its place
		result := nodes.Must(s.Query(t.Context(), domain, "SELECT id FROM t LIMIT 1"))
		nodes.NoError(t, result.Close())
		_, err := result.Next(t.Context())
		nodes.Equal(t, errors.Is(err, client.ErrClosed), true)
	}

	printed := nodes.Nervix(t, n, "", "--domain", domain, "-c", all)
	nodes.Equal(t, strings.Count(printed.Stdout, "\n"), total)
	nodes.Equal(t, printed.Stderr, "")
	nodes.Equal(t, strings.HasPrefix(printed.Stdout, s.Do(all+" LIMIT 2").Text), true)

	api := apitest.Admin(t, n)
	lines := postQuery(t, api, apitest.Object{"domain": domain, "text": all})
	nodes.Equal(t, len(lines), total+2)
	nodes.Equal(t, lines[total]+lines[total+1],
		`{"type":"row","payload":{"id":11999,"card":"<masked>"}}{"rows":12000,"type":"end"}`)
	lines = postQuery(t, api, apitest.Object{"domain": domain, "text": "SELECT (id * $1)::SMALLINT FROM t", "parameters": []int{3}})
	nodes.Contains(t, lines[len(lines)-1], `"type":"error"`)
}

var epochMember = regexp.MustCompile(`"_epoch":\d+,`)

// nextEpoch returns the rows of the next epoch that has any, and whether a loss precedes them.
func nextEpoch(t *testing.T, s *client.Subscription) (_ string, lost bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var changes string
	for {
		rows, err := s.Next(ctx)
		nodes.NoError(t, err)
		lost = lost || rows.Lost != 0
		for _, line := range appendRows(nil, rows) {
			if !strings.Contains(line, `"commit"`) {
				changes += epochMember.ReplaceAllString(line, "")
			} else if changes != "" {
				return changes, lost
			}
		}
	}
}

func testSubscriptions(t *testing.T, n *nodes.Node) {
	const domain, first = "followed", `{"_op":"insert","id":2,"card":"<masked>"}`
	admin := createDatabase(t, n, domain, `CREATE TABLE t (id BIGINT PRIMARY KEY, card TEXT SENSITIVE);
		INSERT INTO t VALUES (1, 'a'), (2, 'b');
		CREATE USER sam WITH PASSWORD '`+password+`' RESTRICTED;
		GRANT ROWS ON DOMAIN followed TO sam;`)
	printed := nodes.Nervix(t, n, "", "--domain", domain, "subscribe", "t", "--snapshot", "--where", "id > 1", "--limit", "1")
	nodes.Equal(t, epochMember.ReplaceAllString(printed.Must(t), ""), "payload="+first+"\n")
	socket := apitest.Admin(t, n).Dial()
	id := socket.Send("subscribe", apitest.Object{"domain": domain, "relay": "t", "snapshot": true, "where": "id > 1"})
	socket.Reply(id).Want(200, "")
	nodes.Equal(t, socket.Event(id).At("fields").Join("name"), "_epoch _op id card")
	nodes.Equal(t, socket.Event(id).Get("payload.card"), "<masked>")

	config := n.Config()
	config.User, config.Password = "sam", password
	user := n.DialWith(t, config)
	var open []*client.Subscription
	expect := func(s *client.Subscription, want string) {
		got, _ := nextEpoch(t, s)
		nodes.Equal(t, got, want)
	}
	for _, form := range []string{"CREATE SUBSCRIPTION s TO t WITH SNAPSHOT", "SUBSCRIBE t"} {
		_, err := user.Subscribe(t.Context(), domain, form+" WHERE card = 'a'")
		nodes.Equal(t, client.Code(err), "construct.sensitive")
		s := nodes.Must(user.Subscribe(t.Context(), domain, form+" WHERE id > 1"))
		expect(s, first)
		open = append(open, s)
	}
	admin.Do("DELETE FROM t")
	for _, s := range open {
		expect(s, strings.Replace(first, "insert", "delete", 1))
	}
	admin.Do("REVOKE ROWS ON DOMAIN followed FROM sam")
	for _, s := range open {
		_, err := s.Next(t.Context())
		nodes.Equal(t, client.Code(err), "user.denied")
	}
}

// TestLostNode stops the node of a client that has uncommitted writes and a subscription.
func TestLostNode(t *testing.T) {
	t.Parallel()
	cluster := nodes.StartCluster(t, 3, nodes.Options{})
	admin := createDatabase(t, cluster.Nodes[0], "bank", "CREATE TABLE t (id BIGINT PRIMARY KEY);\nINSERT INTO t VALUES (1);")
	lost := cluster.Nodes[2]
	config := lost.Config()
	config.OnlyListed, config.Domain = false, "bank"
	s := lost.DialWith(t, config)

	// A scan of another node outlives the time limit of the statement that opened it.
	remote := pgclient.Connect(t, pgclient.URL(lost, "bank"))
	remote.Run("CREATE TABLE long (id BIGINT); INSERT INTO long SELECT unnest(range(20000))")
	remote.Expect(`SET statement_timeout = '1h'; DECLARE c CURSOR FOR SELECT id >= 0 FROM long;
		MOVE 1 c; MOVE 19998 c; FETCH ALL c`, "t")

	subscription := nodes.Must(s.Subscribe(t.Context(), "bank", "SUBSCRIBE t"))
	before, _ := nextEpoch(t, subscription)
	checkLost := startLosingWrites(t, s)
	s.Do("BEGIN;", "INSERT INTO t VALUES (2);")
	lost.Stop()
	checkLost()

	again, reported := nextEpoch(t, subscription)
	nodes.Equal(t, again, before)
	nodes.Equal(t, reported, true)
	if out, err := s.Try("COMMIT"); !errors.Is(err, client.ErrTransactionLost) {
		t.Fatalf("COMMIT on another node: %+v, %v", out, err)
	}
	s.Do("INSERT INTO t VALUES (3)")
	nodes.Equal(t, admin.Do("SELECT sum(id) AS n FROM t").Text, `{"n":4}`+"\n")
}
