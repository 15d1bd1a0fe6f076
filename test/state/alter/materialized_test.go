// SPDX-License-Identifier: Apache-2.0

package alter

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// shop enriches sales with prices. %s is the option FOLLOW, or empty.
const shop = `
CREATE SCHEMA key (item STRING);
CREATE BRANCH by_item SCHEMA key TTL 1h;
CREATE SCHEMA row (item STRING, n I64);
CREATE RELAY prices SCHEMA row BRANCHED BY by_item WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY sales SCHEMA row BRANCHED BY by_item;
CREATE RELAY bills SCHEMA row BRANCHED BY by_item;
CREATE INGESTOR price_reader FROM FILE 'prices.ndjson' %[1]s DECODE JSON TO prices;
CREATE INGESTOR sale_reader FROM FILE 'sales.ndjson' %[1]s DECODE JSON TO sales;
CREATE JUNCTION pricing FROM sales USING MATERIALIZED STATE prices REQUIRED WAIT
  TO bills INHERIT item SET n = input.n * relay_state.prices.n;
CREATE EMITTER writer FROM bills TO FILE 'bills.ndjson' ENCODE JSON;
`

// add appends rows, given as "item=n", to a file. It creates the file even without rows.
func (p *liveDomain) add(name string, rows ...string) {
	var text strings.Builder
	for _, row := range rows {
		item, n, _ := strings.Cut(row, "=")
		fmt.Fprintf(&text, "{\"item\":%q,\"n\":%s}\n", item, n)
	}
	nodes.AppendFile(p.t, filepath.Join(p.root, name+".ndjson"), text.String())
}

// use switches to a new session on a node.
func (p *liveDomain) use(n *nodes.Node) {
	p.Session = n.DialDomain("d")
}

func (p *liveDomain) startShop() {
	p.add("prices")
	p.add("sales")
	p.Do(fmt.Sprintf(shop, "FOLLOW") + "START;\n")
}

type state struct {
	Owner    string
	Replicas []string
	Entries  []struct{ Key, Payload json.RawMessage }
}

func (p *liveDomain) state(relay string) (s state, ok bool) {
	out, err := p.Try("SHOW RELAY " + relay + " MATERIALIZED STATE FORMAT JSON")
	return s, err == nil && out.Disposition == client.Completed && json.Unmarshal([]byte(out.Data), &s) == nil
}

// awaitPrices waits until the relay prices has exactly these entries, given as "item=n".
func (p *liveDomain) awaitPrices(want ...string) (s state) {
	p.t.Helper()
	nodes.Eventually(p.t, fmt.Sprint("the prices are ", want), func() (ok bool) {
		s, ok = p.state("prices")
		var got []string
		for _, e := range s.Entries {
			got = append(got, itemOf(e.Payload))
		}
		return ok && slices.Equal(got, want)
	})
	return s
}

func itemOf(object []byte) string {
	var row struct {
		Item string
		N    int
	}
	_ = json.Unmarshal(object, &row) // a partial line matches nothing
	return fmt.Sprint(row.Item, "=", row.N)
}

func (p *liveDomain) awaitBill(want string) {
	p.t.Helper()
	nodes.Eventually(p.t, "the bill "+want, func() bool {
		return slices.ContainsFunc(strings.Fields(string(p.read("bills.ndjson"))), func(line string) bool {
			return itemOf([]byte(line)) == want
		})
	})
}

func (p *liveDomain) awaitText(statement, want string) {
	p.t.Helper()
	nodes.Eventually(p.t, statement+" shows "+want, func() bool { return strings.Contains(p.Do(statement).Text, want) })
}

func (p *liveDomain) wantRefused(statement, want string) {
	p.t.Helper()
	if got := p.Refused(statement); !strings.Contains(got, want) {
		p.t.Errorf("%s: got %q, want %q", statement, got, want)
	}
}

