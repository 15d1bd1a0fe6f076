// SPDX-License-Identifier: Apache-2.0

package ingestor_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/flow/epoch"
	origins "github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/test/kit/require"
)

// In a script, the row 203 has offset 3 in partition 2, and a + marks it as continued. The source has
// the partitions 1 and 2. gateBench.step has the commands; "restart" crashes the node.
var gateScripts = map[string]string{
	"rows wait for the next epoch": `
		send 100; routed; open; routed 100; report pending; shut; report being applied; send 101; routed
		apply; report done; drain; routed; open; routed 101; apply; shut; report done; open; report idle`,
	"a gate that misses Open still takes its queue": `
		open; shut; send 100; next; shut; routed 100; apply; report done`,
	"a transaction is not split": `
		open; send 100 101+; routed 100 101; shut; apply; report inside a transaction
		send 102+ 103+; routed 102 103; apply; report inside a transaction
		send 104 105 106+; routed 104 105; apply; report done; open; routed 106
		apply; shut; end 1; report done`,
	"a sink holds no epoch open": `
		open; send 100; routed 100; shut; sink; report done; sinkfail; open; shut; report done`,
	"a failed row is not applied": `
		open; send 100; routed 100; shut; fail; report blocked: a row has failed; send 101; wait 1s
		send 100; routed 100; report being applied; apply; report done; open; routed 101`,
	"a source is down between transactions": `
		open; send 100+ 101; routed 100 101; sink; down; shut; report done`,
	"a source is down inside a transaction": `
		open; send 100+; routed 100; apply; down; shut; report blocked: it is inside a transaction, and its source is down
		restart; open; shut; report rows to redeliver; send 101; routed 101; apply; report done
		restart; down; open; shut; report done`,
	"a reconnect passes the routed rows": `
		open; send 100 200 101; routed 100 200 101; down; fail; shut; report blocked: it has rows to redeliver
		up; send 100 101; routed 100 101; apply; report rows to redeliver; send 200; routed 200; apply; report done`,
	"a restart passes the furthest position": `
		open; send 100 101; routed 100 101
		restart; open; shut; send 100; routed 100; apply; report rows to redeliver
		send 101; routed 101; apply; report done`,
	"lost rows hold no epoch open": `
		open; send 100; routed 100; restart; open; shut; report rows to redeliver; end 1; report done`,
	"a pause inside a transaction": `
		open; send 100+; routed 100; apply; pause; send 101; shut; report and it is paused`,
	"each partition stops at the cut": `
		aligned; open; shut; report done; cut 101 200; send 100 101 102 103; routed 100 101; apply; report behind
		send 104 200 201; routed 200; apply; report done; at 101 200
		cut 102 200; routed 102; apply; at 102 200; open; routed 103 104 201`,
	"held rows are released if the source waits for them": `
		aligned; open; shut; cut 200; send 100; routed; wait 1s; routed 100; send 200; routed 200; apply; at 100 200`,
	"rows that only another reader has are awaited once": `
		aligned; end 1; open; shut; cut 105 300; wait 4s; report behind; wait 2s; report done
		open; shut; cut 105 300; report done`,
	"a subtask asks whether another has found a partition": `
		parallel; aligned; open; shut; cut 300; report behind; wait 100ms; report done; retries 1`,
	"a replay loads until it has caught up": `
		replay; aligned; open; send 100; routed 100; shut; report done loading; drain; send 101; routed 101; apply
		end 1 2; report done loading; open; report pending; shut; cut 103; send 102; routed 102; report behind
		wait 2s; report done loading; open; report loading; send 103; routed 103; apply
		report pending; shut; at 103`,
	"a subtask does not wait for the partitions of one that is loading": `
		parallel; replay; aligned; open; shut; report done loading; keepcut; end 1 2
		open; shut; cut 300; report done; retries 0`,
	"a snapshot that continues after a fault asks for an epoch": `
		snapshot; send 100; open; routed 100; apply; down; shut; flags blocked; open; flags blocked
		up; flags pending; shut; open; flags`,
	"a pause is no fault of a snapshot": `
		snapshot; send 100; open; routed 100; pause; shut; report done loading; flags`,
	"a snapshot ends after its last row": `
		snapshot; send 100; open; routed 100; report loading; shut; report done loading; open
		pause; send 101; loaded; report loading; resume; routed 101; report pending; shut; apply; report done`,
	"event time stands still while the gate is shut": `
		open; send 105 206; routed 105 206; shut; apply; report done; time 105
		open; send 107; routed 107; sink; shut; time 105; sinkdone; time 105; open; time 107`,
	"a throttled gate admits only the rest of a transaction": `
		open; send 100+; routed 100; sink; throttle; send 101; send 102; routed; shut; routed 101; sink; report done
		open; report idle; shut; routed; report done; open; unthrottle; routed 102`,
	"a throttled gate stays behind the cut": `
		aligned; open; throttle; send 100; shut; cut 100; routed; flags blocked unaligned; open; flags
		unthrottle; routed 100; apply; flags pending; shut; cut 100; flags`,
	"a source that is down stays behind the cut": `
		aligned; open; send 100; routed 100; apply; down; shut; cut 100; report done; cut 101; flags blocked unaligned
		open; flags; up; flags pending`,
	"a replay waits until its partitions are listed": `
		unlisted; parallel; replay; wait 5s; open; shut; report done loading; end 0; open; report pending`,
	"guests get the rows that they apply in a second": `
		guests; open; groups 8; routedgroups 1; wait 400ms; routedgroups 0; sink; routedgroups 3
		wait 4s; apply; routedgroups 1; apply; routedgroups 3`,
	"an epoch does not wait for the backlog of guests": `
		guests; groups 3; open; routedgroups 1; shut; apply; report done; routedgroups 0; open; routedgroups 2`,
	"guests start slowly after a pause": `
		guests; open; groups 1; routedgroups 1; apply; wait 2s; send 101; routed 101; apply; wait 2s
		groups 3; routedgroups 1`,
	"other operators get the whole backlog": `
		open; groups 3; routedgroups 3`,
	"a snapshot does not wait for guests": `
		guests; snapshot; send 100; open; routed 100; groups 3; routedgroups 3`,
	"a redelivery does not wait for guests": `
		guests; open; groups 2; routedgroups 1; fail; routedgroups 1`,
	"a backlog ends with its partition or in silence": `
		open; large 100; routed 100; wait 1s; report pending backlog; apply; end 1; report pending
		large 101; routed 101; apply; report pending backlog; wait 200ms; report pending`,
}

