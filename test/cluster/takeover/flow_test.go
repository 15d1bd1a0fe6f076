// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// graph copies NAME.in to NAME.out in the file root of whichever node runs it.
func graph(name string) string {
	return strings.ReplaceAll(`CREATE DOMAIN NAME;
USE NAME;
CREATE SCHEMA item (id I64);
CREATE WIRE JSON SCHEMA item_wire MODE STRICT (id INTEGER);
CREATE CODEC item_codec FROM WIRE JSON SCHEMA item_wire TO SCHEMA item;
CREATE RELAY items SCHEMA item UNBRANCHED CAPACITY 16;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '.' };
CREATE INGESTOR feed FROM FILE files PATH 'NAME.in' FOLLOW
  MODE ACK PARALLEL MAX 300 ACK TIMEOUT 30s RETRY POLICY BACKOFF 50ms MAX 1s ON QUIESCE SUSPEND
  DECODE USING item_codec
  TO items INHERIT ALL UNBRANCHED FLUSH EACH 5ms MAX BATCH SIZE 64KiB ON MESSAGE ERROR LOG
  ON GENERAL ERROR LOG;
CREATE EMITTER out FROM items
  TO FILE files PATH 'NAME.out' MODE ACK RETRY POLICY BACKOFF 50ms MAX 1s ENCODE USING item_codec
  INHERIT ALL FLUSH EACH 5ms MAX BATCH SIZE 256KiB
  ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
START;
`, "NAME", name)
}

// counting passes each line through wasm/guest/c/counter.c, whose fields it borrows: the number of the line travels as the location.
const counting = `CREATE SCHEMA item (id I64);
CREATE SCHEMA reading (lane I64, location STRING, date DATETIME, temp_max F64);
CREATE SCHEMA trend (location STRING, date DATETIME, temp_max F64, days I64, mean F64);
CREATE SCHEMA tally (id I64, n I64);
CREATE SCHEMA lane_key (lane I64);
CREATE WIRE JSON SCHEMA item_wire MODE STRICT (id INTEGER);
CREATE WIRE JSON SCHEMA tally_wire MODE STRICT (id INTEGER, n INTEGER);
CREATE CODEC item_codec FROM WIRE JSON SCHEMA item_wire TO SCHEMA item;
CREATE CODEC tally_codec FROM WIRE JSON SCHEMA tally_wire TO SCHEMA tally;
CREATE BRANCH by_lane SCHEMA lane_key TTL 24h MAX INSTANCES 200000 EVICT LRU;
CREATE RELAY readings SCHEMA reading BRANCHED BY by_lane CAPACITY 16;
CREATE RELAY trends SCHEMA trend BRANCHED BY by_lane CAPACITY 16;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '.' };
CREATE INGESTOR feed FROM FILE files PATH '%[1]s.in' FOLLOW
  MODE ACK PARALLEL MAX 2000 ACK TIMEOUT 30s RETRY POLICY BACKOFF 50ms MAX 1s ON QUIESCE SUSPEND
  DECODE USING item_codec
  TO readings SET lane = input.id %% %[2]d, location = input.id AS STRING, date = now(), temp_max = 0.0
    BRANCHED BY by_lane SET lane = message.lane FLUSH EACH 5ms MAX BATCH SIZE 64KiB ON MESSAGE ERROR LOG
  ON GENERAL ERROR LOG;
CREATE WASM PROCESSOR counter FROM readings USING RESOURCE guests VERSION 1 FILE 'counter.wasm' MAX FUEL 100000000 MAX MEMORY 16MiB
  BRANCHED BY by_lane TO trends ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
CREATE EMITTER out FROM trends
  TO FILE files PATH '%[1]s.out' MODE ACK RETRY POLICY BACKOFF 50ms MAX 1s ENCODE USING tally_codec
  SET id = input.location AS I64, n = input.days FLUSH EACH 5ms MAX BATCH SIZE 256KiB
  ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
START;
`

// feed is the input of a domain, which grows by numbered lines until the test ends.
type feed struct {
	c       *cluster
	domain  string
	written atomic.Int64
	burst   atomic.Int64 // lines in each burst
}

// share makes a file that is the same in the file roots of all nodes.
func (c *cluster) share(name string) *os.File {
	f, err := os.Create(filepath.Join(c.Root, name))
	for _, n := range c.Nodes {
		if err == nil && n.Root != c.Root {
			err = os.Link(f.Name(), filepath.Join(n.Root, name))
		}
	}
	nodes.NoError(c.t, err)
	c.t.Cleanup(func() { _ = f.Close() })
	return f
}

