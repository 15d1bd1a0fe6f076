// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
)

// apart puts the parts of short on three nodes, so that rows cross a link at each step.
var apart = places{"ins": {2}, "watch": {3}, "outs": {1}, "sink": {2}}

// req: R-029
func TestRowsCrossNodes(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes", bedRows(100, 400)...)
		c.spread(short, apart)
		pass(time.Second)
		c.wantInOrder(100, 400, false)
		if acks := src.Acks(); acks[len(acks)-1] != 400 {
			t.Errorf("acknowledged up to line %d", acks[len(acks)-1])
		}
		c.describe(2, "DESCRIBE RELAY ins FORMAT JSON;",
			`"remote_producers":[{"node":"n1","in_flight":0,"unresolved":0}]`,
			`"remote_consumers":[{"node":"n3","in_flight":0,"unresolved":0}]`)

		// A row that fails two nodes away is redelivered alone, with the reason of that node.
		src.Add(item("a", 13), item("b", 500))
		pass(10 * time.Second)
		if rejects := src.Rejects(); len(rejects) == 0 || slices.Max(rejects) != 401 {
			t.Errorf("rejected lines %v", rejects)
		}
		src.Mend(401, item("a", 501))
		pass(10 * time.Second)
		c.wantInOrder(100, 402, false)
	})
}

// Five consumers on two nodes share one encoding of each batch, and one link to each node.
//
// req: R-029 R-030 half: subscriptions
func TestBatchIsEncodedOnceForAllNodes(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.source("probes", bedRows(100, 200)...)
		program := short + tapOn("a", "outs") + tapOn("b", "outs") + tapOn("c", "outs") + tapOn("d", "outs")
		c.spread(program, places{"sink": {2}, "a": {2}, "b": {2}, "c": {3}, "d": {3}})
		pass(time.Second)
		b := c.engines[1].execution(nodetest.Domain).current().relays.At(port{relay: "outs"})
		admitted := b.Observe().Batches
		if encoded := b.encoder.Encoded(); encoded != admitted || len(c.emitted()) != 5*200 {
			t.Errorf("admitted %d batches, encoded %d, emitted %d rows", admitted, encoded, len(c.emitted()))
		}
		c.describe(1, "DESCRIBE RELAY outs FORMAT JSON;",
			`"remote_consumers":[{"node":"n2","in_flight":0,"unresolved":0},{"node":"n3","in_flight":0,"unresolved":0}]`)
	})
}

func TestSlowSinkOnAnotherNodeAppliesBackpressure(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.sink.Shut = true
		src := c.source("probes", bedRows(100, 3000)...)
		c.spread(short, apart)
		pass(time.Minute) // ACK TIMEOUT is 5 s
		if len(src.Rejects()) > 0 || len(src.Acks()) > 0 || src.Sent() > 1100 {
			t.Fatalf("rejected %v, acknowledged %v, read %d", src.Rejects(), src.Acks(), src.Sent())
		}
		c.sink.Open()
		pass(5 * time.Second)
		c.wantInOrder(100, 3000, false)
	})
}

func TestInvalidBatchIsRedeliveredWithoutARestart(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes", bedRows(100, 1)...)
		c.corrupt.Store(1)
		c.spread(short, apart)
		pass(10 * time.Second)
		src.Add(bedRows(101, 50)...)
		pass(time.Second)
		c.wantInOrder(100, 51, false)
		if rejects := src.Rejects(); len(rejects) != 1 || !strings.Contains(c.logs.String(), "from another node is invalid") {
			t.Errorf("rejected lines %v\n%s", rejects, c.logs)
		}
	})
}

// req: R-033
func TestBrokenLinkRestartsTheDomain(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes")
		c.spread(replace(t, short, "(input.n - 13) FLUSH IMMEDIATE", "(input.n - 13) FLUSH EACH 50ms MAX BATCH SIZE 1MiB"), apart)
		for round := range 6 {
			src.Add(bedRows(100+50*round, 50)...)
			pass(10 * time.Millisecond)
			c.mesh.Cut(ident.Node(round%3 + 1))
			pass(time.Duration(round) * time.Second)
			c.mesh.Heal(ident.Node(round%3 + 1))
			pass(7 * time.Second)
		}
		c.wantInOrder(100, 300, true)
		if d := c.domain(); d.Attempt < 6 || !strings.Contains(d.AttemptReason, "the channel of RELAY") {
			t.Errorf("attempt %d because %q", d.Attempt, d.AttemptReason)
		}
	})
}

