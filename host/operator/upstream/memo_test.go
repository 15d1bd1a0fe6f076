// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"fmt"
	"maps"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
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

// Each operator reads the two before it, so the number of paths is a Fibonacci number.
func TestProgressAsksEachProducerOnce(t *testing.T) {
	var refs []ident.Ref
	feeds, above := map[ident.Ref]*model.Feed{}, map[ident.Ref]bool{}
	for i := range memoOperators + 2 {
		ref := ident.Ref{Kind: ident.KindJoiner, Name: ident.Name(fmt.Sprint("j", i))}
		feeds[ref] = &model.Feed{Producers: refs[max(i-2, 0):], Above: maps.Clone(above)}
		above[ref] = true
		refs = append(refs, ref)
	}
	var hub Hub
	hub.SetFeeds(Feeds{
		ByOperator: feeds, Local: func(ident.Task) bool { return true },
		Tasks: func(ref ident.Ref) []ident.Task { return []ident.Task{{Ref: ref}} },
	})
	var last origin.Upstream
	calls := 0
	for _, ref := range refs {
		last = hub.Upstream(ident.Task{Ref: ref})
		last.Publish(countingOutput{last, &calls})
	}
	last.Progress(0, origin.Idleness{})
	if calls != len(refs)-1 {
		t.Errorf("%d producers were asked %d times", len(refs)-1, calls)
	}
}
