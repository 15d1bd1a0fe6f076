// SPDX-License-Identifier: Apache-2.0

package commits

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The balances sum to 0 in every epoch.
const balancesProgram = `CREATE TABLE transfers (src BIGINT NOT NULL, dst BIGINT NOT NULL, amount BIGINT NOT NULL)
  FROM FILE 'in' FOLLOW DECODE JSON;
CREATE VIEW balances PARALLELISM 3 AS SELECT account, sum(amount) AS balance
  FROM (SELECT dst AS account, amount FROM transfers UNION ALL SELECT src, -amount FROM transfers) GROUP BY account;
CREATE EMITTER stored FROM balances TO POSTGRES db INSERT TO TABLE '$NAME.balances' MODE EXACTLY ONCE;
`

// The table deltas records what each transaction has added to the balances.
const balancesTables = `CREATE TABLE balances (account bigint PRIMARY KEY, balance bigint);
CREATE TABLE deltas (xid bigint, delta bigint);
CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO $NAME.deltas VALUES (txid_current(), coalesce(NEW.balance, 0) - coalesce(OLD.balance, 0));
  RETURN NULL;
END $$;
CREATE TRIGGER record AFTER INSERT OR UPDATE OR DELETE ON balances FOR EACH ROW EXECUTE FUNCTION record();`

// ledger writes transfers and knows their result.
type ledger struct {
	*namespace
	*nodes.Workspace
	random   *rand.Rand
	balances map[int]int
}

func newLedger(t *testing.T) *ledger {
	l := &ledger{newNamespace(t), nodes.NewWorkspace(t), rand.New(rand.NewPCG(1, 2)), map[int]int{}}
	l.psql(balancesTables)
	l.Write("in", "")
	return l
}

func (l *ledger) transfer(src, dst, amount int) string {
	l.balances[src] -= amount
	l.balances[dst] += amount
	return fmt.Sprintf(`{"src":%d,"dst":%d,"amount":%d}`, src, dst, amount)
}

// traffic writes transfers among 200 accounts, spread over several epochs.
func (l *ledger) traffic() {
	for range 15 {
		var lines []string
		for range 20 {
			lines = append(lines, l.transfer(l.random.IntN(200), l.random.IntN(200), 1+l.random.IntN(1000)))
		}
		l.Append("in", lines...)
		time.Sleep(30 * time.Millisecond)
	}
}

// awaitTable waits until PostgreSQL has the balances, except for that of one account.
func (l *ledger) awaitTable(except int) {
	want := 0
	for account, balance := range l.balances {
		if account != except {
			want += (account + 1) * balance
		}
	}
	query := fmt.Sprint("SELECT sum((account + 1) * balance) FROM balances WHERE account <> ", except)
	nodes.Eventually(l.t, "the table has the balances", func() bool { return l.psql(query) == fmt.Sprint(want) })
}

func (l *ledger) unbalancedTransactions() string {
	return l.psql("SELECT count(*) FROM (SELECT FROM deltas GROUP BY xid HAVING sum(delta) <> 0) AS unbalanced")
}

// awaitTopic reads the only partition until it has the balances, and checks their sum after each transaction.
func (l *ledger) awaitTopic() {
	consumer := l.kafkaClient(kgo.ConsumeTopics(l.name), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	ctx, cancel := context.WithTimeout(l.t.Context(), 2*time.Minute)
	defer cancel()
	got, sum := map[int]int{}, 0
	for !maps.Equal(got, l.balances) {
		nodes.NoError(l.t, ctx.Err())
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if r.Attrs.IsControl() {
				nodes.Equal(l.t, sum, 0)
				return
			}
			var row struct{ Account, Balance int }
			nodes.NoError(l.t, json.Unmarshal(r.Value, &row))
			sum += row.Balance - got[row.Account]
			got[row.Account] = row.Balance
		})
	}
}

