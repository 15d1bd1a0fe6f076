// SPDX-License-Identifier: Apache-2.0

package emitter_test

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/emitter"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// updatingView returns a program whose emitter reads the relay changes, with the key k.
func updatingView(sink string) string {
	return base + clients + `CREATE SCHEMA weighted (k I64, v F64, _weight I64);
		CREATE SCHEMA change (_op STRING, k I64, v F64);
		CREATE RELAY weights SCHEMA weighted UNBRANCHED; CREATE RELAY changes SCHEMA change UNBRANCHED;
		CREATE RESULT TABLE t FROM weights KEY k TO changes SET _op = input._op, k = input.k, v = input.v;
		CREATE EMITTER sink FROM changes ` + sink + ";"
}

const toFile = "TO FILE files PATH 'out' ENCODE JSON "

// pendingState is the stored state of successive emitters.
type pendingState struct {
	mu     sync.Mutex
	memory *keyed.Memory
	losses nodetest.Losses
}

// lockedLog lets the test make deltas durable while the emitter runs.
type lockedLog struct {
	keyed.Log
	mu *sync.Mutex
}

func (l lockedLog) Append(delta []byte, done func(error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Log.Append(delta, done)
}

func (l lockedLog) Compact() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Log.Compact()
}

func (s *pendingState) sync(deltas int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory.Sync(deltas)
}

// attach gives the state to a new emitter. The deltas that were not durable are lost.
func (s *pendingState) attach(b *bench) {
	logs := s.memory.Open(2)
	b.logs = []keyed.Log{lockedLog{logs[0], &s.mu}, lockedLog{logs[1], &s.mu}}
	b.losses = &s.losses
	b.pending = &emitter.PendingConfig{Fail: func(err error) { b.T.Error(err) }}
}

// run starts an emitter. verdict is as for judging.
func (s *pendingState) run(t *testing.T, program string, verdict func(string) string, use func(*bench)) {
	t.Helper()
	runWith(t, program, func(b *bench) connector.Sinks {
		s.attach(b)
		b.sink = &nodetest.Sink{Respond: judging(verdict, nil)}
		return b.sink
	}, use)
}

// runOnce starts an emitter with MODE EXACTLY ONCE and the given commit interval.
func (s *pendingState) runOnce(t *testing.T, d *destination, interval time.Duration, use func(*bench)) {
	t.Helper()
	runWith(t, updatingView("TO KAFKA k TOPIC t ENCODE JSON"), func(b *bench) connector.Sinks {
		s.attach(b)
		return d.connect(b, model.Commit{Each: interval})
	}, use)
}

func (d *destination) stopRejecting() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rejectOneIn = math.MaxInt
}

func (d *destination) hasWritten() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.order) > 0
}

func (b *bench) passUntil(done func() bool) {
	b.T.Helper()
	for step := 0; !done(); step++ {
		if step > 10_000 {
			b.T.Fatalf("no progress: %+v", b.e.Observe())
		}
		b.pass(10 * time.Millisecond)
	}
}

func rejectAll(string) string { return "not now" }
func acceptAll(string) string { return "" }

func (b *bench) wantPending(count uint64) {
	b.T.Helper()
	if got := b.e.Observe().Pending; got.Count != count || (got.Reason == "") != (count == 0) {
		b.T.Fatalf("pending: %+v, want %d", got, count)
	}
}

// versionedKeys plays a view: it sends the next version of a key only when the last is acknowledged.
type versionedKeys struct {
	versions     [6]int
	acknowledged [6]bool
}

// drive sends changes and stores deltas at random. With finish it ends when everything is written, and
// otherwise at any point.
func (v *versionedKeys) drive(b *bench, state *pendingState, random *rand.Rand, finish bool) {
	inFlight := map[int]*nodetest.Fate{}
	unfinished := func() bool { return slices.Contains(v.acknowledged[:], false) || b.e.Observe().Pending.Count > 0 }
	for step := 0; step < 80 || finish && unfinished(); step++ {
		if step > 10_000 {
			b.T.Fatalf("no progress: %+v", b.e.Observe())
		}
		k := random.IntN(len(v.versions))
		if v.acknowledged[k] && step < 80 && random.IntN(3) == 0 {
			v.versions[k]++
			v.acknowledged[k] = false
		}
		if fate := inFlight[k]; fate != nil && fate.Settled() {
			v.acknowledged[k] = len(fate.Failed()) == 0
			delete(inFlight, k)
		} else if fate == nil && !v.acknowledged[k] && len(inFlight) < 4 {
			origins := origin.Consecutive(&origin.Writer{Stream: 1}, uint64(10*v.versions[k]+k), 1)
			inFlight[k] = b.PublishOrigins("changes", origins, fmt.Sprintf("update|%d|%d", k, v.versions[k]))
		}
		b.pass(time.Duration(random.IntN(60)) * time.Millisecond)
		state.sync(random.IntN(3) * random.IntN(2))
	}
}