// trickle adds a few rows every millisecond until stop is called, which returns their number.
func trickle(src *nodetest.Source, from int) (stop func() int) {
	ctx, cancel := context.WithCancel(context.Background())
	count := make(chan int)
	go func() {
		n := 0
		for ; osclock.Wait(ctx, time.Millisecond) == nil; n += 3 {
			src.Add(bedRows(from+n, 3)...)
		}
		count <- n
	}()
	return func() int {
		cancel()
		return <-count
	}
}

// req: R-031 R-032
func TestMovesRepeatNothing(t *testing.T) {
	for name, text := range map[string]string{
		"junction":     replace(t, short, "(input.n - 13) FLUSH IMMEDIATE", "(input.n - 13) FLUSH EACH 1h MAX BATCH SIZE 1KiB"),
		"deduplicator": keyedGraph("CREATE DEDUPLICATOR watch FROM ins DEDUPLICATE ON input.n MAX TIME 1d TO outs INHERIT ALL FLUSH IMMEDIATE"),
	} {
		t.Run(name, func(t *testing.T) {
			onThreeNodes(t, func(c *trio) {
				src := c.source("probes")
				c.spread(text, nil)
				stop := trickle(src, 100)
				random, names := rand.New(rand.NewPCG(1, 2)), []ident.Name{"probes", "ins", "watch", "outs", "sink"}
				for range 20 {
					pass(3 * time.Millisecond)
					to := places{}
					for range 1 + random.IntN(2) {
						to[names[random.IntN(len(names))]] = []ident.Node{ident.Node(1 + random.IntN(3))}
					}
					if r := c.relocation(to); len(r.Targets) == 0 {
						continue
					} else if random.IntN(4) > 0 {
						c.move(to)
					} else {
						c.must(c.drainFor(r))
						c.cancelMove()
					}
				}
				count := stop()
				pass(time.Second)
				c.do(&registry.Stop{Domain: nodetest.Domain})
				c.wantInOrder(100, count, false)
			})
		})
	}
}

func TestMoveKeepsOtherSessions(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes", bedRows(100, 10)...)
		c.spread(short, nil)
		pass(time.Second)
		c.move(places{"watch": {2}})
		c.move(places{"ins": {3}, "outs": {3}})
		src.Add(bedRows(110, 10)...)
		pass(time.Second)
		c.wantInOrder(100, 20, false)
		if src.Sessions() != 1 || len(c.sink.Plans) != 1 {
			t.Errorf("%d source sessions and %d sink sessions", src.Sessions(), len(c.sink.Plans))
		}
		c.describe(2, "DESCRIBE JUNCTION watch;", "total=20")
	})
}

func TestDrainTimeoutFailsAMoveOnAllNodes(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.sink.Shut = true
		c.source("probes", bedRows(100, 100)...)
		c.spread(short, apart)
		pass(time.Second)
		move := c.relocation(places{"watch": {1}})
		c.beginMove(move)
		c.installed()
		for _, node := range c.domain().Owners() {
			pauseLikeAFlush(c.engines[node], c.domain()) // so that the pause waits for the sink
		}
		err := c.relocate()
		if err == nil || strings.Count(err.Error(), "EMITTER sink") != 3 {
			t.Fatal(err)
		}
		c.cancelMove()
		c.sink.Open()
		pass(time.Second)
		c.wantInOrder(100, 100, false)
	})
}

func TestStopDrainsAllNodes(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes", bedRows(100, 50)...)
		c.spread(strings.ReplaceAll(short, "FLUSH IMMEDIATE", "FLUSH EACH 1h MAX BATCH SIZE 1MiB"), apart)
		pass(time.Second)
		began := time.Now()
		c.do(&registry.Stop{Domain: nodetest.Domain})
		c.wantInOrder(100, 50, false)
		if took := time.Since(began); took > time.Second || c.logs.Count("WARN") > 0 {
			t.Errorf("STOP took %v\n%s", took, c.logs)
		}
		src.Add(bedRows(150, 50)...)
		c.start()
		pass(time.Second)
		c.do(&registry.Stop{Domain: nodetest.Domain})
		c.wantInOrder(100, 100, false)
	})
}

func TestStopDoesNotWaitForRowsThatLackState(t *testing.T) {
	bubble(t, func(n *node) {
		n.source("rates")
		src := n.run(pricing, item("a", 1))
		began := time.Now()
		n.stopDomain()
		if took := time.Since(began); took >= stopDrain || len(src.Acks()) > 0 {
			t.Errorf("STOP took %v of virtual time and acknowledged %v\n%s", took, src.Acks(), n.logs)
		}
	})
}

