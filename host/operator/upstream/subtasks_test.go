// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
)

func TestPartitionMovesBetweenSubtasks(t *testing.T) {
	in, window := ident.Ref{Name: "in"}, ident.Ref{Name: "window"}
	tasks := []ident.Task{{Ref: in, Subtask: ident.NewSubtask(0, 2)}, {Ref: in, Subtask: ident.NewSubtask(1, 2)}}
	// The window is in shard 0. shards has the shard of each subtask.
	for _, shards := range [][2]int{{0, 0}, {0, 1}, {1, 0}, {1, 2}} {
		var hubs [3]Hub
		for shard := range hubs {
			local := func(task ident.Task) bool { return shards[task.Subtask.Index] == shard }
			feeds := Feeds{Tasks: func(ident.Ref) []ident.Task { return tasks }, Local: local}
			if shard == 0 {
				feeds.ByOperator = hashtrie.Of(map[ident.Ref]*model.Feed{window: {Producers: []ident.Ref{in}}})
			}
			hubs[shard].SetFeeds(feeds)
		}
		var subtasks [2]*instance
		for n, task := range tasks {
			g := &rig{t: t, stored: map[uint32][]byte{}, external: true, now: 1000 * second}
			g.source = hubs[shards[n]].AddSource(task, Config{Name: "in", Shared: true})
			subtasks[n] = g.open(0, nil)
		}
		want := func(seconds int64, when string) {
			t.Helper()
			var p origin.Progress
			for range 4 {
				for _, task := range hubs[0].Remotes() {
					q := hubs[0].Ask(task)
					hubs[0].Learn(q, hubs[shards[task.Subtask.Index]].Answer(q, 1000*second))
				}
				p = hubs[0].Upstream(ident.Task{Ref: window}).Progress(1000*second, origin.Idleness{Timeout: 1 << 60})
			}
			if !p.Known || p.Time != seconds*second {
				t.Errorf("shards %v, %s: %+v, want %d s", shards, when, p, seconds)
			}
		}
		a, b := subtasks[0], subtasks[1]
		a.notice(connector.Notice{Partitions: named(1, 2)})
		b.notice(connector.Notice{Partitions: named(3)})
		a.deliver(1, 0, 90)
		a.deliver(2, 0, 20)
		b.deliver(3, 0, 90)
		a.acknowledge()
		b.acknowledge()
		a.notice(connector.Notice{Retired: []uint32{2}})
		want(20, "while nobody reads the partition")
		b.notice(connector.Notice{Partitions: named(2), CaughtUp: []uint32{2}})
		want(20, "before the new owner has read a row")
		b.deliver(2, 1, 50)
		b.acknowledge()
		want(50, "after the new owner has read on")
	}
}

func TestPartitionsOfAnUnhealthySourceAreNotIdle(t *testing.T) {
	for name, c := range map[string]struct{ begin, end connector.Notice }{
		"failing": {connector.Notice{Transient: new("timeout")}, connector.Notice{Transient: new("")}},
		"lagging": {connector.Notice{Lag: map[uint32]int64{1: 5}}, connector.Notice{Lag: map[uint32]int64{1: 0}}},
	} {
		t.Run(name, func(t *testing.T) {
			g := newRig(t, Config{}, nil)
			g.idle.Written = true
			i := g.open(0, nil, 1)
			i.deliver(1, 0, 10)
			i.notice(connector.Notice{CaughtUp: []uint32{1}})
			i.acknowledge()
			g.now += 100 * second
			g.want("110 idle")
			i.notice(c.begin)
			g.now += 100 * second
			g.want("10 in p1")
			i.notice(c.end)
			g.now += 59 * second
			g.want("10 in p1") // producers have IDLE TIMEOUT to catch up
			g.now += second
			g.want("270 idle")
		})
	}
}
