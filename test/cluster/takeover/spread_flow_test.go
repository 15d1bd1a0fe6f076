// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	// Line i goes to file i mod spreadFiles and to branch i mod spreadBranches, so that each branch has
	// one file and its lines have one order.
	spreadFiles, spreadBranches = 4, 24
	// windowLines is the number of consecutive lines in a window of event time.
	windowLines = 96
)

// windowGraph sums the lines of each branch and window. Its parameters are the domain and the parallelism.
const windowGraph = `CREATE SCHEMA item (id I64, at DATETIME);
CREATE SCHEMA reading (lane I64, location STRING, date DATETIME, temp_max F64);
CREATE SCHEMA total (first I64, n I64, sum I64);
CREATE SCHEMA lane_key (lane I64);
CREATE BRANCH by_lane PARALLELISM %[2]d SCHEMA lane_key TTL 24h;
CREATE RELAY readings SCHEMA reading BRANCHED BY by_lane CAPACITY 16;
CREATE RELAY totals SCHEMA total BRANCHED BY by_lane CAPACITY 16;
CREATE INGESTOR feed PARALLELISM %[2]d FROM FILE '%[1]s.part-*' FOLLOW
  MODE ACK PARALLEL MAX 2000 RETRY POLICY BACKOFF 50ms MAX 1s DECODE JSON SCHEMA item TIMESTAMP AT at
  TO readings SET lane = input.id %% 24, location = input.id AS STRING, date = input.at, temp_max = 0.0
    FLUSH EACH 5ms MAX BATCH SIZE 64KiB ON MESSAGE ERROR LOG;
CREATE WINDOW PROCESSOR sums FROM readings WIDTH 96s DURATION STEP 96s DURATION ALIGNED
  ALLOWED LATENESS 0s IDLE TIMEOUT 1h
  TO totals SET first = min(input.location AS I64), n = count(input.lane), sum = sum(input.location AS I64)
    ON MESSAGE ERROR LOG;
CREATE EMITTER results PARALLELISM %[2]d FROM totals TO FILE '%[1]s.totals-{{subtask}}'
  RETRY POLICY BACKOFF 50ms MAX 1s ENCODE JSON ON MESSAGE ERROR LOG;
`

// spreadGraph also counts each line in a guest, as counting does. Without COLLECT, the guest would take one
// checkpoint for each line, and fall behind on a busy machine.
const spreadGraph = windowGraph + `CREATE SCHEMA trend (location STRING, date DATETIME, temp_max F64, days I64, mean F64);
CREATE SCHEMA tally (id I64, n I64);
CREATE RELAY trends SCHEMA trend BRANCHED BY by_lane CAPACITY 16;
CREATE WASM PROCESSOR counter FROM readings COLLECT FOR 100ms USING RESOURCE guests VERSION 1 FILE 'counter.wasm'
  MAX FUEL 100000000 MAX MEMORY 16MiB TO trends ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
CREATE EMITTER out FROM trends TO FILE '%[1]s.out' RETRY POLICY BACKOFF 50ms MAX 1s ENCODE JSON SCHEMA tally
  SET id = input.location AS I64, n = input.days FLUSH EACH 5ms MAX BATCH SIZE 256KiB ON MESSAGE ERROR LOG;
START;
`

// spreadFlow is a running domain whose operators have subtasks. Its ledger covers the guest's output.
type spreadFlow struct {
	*flow
	windowsChecked int64 // the lines before it have been found in the results of windows
}

// withCores gives node K a GOMAXPROCS of K, so that the nodes divide the keys among different numbers of workers.
func withCores(number int, o *nodes.Options) {
	command := o.Command
	if command == nil {
		command = []string{nodes.Built().Daemon}
	}
	o.Command = append([]string{"env", "GOMAXPROCS=" + strconv.Itoa(number)}, command...)
}

// withoutFailovers keeps a busy machine from causing failovers in a test that makes no faults.
func withoutFailovers(_ int, o *nodes.Options) { o.Flags = append(o.Flags, "--failure-timeout=10s") }

// spreadInput starts writing the input files of a domain that does not exist yet.
func (c *cluster) spreadInput(name string) *spreadFlow {
	_, isBenchmark := c.t.(*testing.B)
	if isBenchmark || soak.On() {
		return c.spreadInputEvery(name, 40*time.Millisecond)
	}
	return c.spreadInputEvery(name, 160*time.Millisecond)
}

// spreadInputEvery is spreadInput with another time between writes. The rate stays 400 lines per second.
func (c *cluster) spreadInputEvery(name string, interval time.Duration) *spreadFlow {
	var parts []*os.File
	for i := range spreadFiles {
		parts = append(parts, c.share(fmt.Sprintf("%s.part-%d", name, i)))
	}
	f := &spreadFlow{flow: &flow{
		feed: &feed{c: c, domain: name}, ledger: newLedger(spreadBranches), output: c.share(name + ".out"),
	}}
	f.counted = true
	f.burst.Store(400 * interval.Milliseconds() / 1000)
	every(c.t, interval, func() {
		for range f.burst.Load() {
			id := f.written.Add(1)
			at := time.Unix(id, 0).UTC().Format(time.RFC3339)
			if _, err := fmt.Fprintf(parts[id%spreadFiles], "{\"id\":%d,\"at\":%q}\n", id, at); err != nil {
				c.t.Error(err)
			}
		}
	})
	return f
}