func TestGate(t *testing.T) {
	for name, script := range gateScripts {
		t.Run(name, func(t *testing.T) {
			store := &recordStore{records: map[uint32][]byte{}}
			for life := range strings.SplitSeq(script, "restart") {
				synctest.Test(t, func(t *testing.T) {
					b := newGateBench(t, store, life)
					defer b.close()
					for n, step := range strings.FieldsFunc(life, func(r rune) bool { return r == ';' || r == '\n' }) {
						command, argument, _ := strings.Cut(strings.TrimSpace(step), " ")
						got := b.step(command, argument)
						if got != argument {
							t.Fatalf("step %d, %q: got %q", n, step, got)
						}
						time.Sleep(5 * time.Millisecond)
						synctest.Wait()
					}
				})
			}
		})
	}
}

// recordStore keeps the records of a partitioned source. Each write is durable at once.
type recordStore struct {
	disk
	records map[uint32][]byte
}

func (s *recordStore) LoadRecords() (map[uint32][]byte, error) { return s.records, nil }

func (s *recordStore) SaveRecords(_ []connector.Partition, _ []uint32, records map[uint32][]byte, done func(error)) {
	maps.Copy(s.records, records)
	done(nil)
}

// gateBench plays the source, the coordinator, an operator and a sink for one ingestor.
type gateBench struct {
	world  *nodetest.World
	in     *ingestor.Ingestor
	task   ident.Task
	hub    upstream.Hub
	reader *nodetest.Reader
	// release ends the hold of the command "pause".
	release func()

	events  connector.SourceEvents
	session uint64
	// unapplied has the rows at the operator, and atSink those that only the sink holds.
	unapplied []*batch.Batch
	atSink    []lineage.Lineage

	role   epoch.Role
	number epoch.Number
	state  atomic.Pointer[epoch.State]
	wake   func()
	mu     sync.Mutex
	report epoch.GateReport
	// keptCut is an earlier report of the gate, which stands for that of another subtask.
	keptCut epoch.Cut
	// unlisted makes the source open without partitions.
	unlisted    bool
	feedsGuests bool
}

