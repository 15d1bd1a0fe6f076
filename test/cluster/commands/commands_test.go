// SPDX-License-Identifier: Apache-2.0

// Package commands tests statements against a cluster of real processes.
package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

const pipeline = `BEGIN;
CREATE SCHEMA day (location STRING, date DATETIME, temp_max F64);
CREATE SCHEMA trend (location STRING, date DATETIME, temp_max F64, days I64, mean F64);
CREATE SCHEMA place (location STRING);
CREATE WIRE JSON SCHEMA day MODE STRICT (location STRING, date STRING, temp_max NUMBER);
CREATE WIRE JSON SCHEMA trend MODE STRICT (location STRING, date STRING, temp_max NUMBER, days INTEGER, mean NUMBER);
CREATE CODEC day FROM WIRE JSON SCHEMA day TO SCHEMA day ENCODE date AS RFC3339;
CREATE CODEC trend FROM WIRE JSON SCHEMA trend TO SCHEMA trend ENCODE date AS RFC3339;
CREATE BRANCH place SCHEMA place TTL 1h;
CREATE RELAY days SCHEMA day BRANCHED BY place;
CREATE RELAY trends SCHEMA trend BRANCHED BY place;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '.' };
CREATE INGESTOR reader FROM FILE files PATH 'in' FOLLOW MODE ACK PARALLEL MAX 100 ACK TIMEOUT 30s RETRY POLICY BACKOFF 100ms MAX 5s ON QUIESCE SUSPEND
  DECODE USING day TO days INHERIT ALL BRANCHED BY place SET location = message.location FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
CREATE WASM PROCESSOR counter FROM days USING RESOURCE guests VERSION LATEST FILE 'counter.wasm' MAX FUEL 100000000 MAX MEMORY 16MiB
  BRANCHED BY place TO trends ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
CREATE EMITTER writer FROM trends TO FILE files PATH 'out' MODE ACK RETRY POLICY BACKOFF 100ms MAX 5s ENCODE USING trend
  INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
START; COMMIT`

type status struct {
	Leader      string
	Unavailable []string `json:"unavailable_members"`
	Links       []struct{ State string }
	Nodes       []struct{ Node, Role, State, Link string }
	Scheduled   []struct {
		Owner    string
		Replicas []string
	} `json:"scheduled_nodes"`
}

func statusOf(t testing.TB, s *nodes.Session) (got status) {
	t.Helper()
	nodes.NoError(t, json.Unmarshal([]byte(s.Do("SHOW CLUSTER STATUS FORMAT JSON").Data), &got))
	return got
}

func session(n *nodes.Node) *nodes.Session {
	return n.DialDomain("d")
}