// Each node reports the rows that it has sent until their sink confirms them, whichever responds last.
func TestProbeCoversLinksAndAllOwners(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.sink.Respond = silent
		c.source("probes", bedRows(100, 1)...)
		// Node 3 has no links, so only its missing response shows that it is cut off.
		unused := "CREATE RELAY unused SCHEMA reading UNBRANCHED;"
		c.spread(short+unused, places{"watch": {2}, "outs": {2}, "unused": {3}})
		pass(time.Second)
		middle := c.engines[2].executionsIn(runOf(c.domain()))[0]
		status := middle.flushAndProbe(true)
		status.add(drainStatus{})
		if !status.Unresolved || middle.probeOwners(c.t.Context()).Cut {
			t.Errorf("with an unconfirmed row: %+v", status)
		}
		c.mesh.Cut(3)
		if status := middle.probeOwners(c.t.Context()); !status.Cut {
			t.Errorf("without a response: %+v", status)
		}
	})
}

func TestProbeFindsRowsThatWaitInARelayOrLink(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.sink.Shut = true
		src := c.source("probes")
		c.spread(short, places{"outs": {2}, "sink": {3}})
		relayOnly := c.engines[2].executionsIn(runOf(c.domain()))[0]
		// Backpressure fills the link to the sink first, and then the relay.
		var inLink bool
		for n := 100; !relayOnly.flushAndProbe(false).Moving; n++ {
			if n == 1000 {
				t.Fatal("no row was found in the relay")
			}
			inLink = relayOnly.flushAndProbe(true).Moving
			src.Add(bedRows(n, 1)...)
			pass(10 * time.Millisecond)
		}
		if !inLink {
			t.Error("no row was found in the link")
		}
		c.sink.Open()
	})
}

func TestLiveChangesOverSeveralNodes(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes")
		c.spread(short, apart)
		stop := trickle(src, 100)
		longer := replace(t, short, "CREATE EMITTER sink FROM outs", "CREATE RELAY more SCHEMA reading BRANCHED BY by_bed;"+
			"CREATE JUNCTION copy FROM outs BRANCHED BY by_bed TO more INHERIT ALL FLUSH IMMEDIATE"+logAll+";CREATE EMITTER sink FROM more")
		for _, step := range []struct {
			level model.Level
			text  string
		}{
			{model.LevelEntityPause, longer},
			{model.LevelEntityPause, replace(t, longer, "MAX 1000", "MAX 900")},
			{model.LevelDomainPause, replace(t, longer, "TTL 1m", "TTL 2m")},
			{model.LevelEntityPause, replace(t, replace(t, short, "JUNCTION watch", "JUNCTION other"), "TTL 1m", "TTL 2m")},
		} {
			pass(5 * time.Millisecond)
			c.must(c.alter(step.level, step.text))
		}
		pass(5 * time.Millisecond)
		count := stop()
		pass(time.Second)
		c.wantInOrder(100, count, false)
	})
}

func TestReadersComeAndGoOnOtherNodes(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		others := &nodetest.Sink{}
		for _, e := range c.engines {
			e.config.Sinks = splitSinks{c.sink, others}
		}
		src := c.source("probes")
		c.spread(short, places{"outs": {2}, "sink": {2}})
		stop := trickle(src, 100)
		pass(5 * time.Millisecond)
		_, create := c.plan(model.LevelDynamic, short+tapOn("copy", "outs")) // needs no pause
		c.do(create)
		pass(5 * time.Millisecond)
		c.move(places{"copy": {3}})
		pass(5 * time.Millisecond)
		c.must(c.alter(model.LevelEntityPause, short)) // ends the shard of node 3
		pass(5 * time.Millisecond)
		count := stop()
		pass(10 * time.Second)
		c.wantInOrder(100, count, false)
		if len(others.Attempts()) == 0 || others.Opened() != 0 || c.logs.Count("WARN") > 0 {
			t.Errorf("%d calls and %d sessions of the second sink\n%s", len(others.Attempts()), others.Opened(), c.logs)
		}
	})
}