func (c *cluster) spreadFlow(name string, parallelism int) *spreadFlow {
	f := c.spreadInput(name)
	s, dir := c.dial(), c.t.TempDir()
	defer s.Close()
	s.Do("CREATE DOMAIN "+name+";", "USE "+name+";", "CREATE RESOURCE guests;")
	nodes.WriteFile(c.t, dir+"/counter.wasm", nodes.ReadFile(c.t, "../../../wasm/guest/testdata/c_counter.wasm"))
	s.MustUpload(name, "guests", dir)
	s.Do(fmt.Sprintf(spreadGraph, name, parallelism))
	f.goesOn()
	return f
}

// do executes statements in the flow's domain, and returns the data of the last.
func (f *spreadFlow) do(text string) string { return f.c.do("USE " + f.domain + ";\n" + text) }

// described is the part of DESCRIBE that concerns placement.
type described struct {
	Owner       *string
	Parallelism int
	Subtasks    []struct {
		Subtask   int
		Owner     string
		KeyGroups [2]int `json:"key_groups"`
	}
	Published int64
	State     struct{ Branches, Late int64 }
	Counting  string
	Files     []struct{ Path string }
}

// describe retries while an owner is being replaced.
func (f *spreadFlow) describe(what string) (d described) {
	f.c.t.Helper()
	s := f.c.dial()
	defer s.Close()
	nodes.Eventually(f.c.t, "DESCRIBE "+what+" succeeds", func() bool {
		ctx, cancel := context.WithTimeout(f.c.t.Context(), 15*time.Second)
		defer cancel()
		out, err := s.Execute(ctx, client.Command{Domain: f.domain, Text: "DESCRIBE " + what + " FORMAT JSON"})
		d = described{}
		return err == nil && json.Unmarshal([]byte(out.Data), &d) == nil
	})
	return d
}

// owners returns the node of each subtask of an operator or relay.
func (f *spreadFlow) owners(what string) (names []string) {
	d := f.describe(what)
	if d.Owner != nil {
		return []string{*d.Owner}
	}
	for _, s := range d.Subtasks {
		names = append(names, s.Owner)
	}
	return names
}

// spreads waits until the subtasks of the guest and the ingestor use as many nodes as they can.
func (f *spreadFlow) spreads() {
	f.c.t.Helper()
	for _, what := range []string{"WASM PROCESSOR counter", "INGESTOR feed"} {
		nodes.Eventually(f.c.t, what+" is spread", func() bool {
			time.Sleep(20 * time.Millisecond)
			owners := f.owners(what)
			return min(len(owners), len(f.c.Nodes)) == len(slices.Compact(slices.Sorted(slices.Values(owners))))
		})
	}
}

// settles waits until every line that is written now has passed the guest, and then calls closesWindows.
func (f *spreadFlow) settles() {
	f.c.t.Helper()
	f.goesOn()
	f.closesWindows()
}

// closesWindows waits until every window that is complete now has exactly the result that one node would
// compute. A result may be repeated.
func (f *spreadFlow) closesWindows() {
	f.c.t.Helper()
	complete := f.written.Load() / windowLines * windowLines
	nodes.Eventually(f.c.t, fmt.Sprintf("the windows up to line %d have closed", complete), func() bool {
		closed := f.windows()
		for ; f.windowsChecked < complete; f.windowsChecked++ {
			if id := f.windowsChecked; id > 0 && id%windowLines < spreadBranches && !closed[id] {
				time.Sleep(20 * time.Millisecond)
				return false
			}
		}
		return true
	})
}

// windows validates all results so far, and returns the first line of each.
func (f *spreadFlow) windows() map[int64]bool {
	f.c.t.Helper()
	closed := make(map[int64]bool)
	paths, _ := filepath.Glob(filepath.Join(f.c.Root, f.domain+".totals-*"))
	for _, path := range paths {
		text := nodes.ReadFile(f.c.t, path)
		for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
			var got, want struct{ First, N, Sum int64 }
			if err := json.Unmarshal(line, &got); err != nil {
				f.c.t.Fatalf("%s has the line %q", path, line)
			}
			start := got.First / windowLines * windowLines
			for id := start + got.First%spreadBranches; id < start+windowLines; id += spreadBranches {
				if id > 0 && want.N == 0 {
					want.First = id
				}
				want.N, want.Sum = want.N+min(id, 1), want.Sum+id
			}
			if closed[got.First] = true; got != want {
				f.c.t.Fatalf("%s has the result %+v, want %+v", path, got, want)
			}
		}
	}
	return closed
}