// req: R-018
// req: R-053
// req: R-057
// req: R-058
// req: R-062
// req: R-067 half: planned moves
func TestMaterializedStateAcrossRestarts(t *testing.T) {
	if testing.Short() {
		t.Skip("kills a node")
	}
	p := &liveDomain{t: t, root: t.TempDir()}
	options := nodes.Options{Data: filepath.Join(t.TempDir(), "data"), Root: p.root}
	node := nodes.Start(t, options)
	node.Dial().Do("CREATE DOMAIN d")
	p.use(node)
	p.startShop()
	const show, waiting = "SHOW RELAY prices MATERIALIZED STATE", "relay=prices absent=REQUIRED WAIT waiting=1 "
	p.awaitText(show, "kind: RELAY\nowner: n1\nreplicas: -\nmaterialized state is empty")
	p.wantRefused("SHOW RELAY sales MATERIALIZED STATE", "is not materialized")
	p.wantRefused("ALTER RELAY prices DROP MATERIALIZED STATE", "JUNCTION pricing reads the state")
	p.wantRefused("ALTER RELAY sales DROP MATERIALIZED STATE", "materialized")
	p.add("prices", "tea=2", "jam=5", "tea=3")
	p.add("sales", "rye=1")
	p.awaitText("DESCRIBE JUNCTION pricing", waiting)
	p.awaitText("DESCRIBE INGESTOR price_reader", "line=3")
	p.awaitText(show, `key={"item":"tea"} payload={"item":"tea","n":3}`)
	p.awaitText("DESCRIBE RELAY prices", "materialized: yes")

	// READ shows definitions but no rows.
	p.Do("CREATE USER clerk WITH PASSWORD 'a long one' RESTRICTED;\n", "GRANT READ ON DOMAIN d TO clerk")
	config := node.Config()
	config.User, config.Password = "clerk", "a long one"
	clerk := &liveDomain{t: t, Session: node.DialWith(t, config)}
	clerk.Use("d")
	clerk.wantRefused(show, "lacks the privilege ROWS ON DOMAIN d")
	p.Do("GRANT ROWS ON DOMAIN d TO clerk")
	clerk.awaitPrices("jam=5", "tea=3")
	clerk.wantRefused("STOP", "lacks the privilege WRITE")

	// The entries survive a crash, but the relay's list of branches does not.
	const presence = "DESCRIBE RELAY prices WHERE (item = 'tea')"
	p.awaitText(presence, "\nexists")
	node.Kill()
	p.use(nodes.Start(t, options))
	p.awaitPrices("jam=5", "tea=3")
	p.awaitText(presence, "does not exist")
	p.awaitText("DESCRIBE JUNCTION pricing", waiting)

	// A waiting row blocks no change, and is redelivered after those that restart an operator.
	p.change("ALTER JUNCTION pricing SET FILTER WHERE n > 0", dynamic)
	p.change("ALTER RELAY prices SET CAPACITY 3", dynamic)
	p.change("ALTER INGESTOR sale_reader SET FROM FILE 'sales.ndjson' FOLLOW MODE ACK PARALLEL MAX 50", entityPause)
	p.change("BEGIN; DROP BRANCH by_item; CREATE BRANCH by_item SCHEMA key TTL 2h; COMMIT", domainPause)
	p.awaitPrices("jam=5", "tea=3")
	p.awaitText("DESCRIBE JUNCTION pricing", waiting)
	p.change("ALTER JUNCTION pricing ALTER MATERIALIZED STATE prices SET DEFAULT {item = '', n = 7}", entityPause)
	p.awaitBill("rye=7")
	p.change("ALTER JUNCTION pricing ALTER MATERIALIZED STATE prices SET REQUIRED WAIT", entityPause)
	p.add("sales", "oat=2")
	p.awaitText("DESCRIBE JUNCTION pricing", waiting)

	p.Do("STOP")
	p.awaitPrices("jam=5", "tea=3")
	p.Do("ALTER SCHEMA row ADD FIELD note STRING OPTIONAL")
	p.awaitPrices("jam=5", "tea=3")
	p.Do("START")
	p.add("prices", "oat=4")
	p.awaitPrices("oat=4")
	p.awaitBill("oat=8")
}

// req: R-022
// req: R-023
// req: R-024
func TestMaterializedStateIsAddedAndDroppedUnderLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a pipeline under load")
	}
	const add, drop = "ALTER RELAY keyed SET MATERIALIZED STATE LAST BY TIMESTAMP", "ALTER RELAY keyed DROP MATERIALIZED STATE"
	p := startLiveDomain(t, 1, 2000)
	p.change(add, entityPause)
	p.change(drop, entityPause)
	p.change(add, entityPause)
	p.awaitAcknowledged(p.issued.Load() + 5*keys)
	p.stopLoad()
	total := int(p.issued.Load())
	p.awaitAcknowledged(int64(total))
	s, _ := p.state("keyed")
	for _, e := range s.Entries {
		var r row
		if nodes.NoError(t, json.Unmarshal(e.Payload, &r)); r.ID < total-keys {
			t.Errorf("the entry %s is not the last of %d rows", e.Payload, total)
		}
	}
	p.change(drop, entityPause)
	p.change(add, entityPause)
	if again, ok := p.state("keyed"); len(s.Entries) != keys || !ok || len(again.Entries) > 0 {
		t.Errorf("%d entries, and %d after DROP and SET", len(s.Entries), len(again.Entries))
	}
	p.finish()
}

