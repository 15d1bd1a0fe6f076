// SPDX-License-Identifier: Apache-2.0

package consistency

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

// bankViews reads the table transfers. Each row of statement names the prefix that it claims to cover,
// by the number of transfers from each office. Its parts take paths of different lengths.
// Release 0.4 has no CROSS JOIN.
const bankViews = `
CREATE VIEW credits AS SELECT payee AS account, SUM(amount) AS amount FROM transfers GROUP BY payee;
CREATE VIEW debits AS SELECT payer AS account, SUM(amount) AS amount FROM transfers GROUP BY payer;
CREATE VIEW balances AS
  SELECT COALESCE(c.account, d.account) AS account, COALESCE(c.amount, 0) - COALESCE(d.amount, 0) AS balance
  FROM credits c FULL JOIN debits d ON c.account = d.account;
CREATE VIEW total AS SELECT SUM(balance) AS balance FROM balances;
CREATE VIEW progress AS SELECT COUNT(*) FILTER (WHERE office = 0) AS n0, COUNT(*) FILTER (WHERE office = 1) AS n1,
  COUNT(*) FILTER (WHERE office = 2) AS n2 FROM transfers;
CREATE VIEW statement AS SELECT account, balance, n0, n1, n2 FROM balances JOIN progress ON account * 0 = n0 * 0;
CREATE EMITTER total_out FROM total TO FILE 'total' ENCODE JSON;
CREATE EMITTER statement_out FROM statement TO FILE 'statement' ENCODE JSON;
`

// auditView is created later, so it replays the table or starts from its stored rows.
const auditView = `BEGIN;
CREATE VIEW audit AS SELECT n - n0 - n1 - n2 AS balance, n
  FROM (SELECT COUNT(*) AS n FROM transfers) t CROSS JOIN progress;
CREATE EMITTER audit_out FROM audit TO FILE 'audit' ENCODE JSON;
COMMIT;
`

const offices, accounts = 3, 5

type transfer struct {
	ID     int `json:"id"`
	Office int `json:"office"`
	Payer  int `json:"payer"`
	Payee  int `json:"payee"`
	Amount int `json:"amount"`
}

// prefix has the number of transfers from each office.
type prefix [offices]int

// row is a row of any view of the bank, or a change of one.
type row struct{ Account, Balance, N, N0, N1, N2 int }

func (r row) prefix() prefix { return prefix{r.N0, r.N1, r.N2} }

// ledger generates transfers, and computes the views over any prefix. It is safe for concurrent use.
type ledger struct {
	mu     sync.Mutex
	random *rand.Rand
	sent   prefix
	// balances has, for each office, the balances after each of its transfers.
	balances [offices][][accounts]int
	// ends has the prefixes after each transfer, with true for the last of a transaction.
	ends map[prefix]bool
}

func newLedger() *ledger {
	l := &ledger{random: rand.New(rand.NewPCG(soak.Seed(1), 0)), ends: map[prefix]bool{}}
	for office := range l.balances {
		l.balances[office] = make([][accounts]int, 1)
	}
	return l
}

// transaction returns the next transfers. Some transactions exceed the window of the source.
func (l *ledger) transaction() []transfer {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.random
	size := 1 + r.IntN(8)
	if r.IntN(24) == 0 {
		size = 2 * window
	}
	transfers := make([]transfer, size)
	for n := range transfers {
		t := transfer{len(l.ends), r.IntN(offices), r.IntN(accounts), r.IntN(accounts), 1 + r.IntN(1_000_000)}
		next := l.balances[t.Office][l.sent[t.Office]]
		next[t.Payer] -= t.Amount
		next[t.Payee] += t.Amount
		l.balances[t.Office] = append(l.balances[t.Office], next)
		l.sent[t.Office]++
		l.ends[l.sent], transfers[n] = n == size-1, t
	}
	return transfers
}

func (l *ledger) end() prefix {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sent
}

// check returns an error unless a row of statement is true for a prefix that the source allows.
func (l *ledger) check(r row, s *source) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	committed, inOrder := l.ends[r.prefix()]
	if !covers(l.sent, r.prefix()) || !s.partitioned && !inOrder || s.transactional && !committed {
		return fmt.Errorf("%+v covers no prefix of whole transactions", r)
	}
	want := 0
	for office, n := range r.prefix() {
		want += l.balances[office][n][r.Account]
	}
	if r.Balance != want {
		return fmt.Errorf("%+v should have the balance %d", r, want)
	}
	return nil
}

func covers(a, b prefix) bool { return a[0] >= b[0] && a[1] >= b[1] && a[2] >= b[2] }

// bank runs bankViews on a cluster.
type bank struct {
	*nodes.Cluster
	t      *testing.T
	source *source
	ledger *ledger
	// reading has the address of the node that the reader is to use, and seen the last prefix that it read.
	reading atomic.Pointer[client.Config]
	seen    atomic.Pointer[prefix]

	random      *rand.Rand
	parallelism int
	audited     bool
}

