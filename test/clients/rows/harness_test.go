// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// The parts of the usual pipeline. Rows have an id, and a key k that selects the branch if there is one.
const (
	schema     = "CREATE SCHEMA s (id I64, k STRING OPTIONAL);\n"
	unbranched = schema + "CREATE RELAY r SCHEMA s UNBRANCHED;\n"
	branched   = schema + "CREATE SCHEMA ks (k STRING OPTIONAL);\nCREATE BRANCH b SCHEMA ks TTL 1h;\n" +
		"CREATE RELAY r SCHEMA s BRANCHED BY b;\n"
	fromClient = "CREATE INGESTOR i FROM CLIENT SCHEMA s TO r;\n"
	toClient   = "CREATE EMITTER e FROM r TO CLIENT SCHEMA s;\n"
	toFile     = "CREATE EMITTER f FROM r TO FILE '$domain.ndjson' ENCODE JSON;\n"
)

// rowSession is a session with a domain of its own.
type rowSession struct {
	*nodes.Session
	t      *testing.T
	ctx    context.Context
	node   *nodes.Node
	domain string
}

var domains atomic.Int64

// newRowSession creates a domain and executes a program in it, in which $domain stands for its name.
func newRowSession(t *testing.T, n *nodes.Node, program string) *rowSession {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	r := &rowSession{Session: n.DialFor(t), t: t, ctx: ctx, node: n, domain: fmt.Sprint("d", domains.Add(1))}
	r.CreateDomain(r.domain)
	r.Do(strings.ReplaceAll(program, "$domain", r.domain))
	return r
}

// as returns a rowSession for the same domain with another session.
func (r *rowSession) as(config client.Config) *rowSession {
	other := *r
	other.Session = r.node.DialWith(r.t, config)
	other.Use(r.domain)
	return &other
}

// each runs the cases in parallel on one node.
func each(t *testing.T, cases map[string]func(*testing.T, *nodes.Node)) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	for name, f := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(t, n)
		})
	}
}

func (r *rowSession) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("%v\n%s", err, r.node.Log())
	}
}

func (r *rowSession) equal(what string, got, want any) {
	r.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (r *rowSession) fails(err error, code, text string) {
	r.t.Helper()
	if err == nil || client.Code(err) != code || !strings.Contains(err.Error(), text) {
		r.t.Fatalf("got %v [%s], want %q [%s]", err, client.Code(err), text, code)
	}
}

func (r *rowSession) subscribe(clauses string) *client.Subscription {
	r.t.Helper()
	s, err := r.Subscribe(r.ctx, r.domain, "CREATE SUBSCRIPTION w TO r "+clauses)
	r.check(err)
	return s
}

func (r *rowSession) produce() *client.Producer {
	r.t.Helper()
	p, err := r.Produce(r.ctx, r.domain, "i")
	r.check(err)
	return p
}

func (r *rowSession) consume() *client.Consumer {
	r.t.Helper()
	c, err := r.Consume(r.ctx, r.domain, "e")
	r.check(err)
	return c
}

// lines returns rows with the ids [from, to) and a key.
func lines(from, to int, key string) (text string) {
	var b strings.Builder
	for id := from; id < to; id++ {
		fmt.Fprintf(&b, `{"id":%d,"k":%q}`+"\n", id, key)
	}
	return b.String()
}

func (r *rowSession) send(p *client.Producer, text string) uint64 {
	r.t.Helper()
	id, err := p.SendJSON(r.ctx, []byte(text))
	r.check(err)
	return id
}

func (r *rowSession) outcome(p *client.Producer, id uint64, kind client.BatchKind) error {
	r.t.Helper()
	o, err := p.Next(r.ctx)
	r.check(err)
	if o.ID != id || o.Kind != kind {
		r.t.Fatalf("got %+v, want batch %d to be %v", o, id, kind)
	}
	return o.Err
}

// put sends a batch and waits until it is done.
func (r *rowSession) put(p *client.Producer, text string) {
	r.t.Helper()
	_ = r.outcome(p, r.send(p, text), client.BatchDone)
}

func (r *rowSession) next(s *client.Subscription) client.Rows {
	r.t.Helper()
	rows, err := s.Next(r.ctx)
	r.check(err)
	return rows
}

// read returns the next n rows of a subscription, counting lost ones.
func (r *rowSession) read(s *client.Subscription, n int) (got []int, lost int) {
	r.t.Helper()
	for len(got)+lost < n {
		rows := r.next(s)
		got, lost = append(got, ids(rows)...), lost+int(rows.Lost)
		rows.Release()
	}
	return got, lost
}

// take returns the next delivery, which must have the given attempt and rows.
func (r *rowSession) take(c *client.Consumer, attempt uint32, want ...int) *client.Delivery {
	r.t.Helper()
	d, err := c.Next(r.ctx)
	r.check(err)
	r.equal("attempt and rows", []any{d.Attempt, ids(d.Rows)}, []any{attempt, want})
	return d
}

func ids(rows client.Rows) (all []int) {
	if rows.Record.NumRows() > 0 {
		for _, id := range rows.Record.Column(0).(interface{ Int64Values() []int64 }).Int64Values() {
			all = append(all, int(id))
		}
	}
	return all
}

// shows waits until the JSON of DESCRIBE contains a text, ignoring white space.
func (r *rowSession) shows(what, text string) {
	r.t.Helper()
	var document json.RawMessage
	defer func() {
		if r.t.Failed() {
			r.t.Logf("%s", document)
		}
	}()
	nodes.Eventually(r.t, what+" shows "+text, func() bool {
		return strings.Contains(strings.Join(strings.Fields(r.Describe(what, &document)), ""), text)
	})
}
