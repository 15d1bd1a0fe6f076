// SPDX-License-Identifier: Apache-2.0

package endtoend

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

const patience = 3 * time.Minute

// A guest gives its rows no origins, so a second deduplicator removes the repeats that a failover causes
// downstream of it. The lateness covers a round, since the producer may repeat one.
const program = `CREATE DOMAIN shop;
USE shop;
CREATE RESOURCE files;
UPLOAD RESOURCE files VERSION 'files';
CREATE SCHEMA sale (id I64, shop I64, product I64, units I64, at DATETIME);
CREATE SCHEMA priced (id I64, shop I64, amount I64);
CREATE SCHEMA price (product I64, cents I64);
CREATE SCHEMA shop_key (shop I64);
CREATE SCHEMA revenue (shop I64, start DATETIME, sales I64, amount I64);
CREATE WIRE AVRO SCHEMA sale_avro MODE STRICT (id LONG, shop LONG, product LONG, units LONG, at LONG);
CREATE CODEC sales FROM WIRE AVRO SCHEMA sale_avro TO SCHEMA sale ENCODE at AS EPOCH MILLISECONDS;
CREATE WIRE CSV SCHEMA price_csv MODE STRICT (product INTEGER, cents INTEGER);
CREATE CODEC prices FROM WIRE CSV SCHEMA price_csv TO SCHEMA price;
CREATE HASH MAP prices KEY product FROM RESOURCE files VERSION LATEST PATH 'prices.csv' DECODE USING prices;

CREATE BRANCH by_shop PARALLELISM 3 SCHEMA shop_key TTL 24h;
CREATE RELAY online SCHEMA sale BRANCHED BY by_shop;
CREATE RELAY in_store SCHEMA sale BRANCHED BY by_shop;
CREATE RELAY firsts SCHEMA sale BRANCHED BY by_shop;
CREATE RELAY amounts SCHEMA priced BRANCHED BY by_shop;
CREATE RELAY checked SCHEMA priced BRANCHED BY by_shop;
CREATE RELAY counted SCHEMA priced BRANCHED BY by_shop;
CREATE RELAY revenues SCHEMA revenue BRANCHED BY by_shop;

CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = '$KAFKA'};
CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = '$POSTGRES'};
CREATE INGESTOR web FROM KAFKA broker TOPIC 'sales' OFFSET BY DOMAIN DECODE USING sales TIMESTAMP AT at TO online;
CREATE INGESTOR till FROM CLIENT SCHEMA sale TIMESTAMP AT at TO in_store;
CREATE DEDUPLICATOR once FROM online, in_store DEDUPLICATE ON id MAX TIME 24h TO firsts;
CREATE JUNCTION pricing FROM firsts TO amounts
  SET id = input.id, shop = input.shop, amount = input.units * coalesce(LOOKUP_HASH_MAP('prices', input.product, 'cents'), 1);
CREATE WASM PROCESSOR guest FROM amounts
  USING RESOURCE files VERSION LATEST FILE 'guest.wasm' MAX FUEL 100000000 MAX MEMORY 16MiB
  TO checked ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
CREATE DEDUPLICATOR again FROM checked DEDUPLICATE ON id MAX TIME 24h TO counted;
CREATE WINDOW PROCESSOR totals FROM counted WIDTH 10s DURATION STEP 5s DURATION ALIGNED ALLOWED LATENESS 20s IDLE TIMEOUT 1h
  TO revenues SET shop = branch.shop, start = window_start(), sales = COUNT(*), amount = SUM(amount);
CREATE EMITTER table FROM revenues TO POSTGRES db INSERT TO TABLE 'revenue' ON CONFLICT ('shop', 'start') DO UPDATE;
CREATE CLIENT store TYPE S3 CONFIG {'endpoint' = '$S3', 'region' = 'us-east-1', 'path_style_access' = TRUE,
  'access_key_id' = '$USER', 'secret_access_key' = '$PASSWORD'};
CREATE CLIENT tables TYPE ICEBERG_REST CONFIG {'uri' = '$CATALOG', 'warehouse' = 's3://lake/', 'prefix' = 'lake', 'sigv4' = TRUE};
CREATE EMITTER lake FROM revenues TO ICEBERG ON S3 store TABLE 'ns.revenue' LOCATION 's3://lake/ns/revenue'
  CATALOG tables COMMIT EACH 500ms;
START;
`