func startBank(t *testing.T, size int, newSource sourceKind, each ...func(int, *nodes.Options)) *bank {
	root := t.TempDir()
	b := &bank{
		t: t, source: newSource(t, root), ledger: newLedger(),
		random: rand.New(rand.NewPCG(soak.Seed(1), 1)), parallelism: 1,
	}
	b.Cluster = nodes.StartCluster(t, size, nodes.Options{Root: root, Flags: []string{"--failure-timeout=4s"}}, each...)
	b.seen.Store(new(prefix))
	for range 10 {
		nodes.NoError(t, b.source.write(b.ledger.transaction()))
	}
	b.Leader().Dial().Script("CREATE DOMAIN d; USE d;", b.source.definitions, bankViews, "START")
	return b
}

// run writes transfers, and checks queries until the test ends.
func (b *bank) run() (stopWriting func()) {
	b.chooseReader()
	stopWriting = repeat(b.t, 50*time.Millisecond, func(context.Context) error {
		if b.ledger.end()[0]-b.seen.Load()[0] > window { // a slow machine must not fall ever further behind
			return nil
		}
		return b.source.write(b.ledger.transaction())
	})
	var session *client.Client
	var config *client.Config
	disconnect := func() {
		if session != nil {
			_ = session.Close()
		}
		session = nil
	}
	b.t.Cleanup(disconnect)
	repeat(b.t, 40*time.Millisecond, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if session == nil || config != b.reading.Load() {
			disconnect()
			config = b.reading.Load()
			session, _ = client.Dial(ctx, *config)
			return nil
		}
		out, err := session.Execute(ctx, client.Command{Text: "SELECT * FROM statement", Domain: "d", JSON: true})
		if err != nil || out.Disposition != client.Completed { // a fault may fail a read
			return nil
		}
		return b.checkRead(rowsOf(out))
	})
	return stopWriting
}

// repeat calls f with pauses until it fails the test, stop is called or the test ends.
func repeat(t *testing.T, pause time.Duration, f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(pause) {
			if err := f(ctx); err != nil {
				t.Error(err)
				return
			}
		}
	})
	t.Cleanup(wg.Wait)
	return func() {
		cancel()
		wg.Wait()
	}
}

func rowsOf(out client.Outcome) []row {
	var result struct{ Rows []row }
	if err := json.Unmarshal([]byte(out.Data), &result); err != nil {
		panic(err)
	}
	return result.Rows
}

// checkRead requires that all of statement belongs to one prefix, which includes that of the last read.
func (b *bank) checkRead(rows []row) error {
	at, sum := prefix{}, 0
	for _, r := range rows {
		if err := b.ledger.check(r, b.source); err != nil {
			return fmt.Errorf("a query: %w", err)
		}
		at, sum = r.prefix(), sum+r.Balance
	}
	if sum != 0 || slices.ContainsFunc(rows, func(r row) bool { return r.prefix() != at }) {
		return fmt.Errorf("a query mixes epochs: %+v", rows)
	}
	if last := b.seen.Swap(&at); !covers(at, *last) {
		return fmt.Errorf("a query went back from %v to %v", *last, at)
	}
	return nil
}

func (b *bank) chooseReader() {
	running := b.Others(nil)
	b.reading.Store(new(running[b.random.IntN(len(running))].Config()))
}

// awaitProgress waits until a query has seen all transfers so far.
func (b *bank) awaitProgress() {
	b.t.Helper()
	b.chooseReader()
	sent := b.ledger.end()
	defer func() {
		if b.t.Failed() {
			b.t.Log(nodes.Nervix(b.t, b.Others(nil)[0], b.Root, "status").Stdout)
			b.t.FailNow()
		}
	}()
	nodes.Poll(b.t, "a query sees the transfers", func() bool { return b.t.Failed() || covers(*b.seen.Load(), sent) })
}

func (b *bank) sink(name string) []row { return nodes.ReadRows[row](b.t, filepath.Join(b.Root, name)) }

// checkSinks waits for the final rows, and checks each change after the first skipped of each sink.
func (b *bank) checkSinks(skipped map[string]int) {
	t, end := b.t, b.ledger.end()
	nodes.Poll(t, "the final rows", func() bool {
		final := slices.DeleteFunc(b.sink("statement"), func(r row) bool { return r.prefix() != end })
		audited := slices.ContainsFunc(b.sink("audit"), func(r row) bool { return r.N == end[0]+end[1]+end[2] })
		return len(final) >= accounts && audited == b.audited
	})
	changes := b.sink("statement")[skipped["statement"]:]
	for _, r := range changes {
		nodes.NoError(t, b.ledger.check(r, b.source))
	}
	for _, name := range []string{"total", "audit", "unpaid"} {
		for _, r := range b.sink(name)[skipped[name]:] {
			if r.Balance != 0 {
				t.Fatalf("the sink of %s got %+v", name, r)
			}
		}
	}
	t.Logf("%v transfers, %d changes of statement", end, len(changes))
}