func TestPassesAreAtomic(t *testing.T) {
	t.Parallel()
	l := newLedger(t)
	l.partitions = 1
	l.createTopic(l.name, nil)
	cluster := nodes.StartCluster(t, 3, nodes.Options{Root: l.Dir})
	l.Node = cluster.Nodes[0]
	l.Apply(l.program(balancesProgram + "START;"))
	l.traffic()
	l.awaitTable(-1)

	// Changes split no pass, and the backfill of a new emitter is one transaction too.
	var changed atomic.Bool
	var writer sync.WaitGroup
	stopWriter := func() {
		changed.Store(true)
		writer.Wait()
	}
	defer stopWriter()
	writer.Go(func() {
		for !changed.Load() {
			l.traffic()
		}
	})
	l.Exec("d", l.expand("CREATE EMITTER sent FROM balances TO KAFKA broker TOPIC '$NAME' MODE EXACTLY ONCE ENCODE JSON"))
	for range 3 {
		l.Exec("d", "CREATE EMITTER extra FROM balances TO FILE 'extra' ENCODE JSON; DROP EMITTER extra")
	}
	l.Exec("d", "ALTER VIEW balances SET PARALLELISM 2")
	l.Exec("d", "STOP; START")
	stopWriter()

	cluster.AwaitReplicas()
	owner := cluster.Owner(l.Node.DialDomain("d"), "stored")
	l.traffic()
	owner.Kill()
	l.Node = cluster.Restart(owner)
	l.traffic()

	l.awaitTable(-1)
	nodes.Equal(t, l.unbalancedTransactions(), "0")
	l.awaitTopic()
	l.AwaitResponse("d", "DESCRIBE VIEW balances", "split passes: 0")
}

func TestRejectedChangeSplitsItsPass(t *testing.T) {
	t.Parallel()
	const rejected = 1000
	l := newLedger(t)
	l.psql(fmt.Sprintf("ALTER TABLE balances ADD CONSTRAINT closed CHECK (account <> %d)", rejected))
	l.Serve()
	l.Apply(l.program(balancesProgram + "START;"))
	l.Append("in", l.transfer(1, rejected, 5))
	l.AwaitResponse("d", "DESCRIBE EMITTER stored", "pending changes: 1")

	// Later passes are atomic again, between the retries.
	l.traffic()
	l.awaitTable(rejected)
	nodes.Equal(t, l.unbalancedTransactions(), "1")
	l.psql("ALTER TABLE balances DROP CONSTRAINT closed")
	l.awaitTable(-1)
	l.AwaitResponse("d", "DESCRIBE VIEW balances", "split passes: 1\n")
	for _, statement := range []string{"STOP", "START"} {
		l.Exec("d", statement)
		l.AwaitResponse("d", "DESCRIBE VIEW balances", "split passes: 1\n")
	}
}

// The pass is also larger than the outbox, so the table cannot send all of it before a commit.
func TestLargePassIsSplit(t *testing.T) {
	t.Parallel()
	const rows = 3000
	w := nodes.NewWorkspace(t)
	w.Append("in", fmt.Sprintf(`{"n":%d}`, rows))
	w.Serve()
	w.Apply(`CREATE DOMAIN d; USE d;
		CREATE TABLE t (n BIGINT NOT NULL) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE VIEW v AS SELECT k, repeat('x', 15000 + count(*)) AS text
		  FROM (SELECT unnest(range(n)) AS k FROM t) GROUP BY k;
		CREATE EMITTER e FROM v TO FILE 'out' MODE EXACTLY ONCE ENCODE JSON;
		CREATE EMITTER second FROM v TO FILE 'second' MODE EXACTLY ONCE ENCODE JSON;
		START;`)
	nodes.Eventually(t, "all rows are written", func() bool { return strings.Count(w.Read("out"), "\n") == rows })
	w.AwaitResponse("d", "DESCRIBE VIEW v", "split passes: 1\n")
}
