// SPDX-License-Identifier: Apache-2.0

// Command httpingest measures acknowledged NDJSON ingestion over HTTP. Nervix and a baseline built on
// net/http and encoding/json each parse the rows, keep half, apply upper, append them to a file, and
// respond after an fsync. They run alternately, and their outputs are checked.
//
//	make build && go run ./bench/httpingest
package main

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const program = `
CREATE DOMAIN bench;
USE bench;
CREATE SCHEMA event (id I64, customer STRING, amount F64, paid BOOL, at DATETIME, note STRING);
CREATE RELAY events SCHEMA event UNBRANCHED;
CREATE VHOST local '127.0.0.1';
CREATE ENDPOINT intake ON local PATH '/in' TYPE HTTP;
CREATE INGESTOR reader FROM ENDPOINT intake MODE ACK PARALLEL MAX 65536 DECODE JSON FILTER WHERE input.paid
  TO events INHERIT ALL SET customer = upper(input.customer);
CREATE EMITTER writer FROM events TO FILE 'out.ndjson' ENCODE JSON;
START;
`

// workload is a number of requests of equal size, sent over several connections.
type workload struct{ requests, rows, connections int }

type result struct{ rowsPerCPUSecond, rowsPerSecond, p50, p99, peakMiB float64 }

func main() {
	nervixd := flag.String("nervixd", "bin/nervixd", "the program to measure")
	rounds := flag.Int("rounds", 3, "runs of each program for each workload")
	only := flag.Int("workload", 0, "run only this row of the table, from 1")
	profile := flag.String("cpu-profile", "", "write a CPU profile of the last run of nervixd to this file")
	baseline := flag.Bool("baseline", false, "serve as the baseline")
	if flag.Parse(); *baseline {
		log.Fatal(serveBaseline())
	}
	commands := [][]string{
		{must(filepath.Abs(*nervixd)), "run", "bench.nspl", "--http-listen", "127.0.0.1:0", "--cpu-profile", *profile},
		{must(os.Executable()), "-baseline"},
	}
	fmt.Println("| Rows per request | Connections | Program | Rows per CPU-second | Rows per second | " +
		"p50, ms | p99, ms | Peak MiB |")
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- | --- |")
	for i, w := range []workload{{1500, 1000, 8}, {1500, 1000, 80}, {1600, 1000, 800}, {20_000, 2, 32}} {
		if *only != 0 && *only != i+1 {
			continue
		}
		var results [2][]result
		for range *rounds {
			for c, command := range commands {
				results[c] = append(results[c], measure(command, w))
			}
		}
		for c, name := range []string{"Nervix", "baseline"} {
			median := func(f func(result) float64) float64 {
				var values []float64
				for _, r := range results[c] {
					values = append(values, f(r))
				}
				return quantile(values, 0.5)
			}
			fmt.Printf("| %d | %d | %s | %.0f | %.0f | %.1f | %.1f | %.0f |\n", w.rows, w.connections, name,
				median(func(r result) float64 { return r.rowsPerCPUSecond }),
				median(func(r result) float64 { return r.rowsPerSecond }),
				median(func(r result) float64 { return r.p50 }), median(func(r result) float64 { return r.p99 }),
				median(func(r result) float64 { return r.peakMiB }))
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func quantile(values []float64, q float64) float64 {
	slices.Sort(values)
	return values[int(q*float64(len(values)))]
}

// measure runs one server under a workload. Its CPU time includes startup and shutdown.
func measure(command []string, w workload) result {
	dir := must(os.MkdirTemp("", "httpingest-"))
	defer os.RemoveAll(dir)
	must(0, os.WriteFile(dir+"/bench.nspl", []byte(program), 0o644))
	server := exec.Command(command[0], command[1:]...)
	server.Dir, server.SysProcAttr = dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stderr := bufio.NewReader(must(server.StderrPipe()))
	must(0, server.Start())
	line, _ := stderr.ReadString('\n')
	address := regexp.MustCompile(`http=(\S+)`).FindStringSubmatch(line)
	if address == nil {
		log.Fatalf("%s did not start: %s", command[0], line)
	}
	go func() { _, _ = io.Copy(os.Stderr, stderr) }()

	began := time.Now()
	latencies := send("http://"+address[1]+"/in", w)
	took := time.Since(began)
	status := must(os.ReadFile(fmt.Sprintf("/proc/%d/status", server.Process.Pid)))
	peak := must(strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1])))
	// Checked before the shutdown: every acknowledged row must be there already.
	rows, out := w.requests*w.rows, must(os.ReadFile(dir+"/out.ndjson"))
	if got := bytes.Count(out, []byte(`"customer":"CUSTOMER-`)); got != rows/2 {
		log.Fatalf("%s wrote %d rows, want %d", command[0], got, rows/2)
	}
	must(0, server.Process.Signal(syscall.SIGTERM))
	_ = server.Wait() // the baseline dies of the signal
	cpu := server.ProcessState.UserTime() + server.ProcessState.SystemTime()
	return result{
		float64(rows) / cpu.Seconds(), float64(rows) / took.Seconds(),
		quantile(latencies, 0.5), quantile(latencies, 0.99), float64(peak) / 1024,
	}
}

// send runs a closed loop on each connection and returns the latencies in milliseconds.
func send(url string, w workload) []float64 {
	var body []byte
	for i := range w.rows {
		body = fmt.Appendf(body, `{"id":%d,"customer":"customer-%04d","amount":%d.25,"paid":%t,`+
			`"at":"2030-01-01T10:%02d:00Z","note":"deliver to the back door"}`+"\n",
			1_000_000+i, i*7%10_000, 10+i%900, i%2 == 0, i%60)
	}
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: w.connections}}
	defer client.CloseIdleConnections()
	latencies := make([]float64, w.requests)
	var next atomic.Int64
	var senders sync.WaitGroup
	for range w.connections {
		senders.Go(func() {
			for i := next.Add(1) - 1; i < int64(w.requests); i = next.Add(1) - 1 {
				began := time.Now()
				response := must(client.Post(url, "application/x-ndjson", bytes.NewReader(body)))
				if text := must(io.ReadAll(response.Body)); response.StatusCode != http.StatusOK {
					must(0, errors.New(response.Status+": "+string(text)))
				}
				_ = response.Body.Close()
				latencies[i] = time.Since(began).Seconds() * 1000
			}
		})
	}
	senders.Wait()
	return latencies
}
