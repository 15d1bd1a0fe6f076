// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/soak"
)

// plan returns the change that turns the domain's definitions into those of text.
func (n *node) plan(level model.Level, text string) (operator.Change, *registry.MutateModels) {
	d := n.state.Domains[nodetest.Domain]
	m, wanted := n.puts(text, false), make(map[registry.Key]string)
	for _, def := range nodetest.Definitions(n.t, text) {
		wanted[registry.Key{Kind: def.DefKind(), Name: def.DefName()}] = print.Statement(def)
	}
	c := operator.Change{Domain: d.Name, Level: level}
	for key, def := range d.Definitions.All() {
		if wanted[key] != def.Text {
			c.Objects = append(c.Objects, key)
		}
		if wanted[key] == "" {
			m.Drops = append(m.Drops, key)
		}
	}
	m.Puts = slices.DeleteFunc(m.Puts, func(p registry.Put) bool {
		return d.Definitions.Has(p.Key) && !slices.Contains(c.Objects, p.Key)
	})
	c.Puts = m.Puts
	return c, m
}

// mutate installs a mutation in the running domain, whether or not a leader would propose it.
func (n *node) mutate(m *registry.MutateModels) {
	n.t.Helper()
	n.edit(func(d *registry.Domain) {
		stopped := *n.state
		d.Status, stopped.Domains = registry.Stopped, map[ident.Domain]*registry.Domain{d.Name: d}
		next, res, err := registry.Apply(&stopped, n.at, &registry.Command{Body: m})
		if err != nil || res.Verdict != registry.Applied {
			n.t.Fatalf("%+v %v", res, err)
		}
		*d = *next.Domains[d.Name]
		d.Status = registry.Running
	})
}

// change performs a live change as the control plane does.
func (n *node) change(level model.Level, text string) error {
	n.t.Helper()
	c, m := n.plan(level, text)
	if level > model.LevelDynamic {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		resume, err := n.e.Quiesce(ctx, c)
		if err != nil {
			return err
		}
		defer resume()
	}
	n.mutate(m)
	return nil
}

func (n *node) run(text string, lines ...string) *nodetest.Source {
	src := n.source("probes", lines...)
	n.define(text)
	n.must(n.startDomain(false))
	pass(time.Second)
	return src
}

// splitSinks sends the emitter named "sink" to the node's sink and all others to a second one.
type splitSinks struct{ main, others *nodetest.Sink }

func (s splitSinks) OpenSink(ctx context.Context, plan connector.SinkPlan, events connector.SinkEvents) (connector.SinkSession, error) {
	if plan.Emitter.Name == "sink" {
		return s.main.OpenSink(ctx, plan, events)
	}
	return s.others.OpenSink(ctx, plan, events)
}

func (n *node) otherSinks() *nodetest.Sink {
	others := &nodetest.Sink{}
	n.e.config.Sinks = splitSinks{n.sink, others}
	return others
}

func tapOn(name, relay string) string {
	return "CREATE EMITTER " + name + " FROM " + relay + strings.Replace(toFile, "out.", name+".", 1) + "FLUSH IMMEDIATE" + logAll + general
}

// variations lists independent ways to vary a graph that delivers every row to the emitter "sink".
var variations = map[string]model.Level{
	"filter": model.LevelDynamic, "flush": model.LevelDynamic, "capacity": model.LevelDynamic, "tap": model.LevelDynamic,
	"stage": model.LevelEntityPause, "copy": model.LevelEntityPause, "rename": model.LevelEntityPause,
	"window": model.LevelEntityPause, "route": model.LevelEntityPause, "path": model.LevelEntityPause,
	"retry": model.LevelEntityPause, "detached": model.LevelEntityPause,
	"ttl": model.LevelDomainPause, "schema": model.LevelDomainPause, "branch": model.LevelDomainPause,
}