// every calls f until the test ends.
func every(t testing.TB, interval time.Duration, f func()) {
	var caller sync.WaitGroup
	caller.Go(func() { osclock.Every(t.Context(), interval, f) })
	t.Cleanup(caller.Wait)
}

func (c *cluster) feed(domain string) *feed {
	f, in := &feed{c: c, domain: domain}, c.share(domain+".in")
	f.burst.Store(1)
	// A write costs the nodes more than its lines do, so the usual form of a test combines bursts.
	burstsPerWrite := int64(8)
	_, isBenchmark := c.t.(*testing.B)
	if isBenchmark || soak.On() {
		burstsPerWrite = 1
	}
	every(c.t, time.Duration(burstsPerWrite)*2*time.Millisecond, func() {
		var lines []byte
		for range burstsPerWrite * f.burst.Load() {
			lines = fmt.Appendf(lines, "{\"id\":%d}\n", f.written.Add(1))
		}
		if _, err := in.Write(lines); err != nil {
			c.t.Error(err)
		}
	})
	return f
}

// acknowledges waits until the stored position is beyond all that is written now, and gives its line.
func (f *feed) acknowledges() (line int64) {
	f.c.t.Helper()
	s, written := f.c.dial(), f.written.Load()
	defer s.Close()
	s.Use(f.domain)
	nodes.Eventually(f.c.t, "domain "+f.domain+" acknowledges lines", func() bool {
		time.Sleep(40 * time.Millisecond)
		i, _ := s.TryIngestor("feed", 5*time.Second)
		line = i.Position.Line
		return line > written
	})
	return line
}

// flow is a running domain and the ledger of its output.
type flow struct {
	*feed
	ledger
	output  *os.File
	checked int64 // bytes
}

func (c *cluster) flow(name string) *flow {
	f := &flow{feed: c.feed(name), ledger: newLedger(1), output: c.share(name + ".out")}
	c.do(graph(name))
	f.goesOn()
	return f
}

// countingFlow has a guest for each branch.
func (c *cluster) countingFlow(name string, branches int) *flow {
	f := c.startCounting(name, branches)
	f.goesOn()
	return f
}

// startCounting is countingFlow without the wait for a line in each branch.
func (c *cluster) startCounting(name string, branches int) *flow {
	f := &flow{feed: c.feed(name), ledger: newLedger(branches), output: c.share(name + ".out")}
	f.counted = true
	s, folder := c.dial(), c.t.TempDir()
	defer s.Close()
	s.Do("CREATE DOMAIN "+name+";", "USE "+name+";", "CREATE RESOURCE guests;")
	nodes.WriteFile(c.t, folder+"/counter.wasm", nodes.ReadFile(c.t, "../../../wasm/guest/testdata/c_counter.wasm"))
	s.MustUpload(name, "guests", folder)
	s.Do(fmt.Sprintf(counting, name, branches))
	return f
}

// goesOn waits, in each branch, for a line that is not written yet.
func (f *flow) goesOn() {
	f.c.t.Helper()
	f.passes(f.written.Load(), slices.Min)
}

// passes waits until the slowest or the fastest branch is beyond a line.
func (f *flow) passes(line int64, which func([]int64) int64) {
	f.c.t.Helper()
	nodes.Eventually(f.c.t, fmt.Sprintf("%s.out passes line %d", f.domain, line), func() bool {
		f.check()
		return which(f.last) > line
	})
}

// settles wants acknowledgements to go on, and each acknowledged line to be out already.
func (f *flow) settles() {
	f.c.t.Helper()
	line := f.acknowledges()
	if f.check(); !f.covers(line) {
		f.c.t.Fatalf("line %d is acknowledged, and the branches of %s.out stand at %v", line, f.domain, f.last)
	}
}

// check enters the whole lines that have come out since its last call.
func (f *flow) check() {
	f.c.t.Helper()
	fresh, err := io.ReadAll(io.NewSectionReader(f.output, f.checked, 1<<40))
	for line := range bytes.Lines(fresh[:bytes.LastIndexByte(fresh, '\n')+1]) {
		if err = cmp.Or(err, f.enter(line)); err == nil {
			f.checked += int64(len(line))
		}
	}
	if err != nil {
		f.c.t.Fatalf("%s.out, byte %d: %v", f.domain, f.checked, err)
	}
}
