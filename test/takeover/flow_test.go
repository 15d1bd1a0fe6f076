// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/test/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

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

type cluster struct {
	*nodes.Cluster
	t     testing.TB
	ended []*nodes.Node
}

func startCluster(t testing.TB, size int) *cluster {
	c := &cluster{Cluster: nodes.StartCluster(t, size, nodes.Options{}), t: t}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.logs())
		}
	})
	return c
}

func (c *cluster) restart(ended ...*nodes.Node) {
	c.ended = append(c.ended, ended...)
	c.Restart(ended...)
}

func (c *cluster) logs() (all string) {
	for _, n := range slices.Concat(c.ended, c.Nodes) {
		all += "--- " + n.Name + "\n" + n.Log()
	}
	return all
}

// accidents counts the events after which rows may repeat. An overloaded machine causes them unasked.
func (c *cluster) accidents() int {
	return strings.Count(c.logs(), "is taken over") + strings.Count(c.logs(), "lost its lease")
}

// do executes statements through any node that runs, and gives the data of the last.
func (c *cluster) do(text string) string {
	c.t.Helper()
	s := c.Others(nil)[0].Dial()
	defer s.Close()
	return s.Do(text).Data
}

func (c *cluster) owner(domain string) *nodes.Node {
	c.t.Helper()
	var status struct {
		Scheduled []struct{ Domain, Owner string } `json:"scheduled_nodes"`
	}
	data := c.do("SHOW CLUSTER STATUS")
	err := json.Unmarshal([]byte(data), &status)
	for _, s := range status.Scheduled {
		if s.Domain == domain {
			return c.Node(s.Owner)
		}
	}
	c.t.Fatal(data, err)
	return nil
}

// flow is a running domain whose input grows by numbered lines until the test ends.
type flow struct {
	t       testing.TB
	output  string
	written atomic.Int64
	// Of the output: bytes that were checked, the last and the highest number in them, and lines that came again.
	checked                 int
	last, highest, repeated int64
}

func (c *cluster) flow(name string) *flow {
	f := &flow{t: c.t, output: filepath.Join(c.Root, name+".out")}
	in, err := os.Create(filepath.Join(c.Root, name+".in"))
	if err != nil {
		c.t.Fatal(err)
	}
	var writer sync.WaitGroup
	writer.Go(func() {
		defer in.Close()
		osclock.Every(c.t.Context(), 2*time.Millisecond, func() { fmt.Fprintf(in, "{\"id\":%d}\n", f.written.Add(1)) })
	})
	c.t.Cleanup(writer.Wait)
	c.do(graph(name))
	f.goesOn()
	return f
}

// goesOn waits for a line that is not written yet. Numbers may step back, where a new owner reads again, but never forward: that is a lost line
// or a second writer.
func (f *flow) goesOn() {
	f.t.Helper()
	for want, began := f.written.Load()+1, time.Now(); f.last < want; f.check() {
		if time.Since(began) > time.Minute {
			f.t.Fatalf("%s stands at line %d of %d", f.output, f.last, want)
		}
		<-time.After(5 * time.Millisecond)
	}
}

func (f *flow) check() {
	f.t.Helper()
	for line := range bytes.Lines(nodes.ReadFile(f.t, f.output)[f.checked:]) {
		if !bytes.HasSuffix(line, []byte("\n")) {
			return
		}
		var row struct{ ID int64 }
		if err := json.Unmarshal(line, &row); err != nil || row.ID > f.last+1 {
			f.t.Fatalf("%s: %q follows line %d (%v)", f.output, line, f.last, err)
		}
		if row.ID <= f.highest {
			f.repeated++
		}
		f.checked, f.last, f.highest = f.checked+len(line), row.ID, max(f.highest, row.ID)
	}
}

// smoothly wants a step to repeat nothing and to need no takeover. One that met an accident proves nothing, and is made again.
func (c *cluster) smoothly(what string, flows []*flow, step func()) {
	c.t.Helper()
	repeated := func() (sum int64) {
		for _, f := range flows {
			f.goesOn()
			sum += f.repeated
		}
		return sum
	}
	for range 4 {
		accidents, before := c.accidents(), repeated()
		step()
		if again := repeated() - before; c.accidents() != accidents {
			c.t.Logf("%s met an accident", what)
		} else if again != 0 {
			c.t.Fatalf("%s repeated %d lines", what, again)
		} else {
			return
		}
	}
	c.t.Fatalf("%s never went without a takeover or a lost lease", what)
}
