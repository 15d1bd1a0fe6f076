// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"fmt"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

func TestOnlyFollowersAreNotified(t *testing.T) {
	task := func(i int) ident.Task { return ident.Task{Ref: ident.Ref{Name: ident.Name(fmt.Sprint("v", i))}} }
	const readers, producer, unrelated = 100, 100, 101
	feeds := map[ident.Ref]*model.Feed{task(producer).Ref: {}, task(unrelated).Ref: {}}
	for i := range readers {
		feeds[task(i).Ref] = &model.Feed{Above: map[ident.Ref]bool{task(producer).Ref: true}}
	}
	var h Hub
	h.SetFeeds(Feeds{ByOperator: hashtrie.Of(feeds)})
	changed := h.Upstream(task(producer)).Publish(new(output))
	var notified []int
	for i := range len(feeds) {
		h.Upstream(task(i)).Notify(func() { notified = append(notified, i) })
	}

	for _, step := range []struct {
		operator, change int
		want             []int
	}{{unrelated, 1, nil}, {7, 1, []int{7}}, {7, 1, []int{7}}, {7, -1, []int{7}}, {7, -1, nil}} {
		notified = nil
		h.Upstream(task(step.operator)).Follow(step.change)
		changed()
		if !slices.Equal(notified, step.want) {
			t.Errorf("%+v: notified %v", step, notified)
		}
	}
}