// check requires that no key goes back in the written payloads, and that each ends at its last version.
func (v *versionedKeys) check(t *testing.T, written []string) {
	t.Helper()
	last := slices.Repeat([]int{-1}, len(v.versions))
	for _, payload := range written {
		var k, version int
		_, err := fmt.Sscanf(strings.Replace(payload, `"_op":"update",`, "", 1), `{"k":%d,"v":%d}`, &k, &version)
		require.NoError(t, err)
		if version < last[k] {
			t.Fatalf("%s overwrites version %d", payload, last[k])
		}
		last[k] = version
	}
	if !slices.Equal(last, v.versions[:]) {
		t.Fatalf("the sink has the versions %v, want %v", last, v.versions)
	}
}

func TestPendingChangesConvergeAcrossCrashes(t *testing.T) {
	for seed := range soak.Seeds(8, 500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			state := &pendingState{memory: keyed.NewMemory()}
			state.memory.Manual = true
			d := &destination{random: rand.New(rand.NewPCG(seed, 1)), written: map[string]int{}, rejectOneIn: 2}
			verdict := func(payload string) string {
				answer := []string{"", "", "not now", "not now", "?"}[d.random.IntN(5)]
				if answer == "" {
					d.order = append(d.order, payload)
				}
				return answer
			}
			var view versionedKeys
			for left := range slices.Backward(make([]int, 6)) {
				use := func(b *bench) { view.drive(b, state, random, left == 0) }
				if seed%2 == 0 {
					state.run(t, updatingView(toFile), verdict, use)
					continue
				}
				state.runOnce(t, d, time.Duration(seed/2%2)*70*time.Millisecond, use)
			}
			view.check(t, d.order)
			if slices.ContainsFunc(slices.Collect(maps.Values(d.written)), func(n int) bool { return n > 1 }) {
				t.Fatalf("MODE EXACTLY ONCE has repeated a change: %v", d.written)
			}
		})
	}
}

func TestPendingChangeIsAcknowledgedOnceDurable(t *testing.T) {
	state := &pendingState{memory: keyed.NewMemory()}
	state.memory.Manual = true
	state.run(t, updatingView(toFile), rejectAll, func(b *bench) {
		fate := b.Publish("changes", nil, nil, "insert|1|1")
		b.pass(time.Second)
		b.wantPending(1)
		fate.Want(b.T, false)
		state.sync(math.MaxInt)
		b.pass(time.Millisecond)
		fate.Want(b.T, true)
	})
}

// If the newer change became pending now, a success of the retry would delete its entry.
func TestChangeWaitsForTheRetryOfItsKey(t *testing.T) {
	state := &pendingState{memory: keyed.NewMemory()}
	d := &destination{random: rand.New(rand.NewPCG(1, 1)), written: map[string]int{}, rejectOneIn: 1}
	state.runOnce(t, d, time.Minute, func(b *bench) {
		b.Publish("changes", nil, nil, "insert|1|1")
		b.passUntil(func() bool { return b.e.Observe().Pending.Count == 1 })
		d.stopRejecting()
		// The retry is staged with the row of another key, and both wait for the commit.
		b.Publish("changes", nil, nil, "insert|2|1")
		b.pass(10 * time.Second)
		fate := b.Publish("changes", nil, nil, "update|1|NaN")
		b.pass(2 * time.Minute)
		fate.Want(b.T, true)
		b.wantPending(1)
	})
}

func TestCommittedRetryIsNotPendingAfterACrash(t *testing.T) {
	state := &pendingState{memory: keyed.NewMemory()}
	state.memory.Manual = true
	d := &destination{random: rand.New(rand.NewPCG(1, 1)), written: map[string]int{}, rejectOneIn: 1}
	state.runOnce(t, d, 0, func(b *bench) {
		fate := b.PublishOrigins("changes", origin.Consecutive(&origin.Writer{Stream: 1}, 0, 1), "insert|1|1")
		b.passUntil(func() bool {
			if d.hasWritten() { // crash before the deletion of the entry is durable
				return true
			}
			if fate.Settled() {
				d.stopRejecting()
			}
			state.sync(math.MaxInt)
			return false
		})
	})
	state.runOnce(t, d, 0, func(b *bench) {
		b.pass(50 * time.Millisecond) // no retry is due yet
		b.wantPending(0)
	})
}

