// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"testing"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

func TestObserverKnowsALagAcrossAChange(t *testing.T) {
	s := NewShard(func() int64 { return 0 })
	observe := func(id epoch.GroupID) {
		s.Configure(nil, nil, &epoch.Group{
			ID: id, Operators: hashtrie.Of(map[ident.Name]epoch.Operator{"v": {Table: "v"}}),
			LookupInputs: map[ident.Name]bool{"v": true},
		})
	}
	expect := func(when string, want bool) {
		t.Helper()
		if got := s.Lagging([]ident.Name{"v"}); got != want {
			t.Errorf("%s, Lagging is %t", when, got)
		}
	}
	observe(1)
	s.receive(epoch.Update{Group: 1, State: &epoch.State{Phase: epoch.Open, Common: epoch.View{Lagging: true}}})
	expect("before the first drain", true)
	observe(2)
	expect("before the first update of a new group", true)
	s.receive(epoch.Update{Group: 2, State: &epoch.State{Phase: epoch.Open}})
	expect("after the lag", false)
}