// oracle prints the expected rows that end before a time in Unix milliseconds.
const oracle = `import duckdb, sys
duckdb.execute("set enable_progress_bar = false")
for row in duckdb.execute("""
  select shop, (epoch_ms("at") // 5000 - k) * 5000 as start, count(*), sum(units * coalesce(cents, 1))
  from (select distinct * from read_json('sales.ndjson',
    columns = {id: 'bigint', shop: 'bigint', product: 'bigint', units: 'bigint', "at": 'timestamp'}))
  left join read_csv('files/prices.csv', header = false, columns = {product: 'bigint', cents: 'bigint'}) using (product),
  range(2) r(k) group by all having start + 10000 <= ?""", [int(sys.argv[1])]).fetchall():
    print(*row, sep="|")`

// iceberg creates the table. Given a time, it prints the rows that end before it, like oracle.
const iceberg = `import boto3, botocore.config, pyarrow, sys
from pyiceberg.catalog.rest import RestCatalog
url, uri, user, password, *end = sys.argv[1:]
if not end:
    boto3.client("s3tables", endpoint_url=url, region_name="us-east-1", aws_access_key_id=user,
        aws_secret_access_key=password, config=botocore.config.Config(proxies={})).create_table_bucket(name="lake")
catalog = RestCatalog("lake", **{"uri": uri, "warehouse": "s3://lake/", "prefix": "lake", "s3.endpoint": url,
    "rest.sigv4-enabled": "true", "rest.signing-name": "s3", "rest.signing-region": "us-east-1",
    "client.region": "us-east-1", "client.access-key-id": user, "client.secret-access-key": password})
if not end:
    catalog.create_namespace("ns")
    catalog.create_table("ns.revenue", location="s3://lake/ns/revenue", schema=pyarrow.schema(
        [("shop", "int64"), ("start", pyarrow.timestamp("us", "UTC")), ("sales", "int64"), ("amount", "int64")]))
    sys.exit()
for r in catalog.load_table("ns.revenue").scan().to_arrow().to_pylist():
    start = int(r["start"].timestamp()) * 1000
    if start + 10000 <= int(end[0]):
        print(r["shop"], start, r["sales"], r["amount"], sep="|")`

// shopCluster is the cluster, its input and the servers.
type shopCluster struct {
	t       *testing.T
	dir     string
	db, s3  *servers.Server
	cluster *nodes.Cluster
	input   *input
	stop    func() // ends the input
}

// TestWholeProduct applies each disturbance once, and 25 times under NERVIX_SOAK. NERVIX_CYCLES sets
// another number.
func TestWholeProduct(t *testing.T) {
	w := newShopCluster(t)
	cycles := soak.Count(1, 25)
	if n, err := strconv.Atoi(os.Getenv("NERVIX_CYCLES")); err == nil {
		cycles = n
	}
	for cycle := range cycles {
		for _, step := range []struct {
			name string
			run  func()
		}{
			{"kill the leader", func() { w.kill(w.cluster.Leader()) }},
			{"alter", func() { w.execute(fmt.Sprintf("ALTER JUNCTION pricing SET FILTER WHERE units > %d", -cycle)) }},
			{"rescale", func() { w.execute(fmt.Sprintf("ALTER BRANCH by_shop SET PARALLELISM %d", []int{2, 5, 3}[cycle%3])) }},
			{"kill a follower", func() { w.kill(w.cluster.Others(w.cluster.Leader())[cycle%2]) }},
			{"restore", w.restore},
		} {
			w.awaitResults()
			t.Logf("cycle %d, round %d: %s", cycle, w.input.acknowledged.Load(), step.name)
			step.run()
		}
	}
	w.check()
}