func TestPendingChangesAfterAnEdit(t *testing.T) {
	const insert, deletion = `{"_op":"insert","k":1,"v":1}`, `{"_op":"delete","k":2,"v":2}`
	widen := func(field string) []string {
		return []string{"v F64", "v F64, " + field, "v = input.v", "v = input.v, w = input.w"}
	}
	for name, c := range map[string]struct {
		edits   []string
		written []string
	}{
		"none":         {nil, []string{insert + " " + deletion}},
		"batch":        {[]string{toFile, toFile + "BATCH MAX MESSAGES 9 MAX SIZE 1KiB"}, []string{"[" + insert + "] [" + deletion + "]"}},
		"added column": {widen("w I64 OPTIONAL"), []string{insert + " " + deletion}},
		"other target": {[]string{"'out'", "'other'"}, nil},
		"other client": {[]string{toFile, "TO FILE 'out' ENCODE JSON "}, []string{deletion}},
		"other key":    {[]string{"KEY k", "KEY v"}, nil},
		"recomputed":   {append(widen("w STRING"), "TABLE t", "TABLE u"), []string{`{"_op":"delete","k":2,"v":2,"w":""}`}},
	} {
		t.Run(name, func(t *testing.T) {
			state := &pendingState{memory: keyed.NewMemory()}
			state.run(t, updatingView(toFile), rejectAll, func(b *bench) {
				b.Publish("changes", nil, nil, "insert|1|1", "delete|2|2")
				b.pass(time.Second)
				b.wantPending(2)
			})
			state.run(t, strings.NewReplacer(c.edits...).Replace(updatingView(toFile)), acceptAll, func(b *bench) {
				b.pass(time.Second)
				b.attempts(c.written...)
				b.wantPending(0)
			})
		})
	}
}

func TestLateCopyDoesNotSupersedeAPendingChange(t *testing.T) {
	state := &pendingState{memory: keyed.NewMemory()}
	rejectSecond := func(payload string) string {
		if strings.Contains(payload, `"v":2`) {
			return "not now"
		}
		return ""
	}
	state.run(t, updatingView(toFile), rejectSecond, func(b *bench) {
		view := &origin.Writer{Stream: 1}
		b.PublishOrigins("changes", origin.Consecutive(view, 1, 1), "update|1|2")
		b.pass(time.Second)
		view.Raise(2)
		b.PublishOrigins("changes", origin.Consecutive(view, 0, 1), "update|1|1")
		b.pass(time.Second)
		b.wantPending(1)
	})
}

func TestUpsertThatLacksARequiredColumnStaysPending(t *testing.T) {
	state := &pendingState{memory: keyed.NewMemory()}
	state.run(t, updatingView(toFile), rejectAll, func(b *bench) {
		b.Publish("changes", nil, nil, "insert|1|1")
		b.pass(time.Second)
	})
	widen := strings.NewReplacer("v F64", "v F64, w I64", "v = input.v", "v = input.v, w = input.w")
	state.run(t, widen.Replace(updatingView(toFile)), acceptAll, func(b *bench) {
		b.pass(time.Second)
		b.attempts()
		b.wantPending(1)
		if reason := b.e.Observe().Pending.Reason; !strings.Contains(reason, "a column that the change lacks") {
			b.T.Errorf("the reason is %q", reason)
		}
	})
}

func TestOnlyWarnMakesChangesPending(t *testing.T) {
	state := &pendingState{memory: keyed.NewMemory()}
	for i, c := range []struct {
		policy  string
		failed  []int
		pending uint64
	}{{"WARN", nil, 2}, {"LOG", []int{0, 1}, 2}, {"IGNORE", nil, 0}} {
		state.run(t, updatingView(toFile+"ON MESSAGE ERROR "+c.policy), rejectAll, func(b *bench) {
			fate := b.Publish("changes", nil, nil, fmt.Sprintf("insert|1%d|NaN", i), fmt.Sprintf("insert|2%d|1", i))
			b.pass(time.Second)
			fate.Want(b.T, true, c.failed...)
			b.wantPending(c.pending)
		})
	}
}

func TestManyPendingChangesSpillAndBackOff(t *testing.T) {
	const total = 5000
	state := &pendingState{memory: keyed.NewMemory()}
	state.memory.Limit = 64 << 10
	offered := 0
	verdict := "not now"
	state.run(t, updatingView(toFile), func(string) string { offered++; return verdict }, func(b *bench) {
		var changes []string
		for k := range total {
			changes = append(changes, fmt.Sprintf("insert|%d|1", k))
		}
		b.Publish("changes", nil, nil, changes...)
		b.pass(10 * time.Second)
		b.wantPending(total)
		b.sink.Do(func() {
			if offered > 8*total {
				b.T.Errorf("%d changes were offered %d times", total, offered)
			}
			offered, verdict = 0, ""
		})
		b.e.RetryPending()
		b.pass(100 * time.Millisecond)
		b.wantPending(0)
	})
	if offered != total {
		t.Errorf("%d changes were written, want %d", offered, total)
	}
}