func TestWindowCountsExactlyAcrossNodesAndRestarts(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.numberRows()
		for _, e := range c.engines {
			e.config.Sources, e.config.Sequenced = c.e.config.Sources, c.e.config.Sequenced
		}
		src := c.source("probes", item("a", 1), item("b", 2))
		// The second sink never confirms, so every restart redelivers all rows to the window.
		others := &nodetest.Sink{Respond: silent}
		c.engines[1].config.Sinks = others
		c.spread(strings.ReplaceAll(windowed, "5m DURATION", "30s DURATION")+tapOn("copy", "ins"), places{"ins": {3}, "sums": {2}, "outs": {3}, "sink": {3}})
		pass(time.Second)
		c.describe(2, describeSums, "counting: exact", "rows=2 ")
		c.must(c.propose(c.t.Context(), &registry.RaiseAttempt{}))
		src.Add(item("a", 4))
		pass(2 * time.Second)
		others.Do(func() { others.Respond = nil })
		c.must(c.propose(c.t.Context(), &registry.RaiseAttempt{Attempt: 1}))
		pass(2 * time.Second)
		c.describe(2, describeSums, "counting: exact", "rows=3 ")

		// An ingestor that cannot be reached holds the watermark.
		c.mesh.Cut(1)
		pass(time.Minute)
		c.wantResults()
		c.mesh.Heal(1)
		pass(10 * time.Second)
		c.wantResults(item("a", 5), item("b", 2))
	})
}

const pricing = schemas + `
CREATE RELAY prices SCHEMA reading BRANCHED BY by_bed WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY ins SCHEMA reading BRANCHED BY by_bed;
CREATE RELAY outs SCHEMA reading BRANCHED BY by_bed;
CREATE INGESTOR rates` + fromFile + `TO prices INHERIT ALL BRANCHED BY by_bed SET bed = message.bed FLUSH IMMEDIATE` + logAll + general + `
CREATE INGESTOR probes` + fromFile + `TO ins INHERIT ALL BRANCHED BY by_bed SET bed = message.bed FLUSH IMMEDIATE` + logAll + general + `
CREATE JUNCTION watch FROM ins USING MATERIALIZED STATE prices REQUIRED WAIT
  TO outs INHERIT bed SET n = input.n * relay_state.prices.n;
CREATE EMITTER sink FROM outs` + toFile + `FLUSH IMMEDIATE` + logAll + general

// req: R-034
func TestMaterializedStateIsReadFromAnotherNode(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		rates, src := c.source("rates", item("a", 10)), c.source("probes")
		c.spread(pricing, places{"watch": {2}, "prices": {3}})
		pass(time.Second)
		src.Add(item("b", 2), item("a", 1))
		pass(10 * time.Second) // longer than ACK TIMEOUT
		c.wantResults(item("a", 10))
		rates.Add(item("b", 100), item("a", 20))
		pass(time.Second)
		src.Add(item("a", 3))
		pass(200 * time.Millisecond)
		rates.Add(item("a", 30))
		pass(200 * time.Millisecond)
		src.Add(item("a", 3)) // must not reuse the entry that was just fetched
		pass(time.Second)
		c.wantResults(item("a", 10), item("b", 200), item("a", 60), item("a", 90))
		if len(src.Rejects()) > 0 {
			t.Errorf("rejected lines %v", src.Rejects())
		}

		// The state moves to the reader and away again. A row that waits is redelivered.
		src.Add(item("c", 4))
		pass(time.Second)
		c.move(places{"prices": {2}})
		rates.Add(item("c", 1000))
		pass(3 * time.Second)
		c.move(places{"prices": {1}})
		src.Add(item("b", 5))
		pass(time.Second)
		c.wantResults(item("a", 10), item("b", 200), item("a", 60), item("a", 90), item("c", 4000), item("b", 500))
	})
}

// One batch has keys with and without an entry, and each must get its own answer.
//
// req: R-034
func TestRemoteReadMissesSomeKeys(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		const keys = 60
		var rates, rows, want []string
		for i := 1; i <= keys; i++ {
			bed := fmt.Sprint("k", i)
			rows = append(rows, item(bed, i))
			if i%3 == 0 {
				rates = append(rates, item(bed, i))
				want = append(want, item(bed, i*i))
			}
		}
		c.source("rates", rates...)
		src := c.source("probes")
		src.Size = keys
		c.spread(replace(t, pricing, "REQUIRED WAIT", "REQUIRED SKIP"), places{"watch": {2}, "prices": {3}})
		pass(time.Second)
		src.Add(rows...)
		pass(time.Second)
		c.wantResults(want...)
		if acks := src.Acks(); len(acks) == 0 || acks[len(acks)-1] != keys {
			t.Errorf("acknowledged lines %v", acks)
		}
		// The read does not use a relay link.
		c.describe(3, "DESCRIBE RELAY prices FORMAT JSON;", `"remote_consumers":[]`)
	})
}

