// SPDX-License-Identifier: Apache-2.0

package alter

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// newShop starts a node with the empty domain d, which the statement creates.
func newShop(t *testing.T, create string) *liveDomain {
	if testing.Short() {
		t.Skip("starts a node")
	}
	p := &liveDomain{t: t, root: t.TempDir()}
	node := nodes.Start(t, nodes.Options{Root: p.root})
	node.Dial().Do(create)
	p.use(node)
	p.add("prices")
	p.add("sales")
	return p
}

// upload adds a version with one file to RESOURCE r.
func (p *liveDomain) upload(name string, content []byte) {
	dir := p.t.TempDir()
	nodes.WriteFile(p.t, filepath.Join(dir, name), content)
	p.MustUpload("d", "r", dir)
}

// req: W-150
func TestResetFailsTheWaitingRowsOfItsBranches(t *testing.T) {
	p := newShop(t, "CREATE DOMAIN d")
	p.Do("CREATE RESOURCE r")
	p.upload("pass.wasm", nodes.ReadFile(t, "../../../wasm/guest/testdata/c_passthrough.wasm"))
	p.Do(fmt.Sprintf(shop, "FOLLOW") + `DROP JUNCTION pricing;
CREATE WASM PROCESSOR g FROM sales USING RESOURCE r VERSION 1 FILE 'pass.wasm' MAX FUEL 100000000 MAX MEMORY 16MiB
  TO bills ON GLOBAL ERROR LOG;
START;`)
	p.add("sales", "tea=1")
	p.awaitText("DESCRIBE INGESTOR sale_reader", "line=1")

	// Rows that fail in a detached operator are not redelivered, so they leave the count for good.
	p.Do("ALTER WASM PROCESSOR g SET DETACHED, ADD MATERIALIZED STATE prices REQUIRED WAIT")
	p.add("sales", "tea=2", "jam=3", "rye=4")
	const describe, reset = "DESCRIBE WASM PROCESSOR g", "RESET WASM PROCESSOR g STATE IN DOMAIN d FOR "
	p.awaitText(describe, "waiting=3 ")
	p.Do(reset + "BRANCH VALUES {item = 'tea'}")
	p.awaitText(describe, "waiting=2 ")
	p.add("prices", "jam=1")
	p.awaitBill("jam=3")
	p.awaitText(describe, "waiting=1 ")
	p.Do(reset + "ALL BRANCHES")
	p.awaitText(describe, "waiting=0 ")
}

// req: R-047 half: TTL
func TestEvictionFailsWaitingRows(t *testing.T) {
	p := newShop(t, "CREATE DOMAIN d")
	p.Do(fmt.Sprintf(shop, "FOLLOW") + "ALTER JUNCTION pricing SET DETACHED;\nSTART;\n")
	p.Do("BEGIN; DROP BRANCH by_item; CREATE BRANCH by_item SCHEMA key TTL 1h MAX INSTANCES 2 EVICT LRU; COMMIT")
	for n, sale := range []string{"tea=1", "jam=2"} {
		p.add("sales", sale)
		p.awaitText("DESCRIBE JUNCTION pricing", fmt.Sprintf("waiting=%d ", n+1))
	}
	p.add("prices", "rye=5")
	p.add("sales", "rye=3") // it does not wait, but still evicts tea
	p.awaitBill("rye=15")
	p.awaitText("DESCRIBE JUNCTION pricing", "waiting=1 ")
	p.add("prices", "jam=7")
	p.awaitBill("jam=14")
}

func TestRunEndsIfTheSourceOfTheEntriesIsBlocked(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for retries")
	}
	p := &liveDomain{t: t, root: t.TempDir()}
	program := strings.Replace(fmt.Sprintf(shop, ""), "TO prices;", "TO prices ON MESSAGE ERROR LOG;", 1)
	nodes.WriteFile(t, filepath.Join(p.root, "p.nspl"), []byte("CREATE DOMAIN d; USE d;"+program+"START;"))
	p.add("prices", "jam=malformed")
	p.add("sales", "jam=1")
	done := nodes.Run(t, p.root, "run", "p.nspl")
	if done.Code != 1 || !strings.Contains(done.Stderr, "RELAY prices has no entry for its branch; INGESTOR price_reader is blocked") {
		t.Errorf("exit %d\n%s", done.Code, done.Stderr)
	}
}