func newGateBench(t *testing.T, store *recordStore, script string) *gateBench {
	w := nodetest.New(t, source(wide, "TIMESTAMP AT seen"+toReadings+log+general), 1)
	plan := model.Plans[model.Ingestor](w.Graph)[0]
	plan.Source.Endless = true
	if strings.Contains(script, "replay;") {
		plan.Definition.Head().Generated = &ast.Generated{Owner: ast.Object{Kind: ident.KindView, Name: "v"}}
	}
	if strings.Contains(script, "parallel;") {
		plan.Parallelism = 2
	}
	b := &gateBench{
		world: w, task: ident.Task{Ref: plan.Ref}, reader: w.Reader("readings"),
		role: epoch.Role{Aligned: strings.Contains(script, "aligned;"), EventTime: true},
	}
	b.unlisted = strings.Contains(script, "unlisted;")
	b.feedsGuests = strings.Contains(script, "guests;")
	b.reader.Keep()
	b.state.Store(&epoch.State{})
	b.in = ingestor.New(ingestor.Config{
		Plan: plan, Targets: w.Targets(&plan.Node), Sources: b, Positions: store, Epochs: b, Table: "t",
		Clock: w.Clock, Lanes: w.Exec, Benches: w.Benches, Alloc: w.Heap, Log: w.Log,
	})
	synctest.Wait()
	require.NoError(t, b.in.Track(b.hub.AddSource(b.task, ingestor.TrackingConfig(plan)), store))
	require.NoError(t, b.in.Start(t.Context()))
	b.step("up", "")
	return b
}

func (b *gateBench) close() {
	_ = b.in.StopIntake(context.Background())
	b.in.Close()
	b.step("fail", "")
	b.step("sinkfail", "")
	synctest.Wait()
	b.reader.Let(nil)
	b.world.Close()
}

func (b *gateBench) OpenSource(
	_ context.Context, _ connector.SourcePlan, events connector.SourceEvents,
) (connector.SourceSession, error) {
	b.events = events
	return b, nil
}

func (*gateBench) Grant(uint64, int, int64, int64) {}
func (*gateBench) Acknowledge(uint64, []byte)      {}
func (*gateBench) Reject(uint64, []byte)           {}
func (*gateBench) Close(context.Context) error     { return nil }
func (*gateBench) Time(now int64) int64            { return now }
func (*gateBench) Join(func()) epoch.Member        { return nil }
func (b *gateBench) State() *epoch.State           { return b.state.Load() }
func (b *gateBench) FeedsGuests() bool             { return b.feedsGuests }
func (b *gateBench) Role() epoch.Role              { return b.role }

func (b *gateBench) JoinGate(wake func()) epoch.Gate {
	b.wake = wake
	return b
}

func (b *gateBench) Report(r epoch.GateReport) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.report = r
}

func (b *gateBench) announce(phase epoch.Phase, cut epoch.Cut) {
	last := b.State()
	b.state.Store(&epoch.State{Round: last.Round + 1, Epoch: b.number, Phase: phase, Cut: cut, Throttled: last.Throttled})
	b.wake()
}

func (b *gateBench) notice(n connector.Notice) {
	b.events.(connector.NoticeEvents).SourceNotice(b.session, n)
}

func numbersOf(text string) (all []uint32) {
	for word := range strings.FieldsSeq(text) {
		n, _ := strconv.Atoi(strings.TrimSuffix(word, "+"))
		all = append(all, uint32(n))
	}
	return all
}

// send delivers a batch, and claims that it has a size in bytes.
func (b *gateBench) send(rows string, size int64) {
	binaryType, text, number := arrow.BinaryTypes.Binary, arrow.BinaryTypes.String, arrow.PrimitiveTypes.Int64
	columns := array.NewRecordBuilder(b.world.Heap, arrow.NewSchema([]arrow.Field{
		{Type: binaryType}, {Type: binaryType}, {Type: text}, {Type: text}, {Type: number}, {Type: number},
	}, nil))
	defer columns.Release()
	var continued []uint32
	words := strings.Fields(rows)
	for row, n := range numbersOf(rows) {
		columns.Field(0).(*array.BinaryBuilder).AppendString(timed(int(n), int64(n)))
		columns.Field(1).(*array.BinaryBuilder).Append(binary.LittleEndian.AppendUint32([]byte{byte(n % 100)}, n/100))
		columns.Field(2).AppendNull()
		columns.Field(3).AppendEmptyValue()
		columns.Field(4).AppendNull()
		columns.Field(5).(*array.Int64Builder).Append(int64(n % 100))
		if !strings.HasSuffix(words[row], "+") {
			continue
		}
		continued = append(continued, uint32(row), uint32(row+1))
	}
	b.notice(connector.Notice{Continued: continued})
	b.events.SourceBatch(b.session, columns.NewRecordBatch(), size)
}

