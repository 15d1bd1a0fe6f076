// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// querying returns a pipeline from Prometheus to the file out.
func querying(config, query, every string) string {
	return `CREATE DOMAIN d;
USE d;
CREATE SCHEMA sample (job STRING OPTIONAL, value F64 OPTIONAL, timestamp DATETIME);
CREATE RELAY items SCHEMA sample UNBRANCHED;
CREATE CLIENT p TYPE PROMETHEUS CONFIG {` + config + `};
CREATE INGESTOR reader FROM PROMETHEUS p QUERY '` + query + "' EVERY " + every + " DECODE JSON TO items;\n" + toFile + ";\n"
}

type sample struct {
	Job       string
	Value     *float64
	Timestamp time.Time
}

// awaitSamples waits until the output has at least n rows, and returns all of them.
func awaitSamples(t testing.TB, p *nodes.NodeSession, n int) (samples []sample) {
	t.Helper()
	nodes.Eventually(t, "samples arrive", func() bool { return strings.Count(p.Node.Read(t, "out"), "\n") >= n })
	for line := range strings.Lines(p.Node.Read(t, "out")) {
		var s sample
		if json.Unmarshal([]byte(line), &s) == nil {
			samples = append(samples, s)
		}
	}
	return samples
}

// The node, the connector and the server are killed in turn. promtool repeats one of the queries.
//
// req: C-142
func TestPrometheusServer(t *testing.T) {
	s, p := servers.Prometheus(t), startNode(t)
	const query = `label_replace(vector(time()), "job", "clock", "", "")`
	p.Do(querying("'addr' = 'http://"+s.Addr+"/'", query, "50ms"), "START")
	samples := awaitSamples(t, p, 4)
	for _, x := range samples {
		if x.Job != "clock" || int64(math.Round(*x.Value*1000)) != x.Timestamp.UnixMilli() ||
			x.Timestamp.Sub(samples[0].Timestamp)%(50*time.Millisecond) != 0 {
			t.Fatalf("%s is not on the schedule:\n%s", x.Timestamp, p.Node.Read(t, "out"))
		}
	}
	promtool := exec.Command(servers.Program(t, "promtool"), "query", "instant",
		"--time", samples[0].Timestamp.Format(time.RFC3339Nano), "http://"+s.Addr, query)
	nodes.Contains(t, nodes.RunCommand(t, ".", promtool).Stdout, `{job="clock"} => `+strconv.FormatFloat(*samples[0].Value, 'f', -1, 64)+" @")

	nodes.SignalAll(p.Node.Drivers(), syscall.SIGKILL)
	awaitSamples(t, p, len(awaitSamples(t, p, 0))+3)
	s.Kill(t)
	p.Restart()
	p.AwaitDescribed("INGESTOR reader", "the request to "+s.Addr+" failed")
	s.Start(t)
	awaitSamples(t, p, len(awaitSamples(t, p, 0))+3)

	p.Do("ALTER INGESTOR reader SET FROM PROMETHEUS p QUERY 'sum(' EVERY 50ms")
	p.AwaitDescribed("INGESTOR reader", "parse error")
	p.Do("ALTER INGESTOR reader SET FROM PROMETHEUS p QUERY 'vector(0/0) # " + strings.Repeat("long ", 1000) + "' EVERY 50ms")
	nodes.Eventually(t, "NaN arrives as null", func() bool {
		return strings.Contains(p.Node.Read(t, "out"), "\n{\"timestamp\"")
	})
}

func TestPrometheusLogin(t *testing.T) {
	t.Parallel()
	s, p := servers.Prometheus(t), startNode(t)
	p.Node.SetSecret("key", "not-the-password")
	p.Do(querying(fmt.Sprintf("'addr' = 'https://%s:{{ secret.key }}@%s', 'tls_ca_file' = '%s'", s.User, s.TLSAddr, s.CA), "42", "20ms"))
	refusal := p.Refused("START")
	nodes.Contains(t, refusal, s.TLSAddr, "401")
	p.Node.SetSecret("key", s.Password)
	p.Do("START")
	if first := awaitSamples(t, p, 1)[0]; *first.Value != 42 || strings.Contains(refusal+p.Node.Log(), "-password") {
		t.Fatal(p.Node.Read(t, "out"), refusal, p.Node.Log())
	}
}

// In a paced domain, the query time is domain time.
//
// req: C-141, C-142
func TestPrometheusSchedule(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var times []float64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at, _ := strconv.ParseFloat(r.FormValue("time"), 64)
		mu.Lock()
		times = append(times, at)
		mu.Unlock()
		fmt.Fprintf(w, `{"status":"success","data":{"resultType":"scalar","result":[%f,"1"]}}`, at)
	}))
	defer server.Close()
	p := startNode(t)
	text := strings.NewReplacer("CREATE DOMAIN d", "CREATE PACED DOMAIN d WITH PERIOD 1s SKEW 1h",
		"DECODE JSON", "DECODE JSON TIMESTAMP NOW").Replace(querying("'addr' = '"+server.URL+"'", "1", "1m"))
	p.Do(text, "START AT '2020-01-01T00:00:00Z' TIME RATE 100")
	awaitSamples(t, p, 2)
	p.Do("STOP")
	mu.Lock()
	defer mu.Unlock()
	const start = 1577836800
	if times[0] < start+60 || times[0] > start+86400 || int64(math.Round((times[1]-times[0])*1000))%60_000 != 0 {
		t.Fatalf("the queries were for %f", times)
	}
}

// Prometheus cannot store arbitrary records, so a mock returns each fed line as a label.
func TestVerifyPrometheus(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes")
	}
	fed := t.TempDir() + "/fed"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		text, _ := os.ReadFile(fed)
		var series []string
		for line := range strings.Lines(string(text)) {
			series = append(series, `{"metric":`+line+`,"value":[1,"1"]}`)
		}
		_, _ = io.WriteString(w, `{"status":"success","data":{"resultType":"vector","result":[`+strings.Join(series, ",")+"]}}")
	}))
	defer server.Close()
	verify(t, map[string]any{
		"kind": "prometheus", "client": map[string]any{"addr": server.URL},
		"source": map[string]any{"query": "up", "every": "1s"}, "feed": []string{"tee", fed},
	}, 4)
}