func TestGeneratorReadsAnotherNode(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.source("rates", bedRows(0, 16)...)
		c.source("probes")
		generator := `CREATE GENERATOR clock USING MATERIALIZED STATE prices EACH 10s
			TO outs SET bed = relay_state.prices.bed, n = relay_state.prices.n;`
		c.spread(pricing+generator, places{"clock": {2}})
		pass(5 * time.Second)
		before := len(c.emitted())
		pass(10 * time.Second)
		if got := c.emitted()[before:]; !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(bedRows(0, 16)))) {
			t.Errorf("a tick emitted %q", got)
		}
	})
}

func TestSubtasksOnSeveralNodes(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes")
		subtasks := []ident.Node{1, 2, 3, 2}
		c.spread(replace(t, short, "BRANCH by_bed SCHEMA", "BRANCH by_bed PARALLELISM 4 SCHEMA"),
			places{"ins": subtasks, "watch": subtasks, "outs": subtasks, "sink": {3}})

		e, d := c.engines[1], c.domain()
		graph, err := e.Graph(d)
		c.must(err)
		plan := &model.Subscription{Relay: graph.Relay("outs")}
		queue := e.Tap(plan)
		defer queue.Close()
		_, detach, err := e.TapRemote(c.t.Context(), d, plan, queue)
		c.must(err)
		src.Add(bedRows(100, 100)...)
		pass(time.Second)
		detach()
		tapped := int64(0)
		for item, ok := queue.Take(); ok; item, ok = queue.Take() {
			tapped += item.Record.NumRows()
			item.Record.Release()
		}
		if tapped != 100 {
			t.Errorf("the subscription has %d rows", tapped)
		}

		stop := trickle(src, 200)
		pass(5 * time.Millisecond)
		c.move(places{"watch": {3, 2, 1, 1}})
		pass(5 * time.Millisecond)
		count := stop()
		pass(time.Second)
		c.wantInOrder(100, 100+count, false)
	})
}

func TestShardsOnOneNodeEncodeNothing(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes")
		c.spread(short, nil)
		stop := trickle(src, 100)
		pass(5 * time.Millisecond)
		r := c.relocation(apart)
		for i := range r.Targets {
			r.Targets[i].Owner = 1
		}
		c.must(c.drainFor(r))
		c.set(func(d registry.Domain, at ident.Revision) *registry.Domain { return d.After(r, at) })
		pass(5 * time.Millisecond)
		count := stop()
		pass(time.Second)
		c.describe(1, "DESCRIBE RELAY ins;", "encoded batches: 0", "remote producers: -")
		c.do(&registry.Stop{Domain: nodetest.Domain})
		c.wantInOrder(100, count, false)
	})
}

func TestFirstEmitterGetsCurrentRowsThroughLaggingNode(t *testing.T) {
	view := replace(t, short[:strings.Index(short, "CREATE JUNCTION")], "TTL 1m", "TTL NONE") + `
CREATE SCHEMA weighted (n I64, _weight I64);
CREATE SCHEMA changed (_op STRING, n I64);
CREATE RELAY weights SCHEMA weighted BRANCHED BY by_bed;
CREATE RELAY changes SCHEMA changed BRANCHED BY by_bed;
CREATE JUNCTION weigh FROM ins TO weights SET n = input.n, _weight = 1;
CREATE RESULT TABLE stored FROM weights KEY n TO changes SET _op = input._op, n = input.n;`
	const emitter = "CREATE EMITTER sink FROM changes TO FILE files PATH 'out' ENCODE JSON;"
	onThreeNodes(t, func(c *trio) {
		// An earlier emitter opens the channel to node 2. A new channel would wait for that node anyway.
		c.source("probes", item("a", 1))
		c.spread(view+emitter, places{"changes": {2}})
		pass(time.Minute)
		c.must(c.alter(model.LevelEntityPause, view))
		pass(time.Minute)
		// Like the relay of a view, it discards rows while it has no reader.
		c.engines[2].executionsOf(nodetest.Domain)[0].current().relays.At(port{relay: "changes"}).SetDiscarding(true)

		c.lagging = 2
		c.must(c.alter(model.LevelEntityPause, view+replace(t, emitter, "'out'", "'other'")))
		pass(time.Minute)
		c.wantResults(`{"_op":"insert","n":1}`, `{"_op":"insert","n":1}`)
	})
}
