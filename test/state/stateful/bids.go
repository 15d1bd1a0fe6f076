// SPDX-License-Identifier: Apache-2.0

// Package stateful tests windows and deduplication on real nodes, under kills, failovers and bad input.
// DuckDB computes the expected results. Package kafka runs the same workload over Kafka partitions.
package stateful

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// Partitions is the number of files or Kafka partitions of the workload.
const Partitions = 3

// Program returns the statements of the workload. from is what follows the ingestor's FROM. One window
// reads all bids, one those that are unique, and a third the results of the second.
func Program(from string) string {
	const timing = " ALLOWED LATENESS 4s IDLE TIMEOUT 1h "
	const totals = " SET auction = branch.auction, start = window_start(), n = COUNT(*), total = SUM(price);\n"
	return `CREATE SCHEMA bid (id I64, auction I64, at DATETIME, price I64);
CREATE SCHEMA auction_key (auction I64);
CREATE SCHEMA result (auction I64, start DATETIME, n I64, total I64);
CREATE BRANCH by_auction SCHEMA auction_key TTL 24h;
CREATE RELAY bids SCHEMA bid BRANCHED BY by_auction;
CREATE RELAY firsts SCHEMA bid BRANCHED BY by_auction;
CREATE RELAY slid SCHEMA result BRANCHED BY by_auction;
CREATE RELAY tumbled SCHEMA result BRANCHED BY by_auction;
CREATE RELAY chained SCHEMA result BRANCHED BY by_auction;
CREATE INGESTOR feed FROM ` + from + ` MODE ACK PARALLEL MAX 300 DECODE JSON TIMESTAMP AT at
  TO bids INHERIT ALL BRANCHED BY by_auction SET auction = input.auction FLUSH IMMEDIATE;
CREATE WINDOW PROCESSOR sliding FROM bids WIDTH 6s DURATION STEP 2s DURATION ALIGNED` + timing + `TO slid` + totals + `
CREATE DEDUPLICATOR once FROM bids DEDUPLICATE ON input.id MAX TIME 24h TO firsts INHERIT ALL FLUSH IMMEDIATE;
CREATE WINDOW PROCESSOR tumbling FROM firsts WIDTH 2s DURATION STEP 2s DURATION ALIGNED` + timing + `TO tumbled` + totals + `
CREATE WINDOW PROCESSOR rollup FROM tumbled WIDTH 10s DURATION STEP 10s DURATION ALIGNED ALLOWED LATENESS 0s
  TO chained SET auction = branch.auction, start = window_start(), n = SUM(n), total = SUM(total);
CREATE EMITTER slid_out FROM slid TO FILE 'slid.ndjson' ENCODE JSON FLUSH IMMEDIATE;
CREATE EMITTER chained_out FROM chained TO FILE 'chained.ndjson' ENCODE JSON FLUSH IMMEDIATE;
START;
`
}

// queries has DuckDB's version of each output file.
var queries = map[string]string{
	"slid.ndjson": `select auction, (epoch_ms("at") // 2000 - k) * 2000, count(*), sum(price)
		from bids, range(3) r(k) group by all`,
	"chained.ndjson": `select auction, epoch_ms("at") // 10000 * 10000, count(*), sum(price)
		from (select distinct * from bids) group by all`,
}

// Bids writes the workload and checks its results.
type Bids struct {
	t      testing.TB
	python string
	root   string
	write  func(partition int, lines string)
	random *rand.Rand
	next   int64
	all    bytes.Buffer
}

// NewBids returns a workload whose results appear in the directory root. write appends lines to a
// partition. The test is skipped if DuckDB is missing.
func NewBids(t testing.TB, root string, write func(partition int, lines string)) *Bids {
	return &Bids{t: t, python: servers.Python(t), root: root, write: write, random: rand.New(rand.NewPCG(soak.Seed(1), 2))}
}

var firstBid = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