func newShopCluster(t *testing.T) *shopCluster {
	producer := built(t, "capi", "capi/examples/produce")
	nodes.Lake(t)
	w := &shopCluster{t: t, dir: t.TempDir(), db: servers.Postgres(t), s3: servers.S3(t)}
	w.pyiceberg()
	broker := servers.Kafka(t)
	w.input = newInput(t, broker.Addr, producer)
	w.query("CREATE TABLE revenue (shop bigint, start timestamptz, sales bigint, amount bigint, PRIMARY KEY (shop, start))")

	var prices []byte
	for product := range listedProducts {
		prices = fmt.Appendf(prices, "%d,%d\n", product, 99+100*product)
	}
	nodes.WriteFile(t, w.dir+"/files/prices.csv", prices)
	nodes.WriteFile(t, w.dir+"/files/guest.wasm", nodes.ReadFile(t, "../../../wasm/guest/testdata/c_passthrough.wasm"))
	nodes.WriteFile(t, w.dir+"/shop.nspl", []byte(strings.NewReplacer("$KAFKA", broker.Addr, "$POSTGRES", w.db.URL,
		"$S3", w.s3.URL, "$CATALOG", w.s3.Catalog, "$USER", w.s3.User, "$PASSWORD", w.s3.Password).Replace(program)))
	w.startCluster()
	w.nervix("-f", "shop.nspl")
	w.stop = w.input.start(w.contexts())
	return w
}

// built returns the path of a program that a target of make leaves in bin, or skips the test.
func built(t *testing.T, target, name string) string {
	path, _ := filepath.Abs(filepath.Join(cmp.Or(os.Getenv("NERVIX_PROGRAMS"), "../../../bin"), name))
	if _, err := os.Stat(path); err != nil && os.Getenv("NERVIX_SERVERS") == "required" && !testing.Short() {
		t.Fatalf("run make %s: %v", target, err)
	} else if err != nil {
		t.Skip("run make " + target)
	}
	return path
}

func (w *shopCluster) startCluster() {
	w.cluster = nodes.StartCluster(w.t, 3, nodes.Options{Flags: []string{"--failure-timeout=2s"}})
}

func (w *shopCluster) contexts() (files []string) {
	for _, n := range w.cluster.Nodes {
		files = append(files, filepath.Join(n.Data, "context.json"))
	}
	return files
}

func (w *shopCluster) run(program string, arguments ...string) string {
	w.t.Helper()
	done := nodes.RunCommand(w.t, w.dir, exec.Command(program, arguments...))
	if done.Code != 0 {
		w.t.Fatalf("%s %.200q: exit %d\n%s%s", program, arguments, done.Code, done.Stdout, done.Stderr)
	}
	return strings.TrimSpace(done.Stdout)
}

func (w *shopCluster) query(sql string) string {
	w.t.Helper()
	return w.run(w.db.Psql, "-XqAt", w.db.URL, "-c", sql)
}

func (w *shopCluster) pyiceberg(end ...string) string {
	w.t.Helper()
	return w.run(servers.Python(w.t), append([]string{"-c", iceberg, w.s3.URL, w.s3.Catalog, w.s3.User, w.s3.Password}, end...)...)
}

func (w *shopCluster) nervix(arguments ...string) string {
	w.t.Helper()
	cli := nodes.Must(nodes.CLI())
	return w.run(cli, append([]string{"--context", w.contexts()[0]}, arguments...)...)
}

// retry calls attempt with a new session until it succeeds. A loaded machine can cause a failover at any
// time, during which changes and backups are rejected.
func (w *shopCluster) retry(what string, attempt func(*nodes.Session) error) {
	w.t.Helper()
	nodes.Within(w.t, patience, what, func() bool {
		s := w.cluster.Leader().Dial()
		defer s.Close()
		s.Use("shop")
		err := attempt(s)
		if err != nil {
			w.t.Logf("%s: %v", what, err)
			time.Sleep(time.Second)
		}
		return err == nil
	})
}