func TestStalledRetryDoesNotBlockADrain(t *testing.T) {
	state := &pendingState{memory: keyed.NewMemory()}
	state.run(t, updatingView(toFile), rejectAll, func(b *bench) {
		b.Publish("changes", nil, nil, "insert|1|1")
		b.pass(time.Second)
		b.sink.Do(func() { b.sink.Respond = func(nodetest.Attempt) nodetest.Answer { return nodetest.Answer{None: true} } })
		b.pass(10 * time.Second)
		if a := b.e.Activity(); a != 0 {
			b.T.Errorf("activity %v", a)
		}
		require.NoError(b.T, b.e.Close(context.Background(), errEnd))
		b.wantPending(1)
	})
}

func (s *pendingState) storeUpgradeFlag(t *testing.T) {
	s.memory.Open(1)[0].Append(emitter.UpgradeFlagDelta(), func(err error) { require.NoError(t, err) })
}

func TestPendingChangesSurviveAnUpgrade(t *testing.T) {
	state := &pendingState{memory: keyed.NewMemory()}
	state.run(t, updatingView(toFile), rejectAll, func(b *bench) {
		b.Publish("changes", nil, nil, "insert|1|1")
		b.pass(time.Second)
	})
	state.storeUpgradeFlag(t)

	// An older node may have run in between. That is marked once.
	for range 2 {
		state.run(t, updatingView(toFile), acceptAll, func(b *bench) {
			b.pass(5 * time.Second)
			require.Equal(b.T, state.losses.Commit(), 1)
			b.pass(5 * time.Second)
		})
	}
}

func TestRescaleKeepsTheDoubtOfARemovedSubtask(t *testing.T) {
	kept := &pendingState{memory: keyed.NewMemory()}
	removed := &pendingState{memory: keyed.NewMemory()}
	removed.run(t, updatingView(toFile), rejectAll, func(b *bench) {
		b.Publish("changes", nil, nil, "insert|1|1")
		b.pass(time.Second)
	})
	removed.storeUpgradeFlag(t)
	logs := []keyed.Log{kept.memory.Open(1)[0], removed.memory.Open(1)[0]}
	store := func(log keyed.Log, delta []byte) (err error) {
		log.Append(delta, func(outcome error) { err = outcome })
		return err
	}
	require.NoError(t, emitter.Rescale(logs, 1, store))

	kept.run(t, updatingView(toFile), acceptAll, func(b *bench) {
		b.pass(5 * time.Second)
		b.attempts(`{"_op":"insert","k":1,"v":1}`)
		require.Equal(b.T, kept.losses.Commit(), 1)
	})
	// A subtask that returns must not mark the emitter again.
	removed.run(t, updatingView(toFile), acceptAll, func(b *bench) {
		b.pass(5 * time.Second)
		b.wantPending(0)
		require.Equal(b.T, removed.losses.Commit(), 0)
	})
}

// JSON cannot express NaN, so a change is also pending for as long as it names such a row in before.
func TestDebeziumEventsStartFromTheDeliveredRow(t *testing.T) {
	const deleteOne = `{"before":{"k":1,"v":1},"after":null,"op":"d"}`
	program := updatingView("TO FILE files PATH 'out' ENCODE DEBEZIUM")
	for script, want := range map[string][]string{ // a slash is a restart
		"insert|1|NaN update|1|2":                {`{"before":null,"after":{"k":1,"v":2},"op":"c"}`},
		"insert|1|NaN delete|1|NaN":              nil,
		"insert|1|NaN / delete|1|NaN":            {`{"before":{"k":1,"v":0},"after":null,"op":"d"}`},
		"insert|1|NaN / delete|1|NaN insert|1|2": {`{"before":null,"after":{"k":1,"v":2},"op":"c"}`},
		"delete|1|1 insert|1|NaN / update|1|3":   {`{"before":{"k":1,"v":1},"after":{"k":1,"v":3},"op":"u"}`},
		"delete|1|1 insert|1|NaN delete|1|NaN":   {deleteOne},
		"delete|1|1 / delete|1|1":                {deleteOne},
	} {
		t.Run(script, func(t *testing.T) {
			state := &pendingState{memory: keyed.NewMemory()}
			for changes := range strings.SplitSeq(script, "/") {
				state.run(t, program, rejectAll, func(b *bench) {
					for change := range strings.FieldsSeq(changes) {
						fate := b.Publish("changes", nil, nil, change)
						b.pass(time.Second)
						fate.Want(b.T, true)
					}
				})
			}
			state.run(t, program, acceptAll, func(b *bench) {
				b.pass(time.Second)
				b.attempts(want...)
				b.wantPending(0)
			})
		})
	}
}