func variedGraph(on map[string]bool) string {
	pick := func(name, off, with string) string {
		if on[name] {
			return with
		}
		return off
	}
	const slowly = " FLUSH EACH 1ms MAX BATCH SIZE 1KiB"
	flush := pick("flush", " FLUSH IMMEDIATE", slowly) + logAll
	branched := pick("branch", " BRANCHED BY by_bed", " UNBRANCHED")
	relay := func(name string) string {
		return "CREATE RELAY " + name + " SCHEMA reading" + branched + " CAPACITY " + pick("capacity", "1", "8") + ";"
	}
	route := func(to string) string {
		return " TO " + to + " INHERIT ALL" + branched + pick("branch", " SET bed = message.bed", "")
	}
	junction := func(name, from, to string) string {
		return "CREATE " + pick("detached", "", "DETACHED ") + "JUNCTION " + name + " FROM " + from +
			pick("filter", "", " WHERE bed != ''") + branched + " TO " + to + " INHERIT ALL" + flush + ";"
	}
	return strings.NewReplacer(
		"TTL 1m", pick("ttl", "TTL 1m", "TTL 2m"), "n I64", pick("schema", "n I64", "n I32"),
		"MAX 1000", pick("window", "MAX 1000", "MAX 40"), "'out.", pick("path", "'out.", "'other."),
		"1s ENCODE", pick("retry", "1s ENCODE", "2s ENCODE"),
	).Replace(schemas + relay("ins") + relay("copies") + relay("outs") +
		"CREATE INGESTOR probes" + fromFile + pick("route", "", route("extra")+slowly+logAll) +
		route("ins") + " FLUSH IMMEDIATE" + logAll + route("copies") + slowly + logAll + general +
		tapOn("audit", "ins, copies") + pick("route", "", relay("extra")+tapOn("extras", "extra")) +
		junction(pick("rename", "watch", "guard"), pick("copy", "ins", "copies"), pick("stage", "outs", "mid")) +
		pick("stage", "", relay("mid")+junction("second", "mid", "outs")) +
		pick("tap", "", tapOn("tap", "outs")) +
		"CREATE EMITTER sink FROM outs" + toFile + flush + general)
}

func TestRandomChangesDeliverEveryRowOnceInOrder(t *testing.T) {
	// req: R-020
	names := slices.Sorted(maps.Keys(variations))
	for seed := range soak.Seeds(1, 60) {
		bubble(t, func(n *node) {
			n.otherSinks()
			on, rng := map[string]bool{}, rand.New(rand.NewPCG(seed, 1))
			src := n.run(variedGraph(on))
			x, sent := n.e.execution(nodetest.Domain), 0
			for range 70 {
				level := model.LevelDynamic
				for range 1 + rng.IntN(2) {
					name := names[rng.IntN(len(names))]
					on[name], level = !on[name], max(level, variations[name])
				}
				if rng.IntN(4) == 0 { // the pause was lost, so the installation must drain by itself
					level = model.LevelDynamic
				}
				var feeder sync.WaitGroup
				feeder.Go(func() {
					for range 30 {
						sent++
						src.Add(item(strconv.Itoa(sent%5), sent))
						time.Sleep(50 * time.Microsecond)
					}
				})
				time.Sleep(time.Duration(rng.IntN(1000)) * time.Microsecond)
				err := n.change(level, variedGraph(on))
				feeder.Wait()
				n.must(err)
				if got := x.current().relays.At(port{relay: "outs"}).Observe().Capacity; (got == 8) != on["capacity"] {
					n.t.Fatalf("seed %d: the relay still has capacity %d", seed, got)
				}
			}
			pass(time.Minute)
			last := map[string]int{}
			for _, line := range n.emitted() {
				var row struct {
					Bed string
					N   int
				}
				n.must(json.Unmarshal([]byte(line), &row))
				if row.N <= last[row.Bed] {
					n.t.Fatalf("seed %d: row %d follows row %d\n%s", seed, row.N, last[row.Bed], n.logs)
				}
				last[row.Bed] = row.N
			}
			if got := len(n.emitted()); got != sent || n.e.execution(nodetest.Domain) != x {
				n.t.Fatalf("seed %d: %d of %d rows arrived, or the domain restarted\n%s", seed, got, sent, n.logs)
			}
			n.show("DESCRIBE EMITTER sink", fmt.Sprintf("published: %d\n", sent), fmt.Sprintf("total=%d ", sent))
			n.show("DESCRIBE INGESTOR probes", fmt.Sprintf("relay=ins physical_node=n1 total=%d ", sent))
		})
	}
}

func TestDynamicChangeKeepsBufferedRows(t *testing.T) {
	bubble(t, func(n *node) {
		buffering := replace(n.t, short, "13) FLUSH IMMEDIATE", "13) FLUSH EACH 1h MAX BATCH SIZE 1MiB")
		src := n.run(buffering, item("a", 1))
		n.must(n.change(model.LevelDynamic, replace(n.t, buffering, "n != 0", "n > 2")))
		src.Add(item("a", 2), item("a", 3))
		pass(time.Second)
		n.wantEmitted()
		n.must(n.change(model.LevelDynamic, short)) // a new FLUSH applies to the buffered rows
		pass(time.Second)
		n.wantEmitted(item("a", 1), item("a", 3))
	})
}