// An hour of this domain takes a tenth of a second, so ticks on the wall clock would never come.
func TestGeneratorFollowsAPacedClockAndChanges(t *testing.T) {
	p := newShop(t, "CREATE PACED DOMAIN d WITH PERIOD 100d SKEW 100d")
	const hours = "date_diff('hour', '2030-01-01T00:00:00Z' AS DATETIME, now())"
	p.Do(`CREATE SCHEMA row (item STRING, n I64);
CREATE RELAY prices SCHEMA row UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY bills SCHEMA row UNBRANCHED;
CREATE INGESTOR reader FROM FILE 'prices.ndjson' FOLLOW DECODE JSON TIMESTAMP NOW TO prices;
CREATE GENERATOR g USING MATERIALIZED STATE prices EACH 1h TO bills SET item = relay_state.prices.item, n = ` + hours + `;
CREATE EMITTER writer FROM bills TO FILE 'bills.ndjson' ENCODE JSON;
START AT '2030-01-01T00:00:00Z' TIME RATE 36000.0;`)
	p.add("prices", "tea=1")
	count := func(item string) int { return strings.Count(string(p.read("bills.ndjson")), `"`+item+`"`) }
	nodes.Eventually(t, "three ticks", func() bool { return count("tea") >= 3 })

	p.change("ALTER GENERATOR g SET EACH 10000d, REPLACE ROUTE TO bills SET item = 'once', n = relay_state.prices.n", entityPause)
	p.awaitBill("once=1")
	before := count("tea")
	p.change("ALTER GENERATOR g SET EACH 1h, REPLACE ROUTE TO bills SET item = 'again', n = "+hours, entityPause)
	nodes.Eventually(t, "three more ticks", func() bool { return count("again") >= 3 })
	p.change("ALTER SCHEMA row ADD FIELD note STRING OPTIONAL", domainPause)
	p.Do("STOP")
	if count("once") != 1 || count("tea") != before {
		t.Errorf("a replaced generator kept ticking:\n%s", p.read("bills.ndjson"))
	}
}

func TestRebindOfAHashMapKeepsTheStateOfItsReaders(t *testing.T) {
	p := newShop(t, "CREATE DOMAIN d")
	p.Do("CREATE RESOURCE r")
	p.upload("m.ndjson", []byte(`{"item":"tea","n":100}`))
	const uses = " USING MATERIALIZED STATE prices REQUIRED WAIT "
	const tax = " coalesce(LOOKUP_HASH_MAP('taxes', 'tea', 'n'), 0) + relay_state.prices.n"
	p.Do(fmt.Sprintf(shop, "FOLLOW") + `DROP JUNCTION pricing;
CREATE WIRE JSON SCHEMA wire MODE LOOSE (item STRING, n INTEGER);
CREATE CODEC rows FROM WIRE JSON SCHEMA wire TO SCHEMA row;
CREATE HASH MAP taxes KEY item FROM RESOURCE r VERSION 1 PATH 'm.ndjson' DECODE USING rows;
CREATE DEDUPLICATOR once FROM sales DEDUPLICATE ON input.n MAX TIME 1h` + uses + `TO bills SET item = 'once', n = input.n +` + tax + `;
CREATE REORDERER sort FROM sales BY input.n MAX TIME 1h` + uses + `TO bills SET item = 'sort', n = input.n +` + tax + `;
START;`)
	p.add("prices", "tea=10")
	p.add("sales", "tea=1")
	p.awaitText("DESCRIBE INGESTOR sale_reader", "line=1")
	p.upload("m.ndjson", []byte(`{"item":"tea","n":200}`))
	p.Do("REBIND RESOURCE r TO VERSION 2")
	p.add("sales", "tea=1", "tea=2")
	p.awaitText("DESCRIBE INGESTOR sale_reader", "line=3")
	p.change("ALTER REORDERER sort SET MAX TIME 1ms", dynamic)
	p.awaitBill("sort=212")
	p.Do("STOP")
	var got []string
	for _, line := range strings.Fields(string(p.read("bills.ndjson"))) {
		got = append(got, itemOf([]byte(line)))
	}
	if want := "once=111 once=212 sort=211 sort=211 sort=212"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