func (w *shopCluster) execute(statement string) {
	w.t.Helper()
	w.retry(statement, func(s *nodes.Session) error {
		out, err := s.Try(statement)
		if err == nil && out.Disposition != client.Completed {
			err = fmt.Errorf("%s: %v", out.Disposition, out.Diagnostics)
		}
		return err
	})
}

// awaitResults waits until the window of a round that has not been sent yet is in the table.
func (w *shopCluster) awaitResults() {
	w.t.Helper()
	next := firstSale.Add(time.Duration(w.input.acknowledged.Load()) * roundTime).Format(time.RFC3339)
	nodes.Within(w.t, patience, "windows close from "+next, func() bool {
		time.Sleep(100 * time.Millisecond) // each query starts psql
		return w.query("SELECT max(start) >= '"+next+"' FROM revenue") == "t"
	})
}

// kill kills a node, and restarts it once results flow without it.
func (w *shopCluster) kill(victim *nodes.Node) {
	w.cluster.AwaitReplicas()
	victim.Kill()
	w.awaitResults()
	w.cluster.Restart(victim)
}

// restore takes a backup, lets the pipeline run on, and replaces the whole cluster. Kafka is read again
// from the archived offsets, and the producer repeats what it has sent since the backup.
func (w *shopCluster) restore() {
	archived, path := w.input.acknowledged.Load(), filepath.Join(w.t.TempDir(), "backup.tar")
	w.retry("backup", func(s *nodes.Session) error {
		report, err := s.Backup(w.t.Context(), client.BackupOptions{Domain: "shop", Path: path})
		if err == nil && report.Domains[0].Cut != "exact" {
			err = fmt.Errorf("the cut is %s", report.Domains[0].Cut)
		}
		return err
	})
	w.awaitResults()
	for _, n := range w.cluster.Nodes {
		n.Kill()
	}
	w.stop()
	w.startCluster()
	w.nervix("restore", "domain", "shop", "--input", path, "--resume")
	sent := w.input.inKafka
	w.input.acknowledged.Store(archived)
	w.stop = w.input.start(w.contexts())
	nodes.Within(w.t, patience, "the producer catches up", func() bool { return w.input.acknowledged.Load() >= sent })
}

// check compares the windows that end before the current round with DuckDB's.
func (w *shopCluster) check() {
	rounds := w.input.acknowledged.Load()
	end := firstSale.Add(time.Duration(rounds) * roundTime).UnixMilli()
	w.awaitResults()
	w.stop()
	nodes.WriteFile(w.t, w.dir+"/sales.ndjson", all(rounds))
	want := strings.Fields(w.run(servers.Python(w.t), "-c", oracle, fmt.Sprint(end)))
	w.t.Logf("%d rounds, %d results", rounds, len(want))
	w.compare("PostgreSQL", want, func() string {
		return w.query(fmt.Sprintf(`SELECT * FROM (SELECT shop, (1000 * extract(epoch FROM start))::bigint AS start, sales, amount
FROM revenue) r WHERE start + 10000 <= %d`, end))
	})
	w.compare("Iceberg", want, func() string { return w.pyiceberg(fmt.Sprint(end)) })
}

// compare waits until read returns all wanted rows, which may repeat. Any other row fails the test.
func (w *shopCluster) compare(name string, want []string, read func() string) {
	w.t.Helper()
	slices.Sort(want)
	nodes.Within(w.t, patience, name+" has all results", func() bool {
		got := slices.Compact(slices.Sorted(strings.FieldsSeq(read())))
		for _, row := range got {
			if i, ok := slices.BinarySearch(want, row); !ok {
				w.t.Fatalf("%s has the row %s; DuckDB's nearest are %v", name, row, want[max(i-1, 0):min(i+1, len(want))])
			}
		}
		return len(got) == len(want)
	})
}
