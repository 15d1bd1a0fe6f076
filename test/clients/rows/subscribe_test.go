// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestSubscriptions(t *testing.T) {
	each(t, map[string]func(*testing.T, *nodes.Node){
		"lifetime": subscriptionLifetime, "selection": subscriptionSelection, "sensitive": subscriptionSensitive,
		"slow": subscriptionSlow, "rejected": subscriptionRejected, "unread relay": subscriptionIsNoConsumer,
		"large row": subscriptionLargeRow, "privileges": privileges,
	})
}

// req: R-042
func subscriptionLifetime(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, branched+fromClient+toFile+"CREATE RELAY spare SCHEMA s UNBRANCHED;")
	s := r.subscribe("")
	spare, err := r.Subscribe(r.ctx, r.domain, "CREATE SUBSCRIPTION w TO spare")
	r.check(err)
	for id, change := range []string{"START", "ALTER RELAY r SET CAPACITY 7", "STOP;\nSTART"} {
		r.Do(change)
		r.put(r.produce(), lines(id, id+1, "a"))
		rows := r.next(s)
		r.equal(change, []any{ids(rows), rows.Key, rows.Lost}, []any{[]int{id}, `{"k":"a"}`, 0})
	}
	r.put(r.produce(), lines(3, 4, "a"))
	r.Do("DROP RELAY spare")
	_, err = spare.Next(r.ctx)
	r.fails(err, "relay.removed", "RELAY spare was dropped")
	r.Do("ALTER SCHEMA s ADD FIELD more I64 OPTIONAL")
	r.put(r.produce(), lines(4, 5, "a"))
	r.equal("the last row of the old definition", ids(r.next(s)), []int{3})
	_, err = s.Next(r.ctx)
	r.fails(err, "relay.changed", "RELAY r")
}

func subscriptionSelection(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+toFile+"START;")
	where, failing := r.subscribe("WHERE message.id >= 9998"), r.subscribe("WHERE 1 / id >= 1")
	sampled, none := r.subscribe("BATCH SAMPLE RATE 0.1"), r.subscribe("BATCH SAMPLE RATE 0")
	r.put(r.produce(), lines(0, 10000, "a"))
	got, lost := r.read(where, 2)
	r.equal("WHERE", []any{got, lost}, "[[9998 9999] 0]")
	got, lost = r.read(failing, 2)
	r.equal("a division by zero", []any{got, lost}, "[[1] 1]")

	r.Do("STOP;\nDROP DOMAIN " + r.domain)
	count := func(s *client.Subscription) (n int) {
		for {
			rows, err := s.Next(r.ctx)
			if err != nil {
				r.fails(err, "relay.removed", "was dropped")
				return n
			}
			n += len(ids(rows))
		}
	}
	r.equal("rate 0", count(none), 0)
	if n := count(sampled); n < 750 || n > 1250 { // eight standard deviations
		t.Fatalf("rate 0.1 delivered %d of 10,000 rows", n)
	}
}

func subscriptionSensitive(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, `CREATE SCHEMA s (id I64, k STRING SENSITIVE);
		CREATE SCHEMA ks (k STRING SENSITIVE, id I64);
		CREATE BRANCH b SCHEMA ks TTL 1h;
		CREATE RELAY r SCHEMA s BRANCHED BY b;
		`+fromClient+`CREATE EMITTER e FROM r TO CLIENT SCHEMA s INHERIT id SET k = leak_sensitive(input.k);
		START;`)
	s := r.subscribe("")
	r.send(r.produce(), lines(1, 2, `se"cret`))
	rows := r.next(s)
	r.equal("row", string(rows.AppendJSON(nil, 0)), `{"id":1,"k":"<masked>"}`)
	r.equal("nulls", rows.Record.Column(1).NullN(), 1)
	d := r.take(r.consume(), 1, 1)
	r.equal("an exported value", string(d.AppendJSON(nil, 0)), `{"id":1,"k":"se\"cret"}`)
	for _, key := range []string{rows.Key, d.Key} {
		if !strings.Contains(key, `"k":"<masked>"`) || !strings.Contains(key, `"id":1`) {
			t.Fatalf("the key is %s", key)
		}
	}
	r.check(d.Ack(r.ctx))
	for _, where := range []string{"k = 'x'", "leak_sensitive(message.k) = 'x'", "input.k IS NULL"} {
		_, err := r.Subscribe(r.ctx, r.domain, "CREATE SUBSCRIPTION w TO r WHERE "+where)
		r.fails(err, "construct.sensitive", "the sensitive field k")
	}
}

// req: R-041
// half: one subscription of each kind instead of 50
func subscriptionSlow(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+"ALTER RELAY r SET CAPACITY 1;\n"+fromClient+
		"CREATE EMITTER f FROM r WHERE id < 0 TO FILE '$domain.ndjson' ENCODE JSON;\nSTART;")
	config := n.Config()
	config.Credit = 64 << 10
	slow, p, wide := r.as(config), r.produce(), strings.Repeat("x", 1<<20)

	dropping := slow.subscribe("DROPPING")
	for id := range 12 {
		r.put(p, lines(id, id+1, wide))
	}
	if got, lost := r.read(dropping, 12); lost == 0 || len(got)+lost != 12 {
		t.Fatalf("a dropping subscription got %v and lost %d of 12 rows", got, lost)
	}
	dropping.Close()

	// One row is with the client, one waits for credit, and the tap and the relay hold five more.
	blocking, sent := slow.subscribe("BLOCKING"), 0
	for ; sent < 7; sent++ {
		r.put(p, lines(sent, sent+1, wide))
	}
	held := r.send(p, lines(7, 8, wide))
	r.shows("INGESTOR i", `"in_flight":1`)
	r.Do("STOP") // the drain queues the remaining rows for the subscriber
	_ = r.outcome(p, held, client.BatchDone)
	got, lost := r.read(blocking, 8)
	r.equal("a blocking subscription", []any{got, lost}, "[[0 1 2 3 4 5 6 7] 0]")
}

