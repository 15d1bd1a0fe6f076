// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"fmt"
	"maps"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// countingOutput passes on the progress upstream, and counts how often it is asked.
type countingOutput struct {
	origin.Upstream
	calls *int
}

func (o countingOutput) Progress(now int64, idle origin.Idleness) origin.Progress {
	*o.calls++
	return o.Upstream.Progress(now, idle)
}

func (countingOutput) Floor(origin.Stream) (uint64, bool) { return 0, false }

// Each operator has three subtasks and reads the two before it, so there are thousands of paths.
func TestProgressFollowsEachEdgeOnce(t *testing.T) {
	const subtasks = 3
	tasks := func(ref ident.Ref) (list []ident.Task) {
		for i := range subtasks {
			list = append(list, ident.Task{Ref: ref, Subtask: ident.NewSubtask(i, subtasks)})
		}
		return list
	}
	var refs []ident.Ref
	feeds, above := map[ident.Ref]*model.Feed{}, map[ident.Ref]bool{}
	for i := range 8 {
		ref := ident.Ref{Kind: ident.KindJoiner, Name: ident.Name(fmt.Sprint("j", i))}
		feeds[ref] = &model.Feed{Producers: refs[max(i-2, 0):], Above: maps.Clone(above)}
		above[ref] = true
		refs = append(refs, ref)
	}
	var hub Hub
	hub.SetFeeds(Feeds{
		ByOperator: hashtrie.Of(feeds), Local: func(ident.Task) bool { return true },
		Tasks: tasks,
	})
	var last origin.Upstream
	calls := 0
	for _, ref := range refs {
		for _, task := range tasks(ref) {
			last = hub.Upstream(task)
			last.Publish(countingOutput{last, &calls})
		}
	}
	last.Progress(0, origin.Idleness{})
	if edges := 2*len(refs) - 3; calls != edges*subtasks {
		t.Errorf("%d edges took %d calls", edges, calls)
	}
}