// roaming is a client that goes by the context file of a node, seeds included.
func roaming(t testing.TB, n *nodes.Node) *client.Client {
	config, err := client.LoadConfig(filepath.Join(n.Data, "context.json"))
	nodes.NoError(t, err)
	config.Domain = "d"
	c, err := client.Dial(t.Context(), config)
	nodes.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func execute(t testing.TB, c *client.Client, text string) {
	t.Helper()
	if out, err := c.Execute(t.Context(), client.Command{Text: text}); err != nil || out.Disposition != client.Completed {
		t.Errorf("%s: %v %v", text, out.Diagnostics, err)
	}
}

// counting runs the pipeline on a node that does not lead. count feeds a row and gives what the guest has counted with it.
func counting(t *testing.T, c *nodes.Cluster) (count func() int) {
	leader, folder := c.Leader(), t.TempDir()
	s := session(c.Others(leader)[0])
	s.Do("CORDON NODE "+leader.Name+";", "CREATE DOMAIN d;", "UNCORDON NODE "+leader.Name+";", "CREATE RESOURCE guests")
	nodes.WriteFile(t, filepath.Join(folder, "counter.wasm"), nodes.ReadFile(t, "../../../wasm/guest/testdata/c_counter.wasm"))
	nodes.WriteFile(t, filepath.Join(folder, "broken.wasm"), []byte("no module"))
	_, err := s.Upload(t.Context(), client.UploadOptions{Domain: "d", Resource: "guests", Directory: folder})
	in, failed := os.Create(filepath.Join(c.Root, "in"))
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	t.Cleanup(func() { _ = in.Close() })
	s.Do(pipeline)
	fed := 0.0
	return func() int {
		fed++
		fmt.Fprintf(in, `{"location":"x","date":"2012-01-01T00:00:00Z","temp_max":%v}`+"\n", fed)
		var last struct {
			Fed  float64 `json:"temp_max"`
			Days int
		}
		nodes.Eventually(t, "the row is out", func() bool {
			out, _ := os.ReadFile(filepath.Join(c.Root, "out"))
			for line := range bytes.Lines(out) {
				_ = json.Unmarshal(line, &last)
			}
			return last.Fed == fed
		})
		return last.Days
	}
}

// req: W-252
// req: G-054 half: the statements outlive the leader; what is stored is not looked at
// req: X-098 half: without redirects every node takes all statements
func TestCommandsThroughEveryNode(t *testing.T) {
	c := nodes.StartCluster(t, 3, nodes.Options{})
	count := counting(t, c)
	count()
	refusals := map[string]bool{}
	for i, n := range c.Nodes {
		s := session(n)
		s.Do(fmt.Sprint("ALTER WASM PROCESSOR counter SET MAX FUEL 9000000", i))
		if shown := session(c.Nodes[(i+1)%3]).Do("SHOW CREATE WASM PROCESSOR counter").Text; !strings.Contains(shown, fmt.Sprint("9000000", i)) {
			t.Errorf("another node shows %s", shown)
		}
		count()
		before := count()
		s.Do("RESET WASM PROCESSOR counter STATE IN DOMAIN d FOR BRANCH VALUES { location = 'x' }")
		if after := count(); before < 3 || after >= before { // an unplanned takeover may count a row twice
			t.Errorf("through %s: %d before the reset, %d after it", n.Name, before, after)
		}
		nodes.Eventually(t, n.Name+" tells what the owner has", func() bool {
			return strings.Contains(s.Do("DESCRIBE RELAY days WHERE (location = 'x')").Text, "\nexists")
		})
		for _, text := range []string{"ALTER WASM PROCESSOR counter SET RESOURCE guests VERSION 1 FILE 'broken.wasm'", "describe  relay none"} {
			out, err := s.Try(text)
			if err != nil || len(out.Diagnostics) == 0 {
				t.Fatal(out, err)
			}
			refusals[out.Diagnostics[0].Render(text)] = true
		}
		wantWhole(t, n, s)
	}
	if len(refusals) != 2 {
		t.Errorf("the nodes refuse in different words: %v", refusals)
	}

	leader := c.Leader()
	s, moving := session(c.Others(leader)[0]), roaming(t, leader)
	s.Do("BEGIN;", "STOP;", "CREATE SCHEMA late (x I64);", "START")
	leader.Kill()
	s.Do("COMMIT")
	execute(t, moving, "SHOW CREATE SCHEMA late")
	count()

	c.Others(leader)[1].Kill()
	nodes.Eventually(t, "the last node knows that it is alone", func() bool {
		got := statusOf(t, s)
		return got.Leader == "" && len(got.Unavailable) == 2
	})
}

// The leader is killed while it pauses, resets, stops and starts. No command fails, and the guest works on.
// req: G-080 half: the kill meets a pause only by chance
func TestChangesWhileLeadersDie(t *testing.T) {
	rounds := soak.Count(1, 12)
	c := nodes.StartCluster(t, 3, nodes.Options{})
	count := counting(t, c)
	for round := range rounds {
		leader := c.Leader()
		s := roaming(t, c.Nodes[(round+2)%3])
		var killer sync.WaitGroup
		for i, text := range []string{
			fmt.Sprint("ALTER WASM PROCESSOR counter SET MAX FUEL 9000000", round), "RESET WASM PROCESSOR counter STATE IN DOMAIN d FOR ALL BRANCHES",
			fmt.Sprintf("BEGIN; STOP; CREATE SCHEMA s%d (x I64); START; COMMIT", round), "STOP", "START",
		} {
			if i == round%5 {
				killer.Go(func() {
					_ = osclock.Wait(t.Context(), time.Duration(3+round*2)*time.Millisecond) // only spreads the moments
					leader.Kill()
				})
			}
			execute(t, s, text)
		}
		killer.Wait()
		count()
		c.Restart(leader)
	}
}

// wantWhole waits until a node tells of three sound voters in all its ways.
func wantWhole(t *testing.T, n *nodes.Node, s *nodes.Session) {
	nodes.Eventually(t, n.Name+" shows a whole cluster", func() bool {
		got := statusOf(t, s)
		for _, node := range got.Nodes {
			if node.Role != "voter" || node.State != "up" || node.Link == "" {
				return false
			}
		}
		own, _ := s.Status(t.Context())
		return len(got.Nodes) == 3 && fmt.Sprint(got.Links) == "[{connected} {connected}]" && len(got.Scheduled[2].Replicas) == 1 &&
			(own.Role == "leader") == (got.Leader == n.Name) && strings.Contains(n.Get("/metrics"), `nervix_cluster_nodes{state="up"} 3`)
	})
}

func TestAnOlderClientAtAFollower(t *testing.T) {
	program := os.Getenv("NERVIX_OLDER_CLI")
	if program == "" {
		t.Skip("NERVIX_OLDER_CLI names no nervix of an earlier release")
	}
	c := nodes.StartCluster(t, 3, nodes.Options{})
	counting(t, c)()
	follower := c.Others(c.Leader())[0]
	run := func(want int, arguments ...string) {
		command := exec.Command(program, append([]string{"--context", filepath.Join(follower.Data, "context.json"), "--domain", "d"}, arguments...)...)
		got := nodes.RunCommand(t, c.Root, command)
		if t.Log(got.Stdout, got.Stderr); got.Code != want {
			t.Errorf("%v: exit %d", arguments, got.Code)
		}
	}
	run(0, "status")
	run(0, "upload", "guests", ".")
	run(0, "-c", "STOP; BEGIN; CREATE SCHEMA a (x I64); COMMIT; START; DESCRIBE INGESTOR reader; DESCRIBE RESOURCE guests")
	c.Others(follower)[0].Kill()
	run(0, "-c", "STOP; START; SHOW CLUSTER STATUS")
	c.Others(follower)[0].Kill()
	s := session(follower)
	nodes.Eventually(t, "no leader is known", func() bool { return statusOf(t, s).Leader == "" })
	run(1, "-c", "STOP")
}