func subscriptionRejected(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched)
	for statement, want := range map[string][2]string{
		"CREATE SUBSCRIPTION w TO rr":                      {"object.unknown", "RELAY rr does not exist (line 1, column 26)"},
		"CREATE SUBSCRIPTION w TO r WHERE id + 1":          {"expr.type", "BOOL"},
		"CREATE SUBSCRIPTION w TO r WHERE output.id = 1":   {"expr.scope", "output"},
		"CREATE SUBSCRIPTION w TO r BATCH SAMPLE RATE 1.5": {"syntax.number", "SAMPLE RATE is out of range"},
		"CREATE SUBSCRIPTION w TO r INHERIT ALL":           {"syntax.unexpected", "INHERIT"},
		"LIST RELAYS":                                      {"argument.invalid", "exactly one CREATE SUBSCRIPTION"},
	} {
		_, err := r.Subscribe(r.ctx, r.domain, statement)
		r.fails(err, want[0], want[1])
	}
	_, err := r.Subscribe(r.ctx, "nowhere", "CREATE SUBSCRIPTION w TO r")
	r.fails(err, "domain.unknown", "DOMAIN nowhere does not exist")
	for _, command := range []string{"CREATE SUBSCRIPTION w TO r", "DELETE SUBSCRIPTION w"} {
		out, err := r.Try(command)
		if r.check(err); !strings.Contains(fmt.Sprintf("%#v", out.Diagnostics), "nervix subscribe") {
			t.Fatalf("%s: %+v", command, out)
		}
	}
}

func subscriptionIsNoConsumer(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+"START;")
	s, p := r.subscribe(""), r.produce()
	r.fails(r.outcome(p, r.send(p, lines(1, 2, "a")), client.BatchFailed), "relay.no_consumer", "no operator reads this relay")
	r.equal("rows", ids(r.next(s)), []int{1})
}

// subscriptionLargeRow triples a text of 2 MiB, so that the row fits into a frame only on its way in.
func subscriptionLargeRow(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+"CREATE INGESTOR i FROM CLIENT SCHEMA s TO r INHERIT id SET k = concat(input.k, input.k, input.k);\n"+
		"CREATE EMITTER e FROM r TO CLIENT SCHEMA s ON MESSAGE ERROR LOG;\nSTART;")
	s, p := r.subscribe(""), r.produce()
	err := r.outcome(p, r.send(p, lines(1, 2, strings.Repeat("x", 2<<20))), client.BatchFailed)
	r.fails(err, "row.validation", "a frame to a consumer holds")
	if rows := r.next(s); rows.Lost != 1 || !strings.Contains(rows.Why, "a row has 6291") {
		t.Fatalf("%+v", rows)
	}
	r.send(p, lines(2, 3, "a"))
	r.equal("the next row", ids(r.next(s)), []int{2})
}

func privileges(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+toClient+"START;\nCREATE USER app WITH PASSWORD 'p' RESTRICTED;")
	config := n.Config()
	config.User, config.Password = "app", "p"
	app, on := r.as(config), " ON DOMAIN "+r.domain

	r.Do("GRANT READ" + on + " TO app")
	_, err := app.Subscribe(r.ctx, r.domain, "CREATE SUBSCRIPTION w TO r DROPPING")
	r.fails(err, "user.denied", "ROWS")
	r.Do("GRANT ROWS" + on + " TO app")
	dropping := app.subscribe("DROPPING")
	_, err = app.Subscribe(r.ctx, r.domain, "CREATE SUBSCRIPTION w TO r")
	r.fails(err, "user.denied", "WRITE")
	_, err = app.Produce(r.ctx, r.domain, "i")
	r.fails(err, "user.denied", "WRITE")
	_, err = app.Consume(r.ctx, r.domain, "e")
	r.fails(err, "user.denied", "WRITE")

	r.Do("GRANT WRITE" + on + " TO app")
	blocking, p, c := app.subscribe(""), app.produce(), app.consume()
	r.Do("REVOKE WRITE" + on + " FROM app")
	_, err = blocking.Next(r.ctx)
	r.fails(err, "user.denied", "has lost the privilege WRITE")
	_, err = p.Next(r.ctx)
	r.fails(err, "user.denied", "has lost the privilege WRITE")
	_, err = c.Next(r.ctx)
	r.fails(err, "user.denied", "has lost the privilege WRITE")
	r.send(r.produce(), lines(1, 2, "a"))
	r.equal("rows", ids(r.next(dropping)), []int{1})
	r.Do("REVOKE ROWS" + on + " FROM app")
	_, err = dropping.Next(r.ctx)
	r.fails(err, "user.denied", "has lost the privilege ROWS")
}