// step executes a command. It returns the argument, unless that is an expectation which does not hold.
func (b *gateBench) step(command, argument string) string {
	switch command {
	case "", "aligned", "replay", "parallel", "unlisted", "guests":
	case "wait":
		d, _ := time.ParseDuration(argument)
		time.Sleep(d)
	case "pause":
		b.release = b.in.Hold(runtime.Hold{Level: runtime.NoNewRows, Reason: runtime.ForChange})
	case "resume":
		b.release()

	case "next":
		b.number++
	case "open":
		b.number++
		b.announce(epoch.Open, nil)
	case "shut":
		b.announce(epoch.Shut, nil)
	case "drain":
		b.announce(epoch.Drain, nil)
	case "throttle", "unthrottle":
		state := *b.State()
		state.Throttled = nil
		if command == "throttle" {
			state.Throttled = map[ident.Name]epoch.Delay{b.task.Ref.Name: {Reason: "a sink", Blocked: true}}
		}
		b.state.Store(&state)
		b.wake()
	case "keepcut":
		b.mu.Lock()
		b.keptCut = b.report.Cut
		b.mu.Unlock()
	case "cut":
		cut := epoch.Cut{}
		cut.Extend(b.keptCut)
		for _, n := range numbersOf(argument) {
			cut[fmt.Sprint("t\x00other\x00", n/100)] = uint64(n%100 + 1)
		}
		b.announce(epoch.Shut, cut)

	case "up":
		b.session++
		partitions := []connector.Partition{{Number: 1, Name: "1"}, {Number: 2, Name: "2"}}
		if b.unlisted {
			partitions = nil
		}
		b.events.SourceState(connector.SourceStatus{
			State: connector.Open, Epoch: b.session, Sequence: "offset", Partitioned: true, Partitions: partitions,
		})
	case "down":
		b.events.SourceState(connector.SourceStatus{State: connector.Lost, Epoch: b.session, Detail: "gone"})
	case "send":
		b.send(argument, 1)
	case "groups":
		b.send(strings.Repeat("100 ", int(numbersOf(argument)[0])*codec.GroupRows), 1)
	case "large":
		b.send(argument, 1<<20)
	case "end":
		b.notice(connector.Notice{CaughtUp: numbersOf(argument)})
	case "snapshot":
		b.notice(connector.Notice{Loading: []uint32{0}})
	case "loaded":
		b.notice(connector.Notice{Loaded: []uint32{0}})

	case "apply", "sink", "fail":
		for _, one := range b.unapplied {
			if command == "sink" {
				b.atSink = append(b.atSink, one.Lineage.Applied())
			}
			if command == "fail" {
				one.Fail(errors.New("the operator failed"))
			} else {
				one.Settle()
			}
		}
		b.unapplied = nil
	case "sinkdone", "sinkfail":
		for _, rows := range b.atSink {
			if command == "sinkfail" {
				rows.Fail(errors.New("the sink failed"))
			} else {
				rows.Settle()
			}
		}
		b.atSink = nil
	default:
		return b.observe(command, argument)
	}
	return argument
}

// observe returns the actual value for a command that is an expectation.
func (b *gateBench) observe(command, want string) string {
	b.mu.Lock()
	r := b.report
	b.mu.Unlock()
	var words []string
	add := func(holds bool, word any) {
		if holds {
			words = append(words, fmt.Sprint(word))
		}
	}
	switch command {
	case "routed":
		for _, one := range b.reader.Kept() {
			b.unapplied = append(b.unapplied, one)
			for _, n := range one.Record.Column(3).(*array.Int64).Values() {
				add(true, n)
			}
		}
	case "routedgroups":
		add(true, len(strings.Fields(b.observe("routed", "")))/codec.GroupRows)
	case "at":
		for partition := uint64(1); partition <= 2; partition++ {
			routed := r.Cut[fmt.Sprint("t\x00probes\x00", partition)]
			add(routed > 0, 100*partition+routed-1)
		}
	case "flags":
		add(r.Pending, "pending")
		add(r.Blocked, "blocked")
		add(slices.Contains(r.Absences, epoch.Absence{Cause: epoch.Unaligned}), "unaligned")
	case "retries":
		add(true, r.Cut["retry"])
	case "time":
		question := upstream.Question{Task: b.task, Idle: []origins.Idleness{{Timeout: time.Minute}}}
		b.hub.SetFeeds(upstream.Feeds{Tasks: func(ident.Ref) []ident.Task { return nil }})
		add(true, b.hub.Answer(question, time.Now().UnixNano()).Progress[0].Time/1e9)
	case "report":
		add(r.Round != b.State().Round, "stale")
		add(r.Done, "done")
		add(r.Pending && !r.Absent(), "pending")
		add(r.Backlog, "backlog")
		add(r.Absent(), "loading")
		add(r.Blocked && !r.Absent(), "blocked:")
		add(r.Waiting != "" && !r.Absent(), r.Waiting)
		add(len(words) == 0, "idle")
		if slices.Contains(words, r.Waiting) && strings.Contains(strings.Join(words, " "), want) {
			return want
		}
	default:
		return "an unknown command"
	}
	return strings.Join(words, " ")
}
