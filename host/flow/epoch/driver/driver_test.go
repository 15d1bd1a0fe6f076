// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

const writeTime = 10 * time.Millisecond

// world is a service and a shard, which a stream connects. Its operators are result tables.
type world struct {
	t       *testing.T
	service *Service
	shard   *Shard
	tables  map[ident.Name]*table
	clock   atomic.Int64
	work    sync.WaitGroup
}

// table finishes each round at once, unless it is blocked or busy.
type table struct {
	*Port
	member  epoch.Member
	blocked atomic.Bool
	busy    atomic.Bool
}

func (m *table) report(pending bool) {
	if state, blocked := m.State(), m.blocked.Load(); state != nil {
		m.member.Report(epoch.OperatorReport{
			Report: epoch.Report{Round: state.Round, Pending: pending, Done: !blocked && !m.busy.Load(), Blocked: blocked},
			Table:  epoch.TableReport{Passed: state.View(m.name).Pass},
		})
	}
}

func inWorld(t *testing.T, records map[string]epoch.Record, use func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, tables: make(map[ident.Name]*table)}
		t.Cleanup(w.work.Wait)
		w.service = NewService(records, func(_ map[string]epoch.Record, durable func()) {
			time.AfterFunc(writeTime, durable)
		})
		w.shard = NewShard(w.clock.Load)
		for _, name := range []ident.Name{"a", "b"} {
			m := &table{Port: w.shard.NewPort(name)}
			m.member = m.Join(func() { m.report(false) })
			w.tables[name] = m
		}
		near, far := net.Pipe()
		w.work.Go(func() { w.service.Run(t.Context()) })
		w.work.Go(func() { w.service.Connect(1).Serve(near) })
		w.work.Go(func() { w.shard.FollowStream(t.Context(), far, func() {}) })
		use(w)
	})
}

func groupOf(id epoch.GroupID, tables ...ident.Name) *epoch.Group {
	g := &epoch.Group{ID: id}
	for _, name := range tables {
		g.Operators.Set(name, epoch.Operator{Role: epoch.Role{Level: 1}, Table: string(name), Shards: []ident.Shard{1}})
	}
	return g
}

// writers is groupOf with a write log.
func writers(id epoch.GroupID, tables ...ident.Name) *epoch.Group {
	g := groupOf(id, tables...)
	g.WriteLog = "log"
	return g
}

func (w *world) configure(groups ...*epoch.Group) {
	w.service.Configure(groups)
	w.shard.Configure(groups, []*Port{w.tables["a"].Port, w.tables["b"].Port})
	time.Sleep(time.Second)
}

func (w *world) change(table ident.Name, wait time.Duration) {
	w.tables[table].report(true)
	time.Sleep(wait)
}

func (w *world) wantPin(id PinID, want epoch.Snapshot) {
	w.t.Helper()
	got, err := w.service.Pin(w.t.Context(), id, []ident.Name{"a", "b"})
	if err != nil || !maps.Equal(got, want) {
		w.t.Fatalf("pinned %v (%v), want %v", got, err, want)
	}
}

func TestGroupsMergeDuringAWrite(t *testing.T) {
	inWorld(t, map[string]epoch.Record{"b": {Published: 40, Pass: 40}}, func(w *world) {
		w.configure(groupOf(1, "a"), groupOf(2, "b"))
		w.change("b", writeTime/2)
		w.wantPin(1, epoch.Snapshot{"a": 1, "b": 41})
		w.configure(groupOf(3, "a", "b"))
		w.wantPin(2, epoch.Snapshot{"a": 43, "b": 43})

		wantPinned := func(want ...epoch.Number) {
			w.change("a", time.Second)
			if got := w.tables["a"].State().View("a").Pinned; !slices.Equal(got, want) {
				w.t.Fatalf("the pinned epochs are %v, want %v", got, want)
			}
		}
		wantPinned(1, 43, 44)
		w.service.Unpin(2)
		wantPinned(1, 45)
		time.Sleep(epoch.MaxPin)
		wantPinned(46)
	})
}

