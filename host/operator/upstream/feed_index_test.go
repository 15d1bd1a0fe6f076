// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// describeIndex returns a text that is equal for equal indexes.
func describeIndex(x feedIndex) string {
	var lines []string
	for above, operators := range x.below.All() {
		for operator := range operators.Keys() {
			lines = append(lines, fmt.Sprint(operator, " is below ", above))
		}
	}
	for operator, sources := range x.expirySources.All() {
		for _, source := range sources {
			lines = append(lines, fmt.Sprint(operator, " waits for ", source))
		}
	}
	slices.Sort(lines)
	return fmt.Sprint(x.below.Len(), lines, maps.Collect(x.producers.All()), maps.Collect(x.peers.All()))
}

func TestChangedFeedIndexEqualsANewOne(t *testing.T) {
	random := rand.New(rand.NewPCG(91, 2))
	draw := func() ident.Ref {
		return ident.Ref{Kind: ident.KindWindow, Name: ident.Name(fmt.Sprint(random.IntN(12)))}
	}
	tasksOf := func(ref ident.Ref) []ident.Task { return []ident.Task{{Ref: ref}} }

	var index feedIndex
	var feeds model.Feeds
	for step := range 200 {
		next := feeds
		for range random.IntN(3) {
			next.Delete(draw())
		}
		for range random.IntN(3) {
			next.Set(draw(), &model.Feed{
				Above: map[ident.Ref]bool{draw(): true, draw(): true}, Producers: []ident.Ref{draw()},
				Peers: [][]ident.Ref{{draw()}}, ExpirySources: map[ident.Ref]bool{draw(): random.IntN(2) == 0},
			})
		}
		previous, described := index, describeIndex(index)
		index = index.next(feeds, next, tasksOf)
		feeds = next
		if got, want := describeIndex(index), describeIndex(feedIndex{}.next(model.Feeds{}, feeds, tasksOf)); got != want {
			t.Fatalf("step %d:\n got %s\nwant %s", step, got, want)
		}
		if describeIndex(previous) != described {
			t.Fatalf("step %d has modified the previous index", step)
		}
	}
}

func TestSharedFeedKeepsItsRemoteProducers(t *testing.T) {
	producer := ident.Task{Ref: ident.Ref{Name: "producer"}}
	feeds := Feeds{
		ByOperator: hashtrie.Of(map[ident.Ref]*model.Feed{{Name: "reader"}: {Producers: []ident.Ref{producer.Ref}}}),
		Tasks:      func(ref ident.Ref) []ident.Task { return []ident.Task{{Ref: ref}} },
		Local:      func(task ident.Task) bool { return task != producer },
		SameTasks:  true,
	}
	var hub Hub
	for graph := range 2 {
		hub.SetFeeds(feeds)
		if got := hub.Remotes(); !slices.Equal(got, []ident.Task{producer}) {
			t.Errorf("graph %d has the remote producers %v, want only %v", graph, got, producer)
		}
	}
}