func TestFixingABlockedIngestorRepeatsNoRow(t *testing.T) {
	bubble(t, func(n *node) {
		src := n.run(short, item("a", 1), "malformed", item("a", 2))
		n.show("DESCRIBE INGESTOR probes", "status: blocked")
		n.must(n.change(model.LevelEntityPause, replace(n.t, short, logAll, " ON MESSAGE ERROR IGNORE ")))
		pass(5 * time.Second)
		n.show("DESCRIBE INGESTOR probes", "status: running", "line=3", "holds=1")
		n.wantEmitted(item("a", 1), item("a", 2))
		if len(src.Plans) != 1 || len(n.sink.Plans) != 1 {
			n.t.Errorf("the source was opened %d times and the sink %d times", len(src.Plans), len(n.sink.Plans))
		}
	})
}

func TestDrainTimeoutNamesTheOperatorAndResumes(t *testing.T) {
	for _, level := range []model.Level{model.LevelEntityPause, model.LevelDomainPause} {
		bubble(t, func(n *node) {
			n.sink.Shut = true
			src := n.run(short)
			var want []string
			for i := range 10 { // enough batches for backpressure to reach the source
				want = append(want, item("a", i+1))
				src.Add(want[i])
				pass(time.Millisecond)
			}
			n.waitForSinks()
			err := n.change(level, replace(n.t, short, "CREATE JUNCTION", "CREATE DETACHED JUNCTION"))
			if !fault.Has(err, fault.DomainBusy) || fault.CauseOf(err) != fault.DrainTimedOut {
				n.t.Fatalf("got %v", err)
			}
			expect(n.t, err.Error(), "sink still holds rows")
			n.sink.Open()
			src.Add(item("a", 11))
			pass(time.Minute)
			n.wantEmitted(append(want, item("a", 11))...)
		})
	}
}

func TestPauseCoversOnlyItsScope(t *testing.T) {
	// req: R-021 half: package model chooses the level
	for level, want := range map[model.Level]int{model.LevelEntityPause: 1, model.LevelDomainPause: 0} {
		bubble(t, func(n *node) {
			others := n.otherSinks()
			other := n.source("other")
			text := short + "CREATE RELAY side SCHEMA reading UNBRANCHED CAPACITY 1;" + tapOn("tap", "side") +
				"CREATE INGESTOR other" + fromFile + "TO side INHERIT ALL UNBRANCHED FLUSH IMMEDIATE" + logAll + general
			src := n.run(text)
			c, _ := n.plan(level, replace(n.t, text, "'out.", "'new."))
			resume, err := n.e.Quiesce(context.Background(), c)
			n.must(err)
			src.Add(item("a", 1))
			other.Add(item("b", 1))
			pass(time.Minute) // longer than ACK TIMEOUT, which a paused row must not run into
			n.wantEmitted()
			if got := len(others.Attempts()); got != want {
				n.t.Errorf("%s: the other pipeline emitted %d rows", level, got)
			}
			resume()
			pass(time.Minute)
			n.wantEmitted(item("a", 1))
		})
	}
}

func TestStalledSiblingDoesNotBlockAChange(t *testing.T) {
	bubble(t, func(n *node) {
		others := n.otherSinks()
		others.Shut = true
		text := short + tapOn("tap", "outs")
		src := n.run(text)
		var want []string
		for i := range 10 {
			want = append(want, item("a", i+1))
			src.Add(want[i])
			pass(time.Millisecond)
		}
		n.must(n.change(model.LevelEntityPause, replace(n.t, text, "'out.", "'new.")))
		others.Open()
		pass(time.Minute)
		n.wantEmitted(want...)
	})
}

func TestNewSinkThatCannotOpenIsRetried(t *testing.T) {
	bubble(t, func(n *node) {
		others := n.otherSinks()
		others.Refuse = errors.New("permission denied")
		src := n.run(short)
		n.must(n.change(model.LevelDynamic, short+tapOn("tap", "outs")))
		expect(n.t, fmt.Sprint(n.e.Activated(context.Background(), nodetest.Domain, nil)), "permission denied")
		n.show("DESCRIBE EMITTER tap", "status: ERROR", "permission denied")
		src.Add(item("a", 1))
		others.Do(func() { others.Refuse = nil })
		pass(time.Minute)
		n.show("DESCRIBE EMITTER tap", "status: OK", "published: 1")
		n.wantEmitted(item("a", 1))
	})
}

