// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const orderFields = "n I64, customer STRING, product STRING, quantity I32, amount F64, at DATETIME"

// writeOrders has DuckDB write rows in the format of the file's extension.
func writeOrders(b *testing.B, path string, rows int) {
	python(b, `import duckdb
duckdb.execute("""COPY (SELECT i AS n, 'customer-' || hash(i) %% 9973 AS customer, 'product number ' || hash(i, 1) %% 499 AS product,
    (hash(i, 2) %% 16)::INT AS quantity, hash(i, 3) %% 100000 / 100 AS amount,
    strftime(make_timestamp(1780000000000000 + i * 1000), '%%Y-%%m-%%dT%%H:%%M:%%S.%%gZ')%s AS "at" FROM range(%d) t(i)) TO '%s'""")`,
		map[string]string{".parquet": "::TIMESTAMP"}[filepath.Ext(path)], rows, path)
}

// measure runs a command, and reports rows per CPU-second and the peak memory of its largest process.
// first is that memory in the first run of a series, which sets it. Later runs report x-memory, the ratio.
func measure(b *testing.B, dir string, rows int, first *float64, arguments ...string) {
	c := exec.Command(arguments[0], arguments[1:]...)
	if done := nodes.RunCommand(b, dir, c); done.Code != 0 {
		b.Fatalf("%+v", done)
	}
	report(b, rows, c.ProcessState.UserTime()+c.ProcessState.SystemTime())
	peak := float64(c.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024
	if b.ReportMetric(peak, "peak-MiB"); *first == 0 {
		*first = peak
	} else {
		b.ReportMetric(peak / *first, "x-memory")
	}
}

func report(b *testing.B, rows int, cpu time.Duration) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(rows)/cpu.Seconds(), "rows/cpu-s")
}

// BenchmarkParquet reads a file, keeps half of its rows, converts a column to upper case and writes
// Snappy-compressed Parquet. The time of Nervix includes its start, and that of DuckDB does not.
// Run it with -benchtime 1x.
func BenchmarkParquet(b *testing.B) {
	var firstPeak float64
	for _, rows := range []int{1_000_000, 10_000_000} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) {
			dir := b.TempDir()
			writeOrders(b, dir+"/in.parquet", rows)
			nodes.WriteFile(b, dir+"/p.nspl", []byte(program(orderFields,
				"CREATE INGESTOR reader FROM FILE 'in.parquet' DECODE USING pq "+
					"FILTER WHERE input.quantity < 8 TO items INHERIT ALL EXCEPT customer SET customer = upper(input.customer)",
				"CREATE EMITTER writer FROM items TO FILE 'out' ENCODE USING pq")))
			b.Run("nervix", func(b *testing.B) {
				if err := os.RemoveAll(dir + "/out"); err != nil { // -count repeats only this function
					b.Fatal(err)
				}
				began := time.Now()
				measure(b, dir, rows, &firstPeak, nodes.Built().Daemon, "run", "p.nspl", "--data", b.TempDir())
				b.ReportMetric(time.Since(began).Seconds(), "wall-s")
			})
			b.Run("duckdb", func(b *testing.B) {
				var seconds, wall float64
				_, err := fmt.Sscan(python(b, `import time
db = duckdb.connect()
start, began = time.process_time(), time.monotonic()
db.execute("COPY (FROM '%s/in.parquet' SELECT * REPLACE (upper(customer) AS customer) WHERE quantity < 8) TO '%[1]s/duck.parquet'")
print(time.process_time() - start, time.monotonic() - began)`, dir), &seconds, &wall)
				nodes.NoError(b, err)
				b.ReportMetric(wall, "wall-s")
				report(b, rows, time.Duration(seconds*1e9))
			})
			const digest = `print(duckdb.execute("SELECT count(*), sum(hash(n, customer, product, quantity, amount)) FROM '%s/%s'").fetchall())`
			equal(b, python(b, digest, dir, "out/*.parquet"), python(b, digest, dir, "duck.parquet"))
		})
	}
}

// BenchmarkIceberg loads NDJSON into a table, with a commit for about every 100,000 rows. The baseline is
// a loop over encoding/json and iceberg-go. The server's time is not counted. Run it with -benchtime 1x.
func BenchmarkIceberg(b *testing.B) {
	s := server(b)
	var firstPeak, firstLoopPeak float64
	for _, rows := range []int{200_000, 2_000_000} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) {
			dir := b.TempDir()
			writeOrders(b, dir+"/in.json", rows)
			load := func(name string, first *float64, arguments func(table string) []string) {
				b.Run(name, func(b *testing.B) {
					table := unique()
					python(b, `catalog().create_table("ns.%s", pa.schema([("n", pa.int64()), ("customer", pa.string()),
    ("product", pa.string()), ("quantity", pa.int32()), ("amount", pa.float64()), ("at", pa.timestamp("us", "UTC"))]))`, table)
					measure(b, dir, rows, first, arguments(table)...)
					equal(b, python(b, "print(catalog().load_table('ns.%s').scan().count())", table), fmt.Sprint(rows))
				})
			}
			load("nervix", &firstPeak, func(table string) []string {
				nodes.WriteFile(b, dir+"/p.nspl", []byte(program(orderFields, s3Client(s, s.Password), catalogClient(s.Catalog),
					"CREATE INGESTOR reader FROM FILE 'in.json' MODE ACK PARALLEL MAX 200000 DECODE JSON TO items",
					toTable(table, "1m MAX SIZE 8MiB")+"FLUSH EACH 100ms MAX BATCH SIZE 1MiB")))
				return []string{nodes.Built().Daemon, "run", "p.nspl"}
			})
			load("loop", &firstLoopPeak, func(table string) []string {
				return []string{os.Getenv("NERVIX_PROGRAMS") + "/iceberg-loop", "in.json", "ns." + table, "uri=" + s.Catalog,
					"warehouse=s3://lake/", "prefix=lake", "sigv4=true", "s3.endpoint=https://" + s.TLSAddr, "s3.tls_ca_file=" + s.CA,
					"s3.region=us-east-1", "s3.path_style_access=true", "s3.access_key_id=" + s.User, "s3.secret_access_key=" + s.Password}
			})
		})
	}
}
