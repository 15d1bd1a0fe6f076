// SPDX-License-Identifier: Apache-2.0

package pgbench

import (
	"bytes"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
	"github.com/nervix-go/nervix/test/kit/usage"
)

var scales = flag.String("scales", "1,10", "factors for the sizes of the tables")

func TestMain(m *testing.M) { servers.Main(m) }

const (
	randomID = "\\set id random(1, :rows)\n"
	upsert   = randomID + "\\set amount random(1, 1000000)\n\\set customer :id % 100\n" +
		"INSERT INTO orders VALUES (:id, :customer, :amount) ON CONFLICT (id) DO UPDATE SET amount = excluded.amount"
	grouping = "SELECT customer, count(*) AS n, sum(amount) AS total FROM orders GROUP BY customer"
)

type workload struct {
	name          string
	rows, clients int
	script        string
	// writeRate is the number of upserts per second that run meanwhile, under the view totals.
	writeRate int
}

var workloads = []workload{
	{"point-read", 100_000, 8, randomID + "SELECT amount FROM orders WHERE id = :id", 0},
	{"upsert", 100_000, 32, upsert, 0},
	{"grouping", 50_000, 1, grouping, 0},
	{"view", 1_000_000, 1, "SELECT * FROM totals", 1000},
}

// A target is a server under test.
type target struct {
	url string
	pid int
}

func BenchmarkPgbench(b *testing.B) {
	for scale := range strings.SplitSeq(*scales, ",") {
		for _, w := range workloads {
			w.rows *= nodes.Must(strconv.Atoi(scale))
			b.Run(fmt.Sprintf("%s/rows=%d", w.name, w.rows), w.compare)
		}
	}
}

func (w workload) compare(b *testing.B) {
	seconds := 0
	for b.Loop() {
		seconds++
	}
	reference := servers.Postgres(b)
	c := pgclient.Connect(b, reference.URL)
	w.load(b, c)
	c.Run("VACUUM ANALYZE orders")
	c.Run("CHECKPOINT")
	theirs := w.measure(b, "pg-", target{reference.URL, reference.PID(b)}, seconds)
	c.Run("DROP TABLE orders CASCADE")

	n := nodes.Start(b, nodes.Options{})
	c = pgclient.CreateDatabase(b, n, "bench")
	w.load(b, c)
	ours := w.measure(b, "", target{pgclient.URL(n, "bench") + "?sslmode=disable", n.PID()}, seconds)
	b.ReportMetric(ours/theirs, "x-postgres")
	b.ReportMetric(nodes.PeakMemory(b, n.PID()), "peak-MiB")
	b.ReportMetric(0, "ns/op")
	if w.writeRate > 0 {
		c.Expect("SELECT * FROM totals ORDER BY 1", c.Run(grouping+" ORDER BY 1"))
	}
}

func (w workload) load(b *testing.B, c *pgclient.Conn) {
	c.Run("CREATE TABLE orders (id BIGINT PRIMARY KEY, customer INT NOT NULL, amount INT NOT NULL)")
	if w.writeRate > 0 {
		c.Run("CREATE VIEW totals AS " + grouping)
	}
	var data bytes.Buffer
	for id := 1; id <= w.rows; id++ {
		fmt.Fprintf(&data, "%d\t%d\t%d\n", id, id%100, id%997)
		if id%100_000 == 0 || id == w.rows {
			_, err := c.PgConn().CopyFrom(b.Context(), &data, "COPY orders FROM STDIN")
			nodes.NoError(b, err)
		}
	}
}

// measure reports the metrics of a server under a prefix, and returns its transactions per second.
func (w workload) measure(b *testing.B, prefix string, server target, seconds int) float64 {
	w.start(b, server, w.script, 1, "--time=1")()
	duration := fmt.Sprint("--time=", seconds)
	before := usage.OfProcesses(server.pid).CPU
	reads := w.start(b, server, w.script, w.clients, duration)
	if w.writeRate > 0 {
		_, rate := w.start(b, server, upsert, 32, duration, "--rate", strconv.Itoa(w.writeRate))()
		b.ReportMetric(rate, prefix+"writes/s")
	}
	count, rate := reads()
	time.Sleep(200 * time.Millisecond) // PostgreSQL's backends exit
	b.ReportMetric(rate, prefix+"tx/s")
	cpu := usage.OfProcesses(server.pid).CPU - before
	b.ReportMetric(float64(cpu.Microseconds())/count, prefix+"cpu-µs/tx")
	return rate
}

var summary = regexp.MustCompile(`(?s)actually processed: (\d+).*failed transactions: 0 .*tps = ([\d.]+)`)

// start runs pgbench. wait returns the number of its transactions, and their rate per second.
func (w workload) start(
	b *testing.B, server target, script string, clients int, flags ...string,
) (wait func() (count, rate float64)) {
	flags = append(flags, "--no-vacuum", "--protocol=prepared", "--file=-", fmt.Sprint("--define=rows=", w.rows),
		fmt.Sprint("--client=", clients), server.url)
	command := exec.CommandContext(b.Context(), filepath.Join(filepath.Dir(servers.Postgres(b).Psql), "pgbench"), flags...)
	var output strings.Builder
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(script+";\n"), &output, &output
	nodes.NoError(b, command.Start())
	return func() (count, rate float64) {
		err := command.Wait()
		match := summary.FindStringSubmatch(output.String())
		if err != nil || match == nil {
			b.Fatalf("pgbench: %v\n%s", err, &output)
		}
		return nodes.Must(strconv.ParseFloat(match[1], 64)), nodes.Must(strconv.ParseFloat(match[2], 64))
	}
}