func TestCommittedChangeThatCannotDrainRestartsTheDomain(t *testing.T) {
	bubble(t, func(n *node) {
		others := n.otherSinks()
		others.Shut = true
		n.run(short+tapOn("tap", "outs"), item("a", 1))
		n.waitForSinks()
		n.must(n.change(model.LevelDynamic, short))
		n.wantOpen(time.Second, 1)
		n.wantEmitted(item("a", 1), item("a", 1))
		expect(n.t, n.logs.String(), "the domain restarts")
		if others.Opened() != 0 {
			n.t.Error("the dropped sink is still open")
		}
	})
}

func TestNewTTLAppliesToLiveBranches(t *testing.T) {
	bubble(t, func(n *node) {
		n.run(short, item("a", 1))
		n.must(n.change(model.LevelDomainPause, replace(n.t, short, "TTL 1m", "TTL 10s")))
		n.show("DESCRIBE RELAY ins", "branches=1")
		pass(10 * time.Second)
		n.show("DESCRIBE RELAY ins", "branches=0")
	})
}

// A row must not be acknowledged by the remaining readers of a relay while one reader is missing.
func TestFailedReplacementLosesNoRow(t *testing.T) {
	for _, level := range []model.Level{model.LevelDynamic, model.LevelEntityPause} {
		bubble(t, func(n *node) {
			n.otherSinks()
			src, builds := n.source("probes"), 0
			emitters := n.e.kinds[ident.KindEmitter]
			emitters.build = func(s site) (runner, error) {
				if builds++; builds != 3 { // the third replaces "sink"
					return buildEmitter(s)
				}
				src.Add(item("a", 1))
				time.Sleep(time.Second) // the row reaches the paused route
				return nil, errors.New("injected failure")
			}
			n.e.kinds[ident.KindEmitter] = emitters
			text := short + tapOn("tap", "outs")
			n.define(text)
			n.must(n.startDomain(false))
			n.must(n.change(level, replace(n.t, text, "'out.", "'new.")))
			pass(time.Minute)
			n.wantEmitted(item("a", 1))
			expect(n.t, n.logs.String(), "the domain restarts")
		})
	}
}

func TestIndependentSinksDrainConcurrently(t *testing.T) {
	bubble(t, func(n *node) {
		n.otherSinks().Shut = true
		text := replace(n.t, short, toFile+"FLUSH IMMEDIATE", toFile+"FLUSH EACH 1h MAX BATCH SIZE 1MiB") +
			tapOn("audit", "outs")
		n.run(text, item("a", 1))
		n.wantEmitted()
		n.waitForSinks()
		err := n.change(model.LevelDomainPause, replace(n.t, text, "TTL 1m", "TTL 2m"))
		expect(n.t, fmt.Sprint(err), "audit")
		n.wantEmitted(item("a", 1)) // flushed although "audit", which sorts first, never finished
	})
}

func TestGraphIsBuiltBeforeThePause(t *testing.T) {
	bubble(t, func(n *node) {
		n.run(short)
		x := n.e.execution(nodetest.Domain)
		for _, committed := range []string{"'other.", "'planned."} {
			c, _ := n.plan(model.LevelEntityPause, replace(n.t, short, "'out.", "'planned."))
			_, m := n.plan(model.LevelEntityPause, replace(n.t, short, "'out.", committed))
			resume, err := n.e.Quiesce(context.Background(), c)
			n.must(err)
			planned := x.quiesced.Load().to
			n.mutate(m)
			resume()
			if reused := x.current().graph == planned; reused != (committed == "'planned.") {
				n.t.Errorf("committed %s: planned graph reused = %v", committed, reused)
			}
		}
	})
}

func TestDroppingAFailingDetachedEmitterDoesNotWait(t *testing.T) {
	bubble(t, func(n *node) {
		others := n.otherSinks()
		others.Shut = true
		src := n.run(short+strings.Replace(tapOn("tap", "outs"), "EMITTER", "DETACHED EMITTER", 1), item("a", 1))
		others.Lose("connection refused")
		pass(time.Second)
		n.must(n.change(model.LevelDynamic, short))
		src.Add(item("a", 2))
		pass(time.Second)
		n.wantEmitted(item("a", 1), item("a", 2))
	})
}