func (b *Bids) line(id int64, at time.Time) string {
	return fmt.Sprintf(`{"id":%d,"auction":%d,"at":"%s","price":%d}`+"\n",
		id, b.random.IntN(20), at.Format(time.RFC3339Nano), b.random.IntN(1000))
}

// Add writes a minute of bids, with 3 s of disorder. A tenth are repeated in another partition.
func (b *Bids) Add() {
	var parts [Partitions]strings.Builder
	for range 3000 {
		b.next++
		line := b.line(b.next, firstBid.Add(time.Duration(20*b.next+b.random.Int64N(3000))*time.Millisecond))
		p := b.random.IntN(Partitions)
		if parts[p].WriteString(line); b.random.IntN(10) == 0 {
			parts[(p+1)%Partitions].WriteString(line)
		}
	}
	for p := range parts {
		b.all.WriteString(parts[p].String())
		b.write(p, parts[p].String())
	}
}

// Survive calls fault several times, each time while bids are being processed.
func (b *Bids) Survive(faults int, fault func()) {
	b.t.Helper()
	size := func() int64 {
		info, err := os.Stat(filepath.Join(b.root, "slid.ndjson"))
		if err != nil {
			return 0
		}
		return info.Size()
	}
	for range faults {
		before := size()
		b.Add()
		nodes.Within(b.t, 2*time.Minute, "windows close", func() bool { return size() > before })
		fault()
	}
}

// Close writes a much later bid to each partition, which closes all windows but its own.
func (b *Bids) Close() {
	for p := range Partitions {
		b.write(p, b.line(-1, firstBid.AddDate(1, 0, 0)))
	}
}

// Check waits until the outputs equal DuckDB's results. A result may be repeated, but not differ.
func (b *Bids) Check() {
	b.t.Helper()
	for file, want := range b.expected() {
		missing := maps.Clone(want)
		defer func() {
			if b.t.Failed() && len(missing) > 0 {
				b.t.Logf("%s lacks %d of %d rows, such as %v", file, len(missing), len(want),
					slices.Collect(maps.Keys(missing))[0])
			}
		}()
		nodes.Within(b.t, 2*time.Minute, file+" is complete", func() bool {
			text, _ := os.ReadFile(filepath.Join(b.root, file))
			for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
				var r struct {
					Auction, N, Total int64
					Start             time.Time
				}
				err := json.Unmarshal(line, &r)
				row := [4]int64{r.Auction, r.Start.UnixMilli(), r.N, r.Total}
				if err != nil || !want[row] {
					b.t.Fatalf("%s has a row that DuckDB does not: %s", file, line)
				}
				delete(missing, row)
			}
			return len(missing) == 0
		})
	}
}

const oracle = `import duckdb, json, sys
duckdb.execute("set enable_progress_bar = false")
duckdb.execute("""create table bids as select * from read_json(?,
  columns = {id: 'bigint', auction: 'bigint', "at": 'timestamp', price: 'bigint'})""", [sys.argv[1]])
print(json.dumps({name: duckdb.sql(q).fetchall() for name, q in json.loads(sys.argv[2]).items()}))`

func (b *Bids) expected() map[string]map[[4]int64]bool {
	b.t.Helper()
	path := filepath.Join(b.t.TempDir(), "bids.ndjson")
	nodes.WriteFile(b.t, path, b.all.Bytes())
	text, _ := json.Marshal(queries)
	out, err := exec.Command(b.python, "-c", oracle, path, string(text)).CombinedOutput()
	var results map[string][][4]int64
	if err != nil || json.Unmarshal(out, &results) != nil {
		b.t.Fatalf("DuckDB: %v\n%.2000s", err, out)
	}
	all := make(map[string]map[[4]int64]bool)
	for file, rows := range results {
		all[file] = make(map[[4]int64]bool)
		for _, row := range rows {
			all[file][row] = true
		}
	}
	return all
}
