// SPDX-License-Identifier: Apache-2.0

package lease

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

// slowLog has three nodes and answers reads after a delay.
type slowLog struct{ delay, target atomic.Int64 }

func (l *slowLog) Resign(_ context.Context, to ident.Node) error {
	l.target.Store(int64(to))
	return nil
}

func (*slowLog) Term() uint64 { return 1 }
func (*slowLog) State() *registry.State {
	return &registry.State{Nodes: map[ident.Node]registry.Node{1: {}, 2: {}, 3: {}}}
}

func (l *slowLog) Read(ctx context.Context) (*registry.State, error) {
	return l.State(), osclock.Wait(ctx, time.Duration(l.delay.Load()))
}

func start(t testing.TB, mesh *peertest.Mesh, n ident.Node, cfg Config) *Holder {
	cfg.Self, cfg.Network, cfg.Logger = peer.Caller{Node: n, Incarnation: 1}, mesh.Start(n), cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Renewed == nil {
		cfg.Renewed = func(*registry.State, vtime.Boot) {}
	}
	h := Start(cfg)
	t.Cleanup(h.Close)
	return h
}

func TestANodeWhoseReadsAreTooSlowFallsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mesh, slow := peertest.New(t), &slowLog{}
		slow.delay.Store(int64(time.Second))
		observer := start(t, mesh, 1, Config{Log: &slowLog{}})
		owner := start(t, mesh, 2, Config{Log: slow, Renewed: func(_ *registry.State, until vtime.Boot) {
			if left := until.Sub(osclock.Boot()); left != 500*time.Millisecond {
				t.Errorf("a read of 1 s leaves %v", left)
			}
		}})
		<-observer.Changed()
		changed := observer.Changed()
		time.Sleep(5 * time.Second)
		if !owner.Valid() || !observer.Health(2).Up || changed != observer.Changed() {
			t.Fatal("overlapping reads do not keep the lease")
		}
		slow.delay.Store(int64(2 * time.Second))
		<-changed
		if owner.Valid() || observer.Health(2).Up || observer.Condition(2).Status != schedule.Lost || observer.Health(2).ProbeAge != time.Second {
			t.Errorf("%+v", observer.Health(2))
		}
	})
}

func TestAStepOfTheSystemClockIsToldAndMovesNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead atomic.Int64
		var told strings.Builder
		mesh := peertest.New(t)
		one := start(t, mesh, 1, Config{Log: &slowLog{}, Logger: slog.New(slog.NewTextHandler(&told, nil))})
		two := start(t, mesh, 2, Config{Log: &slowLog{}, UTC: func() vtime.UTC { return vtime.UTCFromNS(osclock.UTC().NS() + ahead.Load()) }})
		for _, step := range []time.Duration{500 * time.Millisecond, time.Hour} {
			ahead.Store(int64(step))
			time.Sleep(3 * time.Second)
			if one.Health(2).ClockOffset != step || two.Health(1).ClockOffset != -step || !one.Health(2).Up {
				t.Errorf("%v: %+v", step, one.Health(2))
			}
		}
		one.Close()
		if strings.Count(told.String(), "\n") != 1 || !strings.Contains(told.String(), "peer=n2 clock_offset_ms=3600000") {
			t.Error(told.String())
		}
	})
}

func TestClocksThatDiffer(t *testing.T) {
	for _, one := range []struct {
		ahead  [3]time.Duration
		waits  time.Duration // n2 for a domain of n1
		yields bool          // n1
	}{
		{ahead: [3]time.Duration{3 * time.Second}, waits: 3 * time.Second},
		{ahead: [3]time.Duration{-3 * time.Second}},
		{ahead: [3]time.Duration{time.Hour}, yields: true},
		{ahead: [3]time.Duration{-time.Hour}, yields: true},
		{ahead: [3]time.Duration{0, time.Hour, 2 * time.Hour}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var logs [3]slowLog
			var nodes [3]*Holder
			mesh := peertest.New(t)
			for i, by := range one.ahead {
				nodes[i] = start(t, mesh, ident.Node(i+1), Config{Log: &logs[i], UTC: func() vtime.UTC { return vtime.UTCFromNS(osclock.UTC().NS() + int64(by)) }})
			}
			time.Sleep(3 * time.Second)
			if logs[0].target.Load() > 1 != one.yields || logs[1].target.Load()+logs[2].target.Load() != 0 {
				t.Errorf("%v: the wrong nodes yield the lead", one.ahead)
			}
			mesh.Cut(1)
			time.Sleep(2 * time.Second)
			began := time.Now()
			if err := nodes[1].CatchUp(t.Context(), "d", 1); err != nil || time.Since(began) != one.waits {
				t.Errorf("%v: waited %v, %v", one.ahead, time.Since(began), err)
			}
		})
	}
}

func FuzzDatagrams(f *testing.F) {
	h := start(f, peertest.New(f), 1, Config{Log: &slowLog{}})
	for _, size := range []int{0, 7, 8, 15, 16, 17, 19, 20} {
		f.Add(make([]byte, size))
	}
	f.Fuzz(func(_ *testing.T, b []byte) {
		h.handleProbe(peer.Caller{Node: 2}, b)
		h.handleAnswer(peer.Caller{Node: 2}, b)
	})
}

func TestAnswersReportDiskAndVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var disk atomic.Int32
		mesh := peertest.New(t)
		observer := start(t, mesh, 1, Config{Log: &slowLog{}})
		start(t, mesh, 2, Config{Log: &slowLog{}, Disk: func() schedule.Disk { return schedule.Disk(disk.Load()) }})
		for _, d := range []schedule.Disk{schedule.DiskFull, schedule.DiskOK, schedule.DiskStalled} {
			disk.Store(int32(d))
			for _, evacuate := range []bool{false, d != schedule.DiskOK} {
				time.Sleep(evacuateAfter * 3 / 4)
				want := schedule.Condition{Status: schedule.Up, Disk: d, Evacuate: evacuate}
				if got := observer.Condition(2); got != want || observer.Condition(1).Disk != schedule.DiskOK {
					t.Errorf("got %+v, want %+v", got, want)
				}
			}
		}
		if observer.Version(2) != registry.CurrentVersion || observer.Version(3) != 0 {
			t.Errorf("versions %d and %d", observer.Version(2), observer.Version(3))
		}
	})
}