// req: R-055
// req: R-056
// req: R-068
func TestMaterializedStateSurvivesFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("kills a node")
	}
	p := &liveDomain{t: t, root: t.TempDir()}
	cluster := nodes.StartCluster(t, 3, nodes.Options{Root: p.root})
	first := cluster.Leader()
	first.Dial().Do("CREATE DOMAIN d")
	p.use(first)
	nodes.Eventually(t, "the cluster has agreed on its version", func() bool {
		out, err := p.Try("GRANT ROWS ON DOMAIN d TO admin")
		return err == nil && out.Disposition == client.Completed
	})
	p.startShop()
	p.Do("BEGIN; DROP BRANCH by_item; CREATE BRANCH by_item SCHEMA key TTL 1h MAX INSTANCES 2 EVICT LRU; COMMIT")
	nodes.Eventually(t, "the relay has a replica", func() bool { return len(p.awaitPrices().Replicas) > 0 })
	for _, n := range cluster.Nodes {
		n.AwaitVote()
	}
	first.AwaitReplicas()
	p.add("prices", "old=1")
	p.awaitPrices("old=1")
	p.add("prices", "jam=5", "tea=3")
	p.awaitPrices("jam=5", "tea=3")
	p.add("prices", "tea=4")
	p.add("sales", "rye=2")
	p.awaitText("DESCRIBE INGESTOR price_reader", "line=4")
	p.awaitText("DESCRIBE JUNCTION pricing", "waiting=1 ")
	before := p.awaitPrices("jam=5", "tea=4")

	owner := cluster.Node(before.Owner)
	p.use(cluster.Others(owner)[0])
	owner.Kill()
	after := p.awaitPrices("jam=5", "tea=4")
	if !slices.Contains(before.Replicas, after.Owner) {
		t.Errorf("the new owner %s is not one of the replicas %v", after.Owner, before.Replicas)
	}

	// A waiting row does not keep the domain from moving.
	cluster.Restart(owner).AwaitReplicas()
	p.awaitText("DESCRIBE JUNCTION pricing", "waiting=1 ")
	p.Do("DRAIN NODE " + after.Owner)
	p.awaitPrices("jam=5", "tea=4")
	p.add("prices", "rye=6")
	p.awaitBill("rye=12")
}

func TestEveryKindOfOperatorReadsMaterializedState(t *testing.T) {
	const uses, price = " USING MATERIALIZED STATE prices REQUIRED WAIT ", " relay_state.prices.n "
	program := "CREATE DOMAIN d; USE d;" + fmt.Sprintf(shop, "") + `
CREATE RESOURCE guests;
UPLOAD RESOURCE guests VERSION 'guests';
CREATE DEDUPLICATOR d FROM sales DEDUPLICATE ON input.n /` + price + `MAX TIME 1h` + uses + `
  TO bills SET item = 'deduplicator', n =` + price + `;
CREATE REORDERER r FROM sales FILTER WHERE n <` + price + `BY input.n MAX TIME 1h` + uses + `
  TO bills SET item = 'reorderer', n = input.n +` + price + `;
CREATE WINDOW PROCESSOR w FROM sales WIDTH 2 MESSAGES STEP 2 MESSAGES` + uses + `
  TO bills SET item = 'window', n = 10 * SUM(input.n) +` + price + `;
CREATE CORRELATOR c LEFT FROM sales WHERE left.n <` + price + `RIGHT FROM sales WHERE right.n >` + price + `
  CORRELATE WHERE left.item = right.item AND right.n - left.n - 3 =` + price + `MATCH EARLIEST MAX TIME 1h ON CORRELATION TIMEOUT DROP, DROP` + uses + `
  TO bills SET item = 'correlator', n = left.n + right.n +` + price + `;
CREATE WASM PROCESSOR g FROM sales FILTER WHERE n >` + price + `
  USING RESOURCE guests VERSION 1 FILE 'pass.wasm' MAX FUEL 100000000 MAX MEMORY 16MiB` + uses + `
  TO bills SET item = 'wasm', n = n -` + price + `ON GLOBAL ERROR LOG;
CREATE REINGESTOR i FROM sales FILTER WHERE n = 2` + uses + `TO bills SET item = 'reingestor', n =` + price + `;
CREATE EMITTER e FROM sales WHERE n = 2` + uses + `TO FILE 'own.ndjson' ENCODE JSON SET item = 'emitter', n =` + price + `;
CREATE RELAY quotes SCHEMA row BRANCHED BY by_item;
CREATE GENERATOR t USING MATERIALIZED STATE prices EACH 1ms BRANCHED BY by_item TO quotes SET item = 'x', n = 1
  FLUSH EACH 1h MAX BATCH SIZE 1MiB;
CREATE EMITTER q FROM quotes TO FILE 'quotes.ndjson' ENCODE JSON;
START;`
	p := &liveDomain{t: t, root: t.TempDir()}
	nodes.WriteFile(t, filepath.Join(p.root, "p.nspl"), []byte(program))
	nodes.WriteFile(t, filepath.Join(p.root, "guests/pass.wasm"), nodes.ReadFile(t, "../../../wasm/guest/testdata/c_passthrough.wasm"))
	p.add("prices", "tea=10")
	p.add("sales", "tea=2", "tea=15")
	nodes.Run(t, p.root, "run", "p.nspl").Must(t)
	var got []string
	for _, line := range strings.Fields(string(p.read("bills.ndjson")) + string(p.read("own.ndjson"))) {
		got = append(got, itemOf([]byte(line)))
	}
	slices.Sort(got)
	want := "correlator=27 deduplicator=10 deduplicator=10 emitter=10 reingestor=10 reorderer=12 tea=150 tea=20 wasm=5 window=180"
	if strings.Join(got, " ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, " "), want)
	}
}
