// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// report publishes the rate of the node and all its connectors, and the sum of their peak memory.
func report(b *testing.B, p *nodes.NodeSession, rows int) {
	pids := append(append(p.Node.Drivers(), nodes.ConnectorsOf(p.Node.PID())...), p.Node.PID())
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(rows)/nodes.CPUTime(b, pids...).Seconds(), "rows/cpu-s")
	b.ReportMetric(nodes.PeakMemory(b, pids...), "peak-MiB")
}

// measureLoop publishes the rate of a loop in this process.
func measureLoop(b *testing.B, rows int, loop func()) {
	before := nodes.CPUTime(b, syscall.Getpid())
	loop()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(rows)/(nodes.CPUTime(b, syscall.Getpid())-before).Seconds(), "rows/cpu-s")
}

type order struct {
	N        int64     `json:"n"`
	Customer string    `json:"customer"`
	Product  string    `json:"product"`
	Amount   float64   `json:"amount"`
	At       time.Time `json:"at"`
}

// BenchmarkS3 copies NDJSON objects of 100,000 rows to another prefix, keeping half of the rows and
// converting one field to upper case. The baseline uses minio-go and encoding/json. The server's CPU
// time is not counted, and that of starting the node is. Use -benchtime 1x.
func BenchmarkS3(b *testing.B) {
	const perObject = 100_000
	s, ctx := newStore(b), context.Background()
	client := s.create()
	put := func(key string, data []byte) {
		_, err := client.PutObject(ctx, s.bucket, key, bytes.NewReader(data), int64(len(data)),
			minio.PutObjectOptions{DisableContentSha256: true, SendContentMd5: true})
		nodes.NoError(b, err)
	}
	var object []byte
	for n := range perObject {
		object = fmt.Appendf(object, `{"n":%d,"customer":"customer-%d","product":"product number %d","amount":%v,"at":"%s"}`+"\n",
			n, n%9973, n%499, float64(n)/100, time.Unix(1_780_000_000+int64(n), 0).UTC().Format(time.RFC3339))
	}
	objects := 0
	for _, size := range []int{4, 40} {
		for ; objects < size; objects++ {
			put(fmt.Sprint("in/", objects), object)
		}
		b.Run(fmt.Sprint("nervix-", size*perObject), func(b *testing.B) {
			p := startNode(b)
			p.Do(strings.Replace(program(s.config(s.Password),
				reader(s.bucket, "MODE ACK PARALLEL MAX 65536")+" INHERIT ALL SET customer = upper(input.customer) WHERE input.n % 2 = 0",
				writer(s.bucket, "200ms MAX SIZE 2MiB"), "START"),
				"(n I64)", "(n I64, customer STRING, product STRING, amount F64, at DATETIME)", 1))
			nodes.Within(b, 10*time.Minute, "the copy ends", func() bool {
				time.Sleep(200 * time.Millisecond) // DESCRIBE costs CPU time too
				i := p.Ingestor("reader")
				return i.Status == "finished" && i.Unresolved == 0
			})
			report(b, p, size*perObject)
		})
	}
	b.Run("minio-json", func(b *testing.B) {
		const count = 8
		measureLoop(b, count*perObject, func() {
			var out bytes.Buffer
			for n, encoder := 0, json.NewEncoder(&out); n < count; n++ {
				body, err := client.GetObject(ctx, s.bucket, fmt.Sprint("in/", n), minio.GetObjectOptions{})
				nodes.NoError(b, err)
				var o order
				for lines := bufio.NewScanner(bufio.NewReaderSize(body, 1<<20)); lines.Scan(); {
					if nodes.NoError(b, json.Unmarshal(lines.Bytes(), &o)); o.N%2 == 0 {
						o.Customer = strings.ToUpper(o.Customer)
						nodes.NoError(b, encoder.Encode(&o))
					}
				}
				nodes.NoError(b, body.Close())
				put(fmt.Sprint("loop/", n), out.Bytes())
				out.Reset()
			}
		})
	})
}

// BenchmarkPrometheus writes the samples of repeated queries to an NDJSON file. A mock returns 20,000
// series for each. The baseline uses net/http and encoding/json, and its CPU time includes the mock's
// writes. Use -benchtime 1x.
func BenchmarkPrometheus(b *testing.B) {
	const series = 20_000
	response := []byte(`{"status":"success","data":{"resultType":"vector","result":[`)
	for n := range series {
		response = fmt.Appendf(response, `{"metric":{"__name__":"http_requests_total","code":"200","instance":"host-%d:8080",`+
			`"job":"api"},"value":[1780000000.5,"%d.25"]},`, n, n)
	}
	response = append(response[:len(response)-1], "]}}"...)
	var left atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if left.Add(-1) >= 0 {
			_, _ = w.Write(response)
		} else {
			<-r.Context().Done()
		}
	}))
	defer server.Close()
	for _, queries := range []int{5, 50} {
		b.Run(fmt.Sprint("nervix-", queries*series), func(b *testing.B) {
			left.Store(int64(queries))
			p := startNode(b)
			p.Do(strings.Replace(querying("'addr' = '"+server.URL+"'", "x", "1ms"), "(job", "(code STRING, instance STRING, job", 1), "START")
			nodes.Within(b, 10*time.Minute, "all queries are made", func() bool { return left.Load() < 0 })
			nodes.Eventually(b, "all rows arrive", func() bool {
				return strings.Count(p.Node.Read(b, "out"), "\n") == queries*series
			})
			report(b, p, queries*series)
		})
	}
	b.Run("http-json", func(b *testing.B) {
		const queries = 15
		left.Store(queries)
		file, err := os.Create(b.TempDir() + "/out")
		nodes.NoError(b, err)
		defer file.Close()
		measureLoop(b, queries*series, func() {
			for range queries {
				queryLoop(b, server.URL, file)
			}
		})
	})
}

func queryLoop(b *testing.B, url string, to io.Writer) {
	response, err := http.Get(url)
	nodes.NoError(b, err)
	defer response.Body.Close()
	var body struct {
		Data struct {
			Result []struct {
				Metric struct{ Code, Instance, Job string }
				Value  [2]any
			}
		}
	}
	nodes.NoError(b, json.NewDecoder(response.Body).Decode(&body))
	out := bufio.NewWriter(to)
	encoder := json.NewEncoder(out)
	for _, r := range body.Data.Result {
		value, _ := strconv.ParseFloat(r.Value[1].(string), 64)
		nodes.NoError(b, encoder.Encode(struct {
			Code, Instance, Job string
			Value               float64
			Timestamp           time.Time
		}{r.Metric.Code, r.Metric.Instance, r.Metric.Job, value, time.UnixMilli(int64(r.Value[0].(float64) * 1000))}))
	}
	nodes.NoError(b, out.Flush())
}