// A table that has left the group still follows the common record until its own first epoch.
func TestSuccessorKeepsTheCommonRecordUnlessItsGroupSplits(t *testing.T) {
	inWorld(t, map[string]epoch.Record{}, func(w *world) {
		stored := func(table string) (r epoch.Record, follows string) {
			w.service.locked(func() {
				r, follows = epoch.Resolve(w.service.records.byName, table), w.service.records.byName[table].Follows
			})
			return r, follows
		}
		w.configure(writers(1, "a", "b"))
		_, common := stored("a")
		w.configure(writers(2, "a", "b"))
		if r, follows := stored("a"); common == "" || follows != common || r.Published != 2 {
			t.Fatalf("a follows %q at epoch %d, want %q at 2", follows, r.Published, common)
		}

		w.tables["b"].busy.Store(true)
		w.configure(writers(3, "a"), groupOf(4, "b"))
		a, _ := stored("a")
		if b, _ := stored("b"); a.Published != 3 || b.Published != 2 {
			t.Errorf("the epochs are %d and %d, want 3 and 2", a.Published, b.Published)
		}
	})
}

func TestSuccessorFollowsTheWriteInFlight(t *testing.T) {
	inWorld(t, map[string]epoch.Record{}, func(w *world) {
		w.configure(writers(1, "a", "b"))
		w.change("a", writeTime/2)
		w.configure(writers(2, "a", "b"))
		w.wantPin(1, epoch.Snapshot{"a": 3, "b": 3})
	})
}

func TestUnchangedMemberStaysIdleForOneChange(t *testing.T) {
	inWorld(t, map[string]epoch.Record{}, func(w *world) {
		w.configure(groupOf(1, "a", "b"))
		a := w.tables["a"]
		a.member.Report(epoch.OperatorReport{Report: epoch.Report{Round: a.State().Round}, Idle: true})
		a.busy.Store(true) // it holds up the epoch if it is woken

		a.MarkUnchanged()
		w.configure(groupOf(2, "a", "b"))
		w.wantPin(1, epoch.Snapshot{"a": 2, "b": 2})
		w.configure(groupOf(3, "a", "b"))
		w.wantPin(2, epoch.Snapshot{"a": 2, "b": 2})
	})
}

func TestShardSkipsARevision(t *testing.T) {
	inWorld(t, map[string]epoch.Record{}, func(w *world) {
		w.configure(groupOf(1, "a"), groupOf(2, "b"))
		w.service.Configure([]*epoch.Group{groupOf(3, "a"), groupOf(2, "b")})
		w.configure(groupOf(1, "a"), groupOf(2, "b"))
		w.wantPin(1, epoch.Snapshot{"a": 2, "b": 1})
	})
}

func TestBlockedGroup(t *testing.T) {
	inWorld(t, map[string]epoch.Record{"b": {Published: 7, Pass: 7}}, func(w *world) {
		a := w.tables["a"]
		a.blocked.Store(true)
		w.clock.Store(100)
		w.configure(groupOf(1, "a", "b"))
		w.wantPin(1, epoch.Snapshot{"b": 7})
		faults := w.service.LoadFaults(epoch.Snapshot{"b": 7}, []ident.Name{"a", "b", "ungrouped"})
		if len(faults) != 1 || faults["a"] == "" {
			w.t.Errorf("the load faults are %v, want one for a", faults)
		}
		for name, want := range map[ident.Name]epoch.Consistency{"a": epoch.Eventual, "b": epoch.Transactional} {
			if s, _ := w.shard.Status(name); s.Consistency != want || !s.Blocked || s.Age == 0 || s.Detail == "" {
				w.t.Errorf("the status of %s is %+v", name, s)
			}
		}
		if w.shard.Activity().Busy || !w.shard.Flush()() {
			w.t.Error("STOP would wait for an epoch that cannot close")
		}
		if now := a.Time(200); now != 100 {
			w.t.Errorf("the time of a closing epoch has moved to %d", now)
		}

		a.blocked.Store(false)
		w.change("a", time.Second)
		w.wantPin(2, epoch.Snapshot{"a": 8, "b": 8})
		if s, _ := w.shard.Status("a"); s.Blocked || s.Age != 0 || a.Time(200) != 200 {
			w.t.Errorf("after the fault, the status is %+v and the time %d", s, a.Time(200))
		}
	})
}

func TestPinSkipsOptionalViewsThatAreLoading(t *testing.T) {
	records := map[string]epoch.Record{"a": {Published: 3, Pass: 3, Loading: true}, "b": {Published: 7, Pass: 7}}
	inWorld(t, records, func(w *world) {
		w.tables["a"].busy.Store(true)
		w.configure(groupOf(1, "a", "b"))
		both := []ident.Name{"a", "b"}
		if got, ok := w.service.PinNow(1, both, false); ok {
			w.t.Errorf("pinned %v without waiting", got)
		}
		got, err := w.service.Pin(w.t.Context(), 1, both, "a")
		if err != nil || !maps.Equal(got, epoch.Snapshot{"a": 0, "b": 7}) {
			w.t.Errorf("pinned %v (%v)", got, err)
		}
	})
}

func TestNewViewOfAStalledGroupIsBlocked(t *testing.T) {
	inWorld(t, map[string]epoch.Record{}, func(w *world) {
		w.tables["a"].busy.Store(true)
		w.configure(groupOf(1, "a", "b"))
		for range slowTicks {
			w.shard.Tick()
		}
		for _, blocked := range []bool{false, true} {
			time.Sleep(stalledEpoch / 2)
			if s, _ := w.shard.Status("b"); s.Consistency != epoch.Loading || s.Blocked != blocked {
				w.t.Errorf("the status is %+v, want it loading with Blocked %v", s, blocked)
			}
		}
	})
}

// The last write of the previous owner may have missed the replicas.
func TestLoadedRecordsAreStoredBeforeUse(t *testing.T) {
	records := map[string]epoch.Record{"table": {Published: 7, Pass: 7}}
	service := NewService(records, func(map[string]epoch.Record, func()) {})
	service.Configure([]*epoch.Group{groupOf(1, "table")})
	snapshot, changed, _ := service.tryPin(1, []ident.Name{"table"}, nil, false)
	if changed == nil {
		t.Errorf("a reader gets %v, which a failover could take back", snapshot)
	}
}

// The port of a is never passed again, so it stays in its group without a visit.
func TestGroupGainsAndLosesAMemberInPlace(t *testing.T) {
	inWorld(t, map[string]epoch.Record{}, func(w *world) {
		a, b := w.tables["a"], w.tables["b"]
		group := writers(1, "a")
		w.configure(group)
		a.member.Report(epoch.OperatorReport{Report: epoch.Report{Round: a.State().Round}, Idle: true})
		a.busy.Store(true) // it holds up the epoch if it is woken

		change := func(edit func(next *epoch.Group)) {
			group = new(*group)
			group.ID++
			edit(group)
			published := a.State().View("a").Published
			w.shard.Configure([]*epoch.Group{group}, []*Port{b.Port})
			if state := a.State(); state.Phase != epoch.Unknown || state.View("a").Published != published {
				t.Fatalf("before the coordinator starts, a has the state %+v", state)
			}
			w.service.Configure([]*epoch.Group{group})
			time.Sleep(time.Second)
		}
		hasRecord := func(table string) (ok bool) {
			w.service.locked(func() { _, ok = w.service.records.byName[table] })
			return ok
		}

		change(func(next *epoch.Group) { next.Operators.Set("b", groupOf(0, "b").Operators.At("b")) })
		w.wantPin(1, epoch.Snapshot{"a": 2, "b": 2})

		change(func(next *epoch.Group) { next.Operators.Delete("b") })
		if published := a.State().View("a").Published; published != 3 || b.State() != nil {
			t.Errorf("a is at epoch %d, want 3; b has the state %+v, want none", published, b.State())
		}
		if !hasRecord("a") || hasRecord("b") {
			t.Error("the service must have a record of a, and none of b")
		}
	})
}

// The new coordinator opens its epoch before the shard has reported to it.
func TestThrottleOutlastsAChangeOfItsGroup(t *testing.T) {
	kinds := map[string]func(epoch.GroupID, ...ident.Name) *epoch.Group{"new": groupOf, "successor": writers}
	for name, group := range kinds {
		t.Run(name, func(t *testing.T) {
			inWorld(t, map[string]epoch.Record{}, func(w *world) {
				want := map[ident.Name]epoch.Delay{"a": {Reason: "a sink", Blocked: true}}
				check := func(when string, id epoch.GroupID) {
					w.service.locked(func() {
						got := w.service.groups[id].Update(osclock.Mono()).State.Throttled
						if !maps.Equal(got, want) {
							t.Errorf("%s: throttled %v, want %v", when, got, want)
						}
					})
				}
				ports := []*Port{w.tables["a"].Port, w.tables["b"].Port}
				w.configure(group(1, "a", "b"))
				w.shard.Throttle(maps.Clone(want))
				time.Sleep(time.Second)

				w.service.Configure([]*epoch.Group{group(2, "a", "b")})
				check("the service changes first", 2)
				w.shard.Configure([]*epoch.Group{group(2, "a", "b")}, ports)
				time.Sleep(time.Second)

				w.shard.Configure([]*epoch.Group{group(3, "a", "b")}, ports)
				time.Sleep(time.Second)
				check("the shard changes first", 2)
				w.configure(group(3, "a", "b"))
				check("both have changed", 3)

				want = nil
				w.shard.Throttle(nil)
				time.Sleep(time.Second)
				check("the sink is back", 3)
			})
		})
	}
}
