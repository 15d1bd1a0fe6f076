// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

func TestOnlyTheNewestAttemptFinishesARestore(t *testing.T) {
	// req: B-024, B-025, B-026
	w := newWorld(t, registry.DefaultLimits())
	for _, n := range []ident.Node{1, 2} {
		w.starts(n)
	}
	begin := &registry.RestoreDomain{
		Create:    registry.CreateDomain{Name: "r", Text: "R", Grammar: 1, Pace: registry.Unpaced, Placement: registry.PlacementNeutral, Owner: 1},
		Reference: ident.NewReference(epoch, [10]byte{1}), Digest: registry.Digest{1}, Generation: 6,
		Puts:      []registry.Put{{Key: watchKey, Text: "W", Grammar: 1}},
		Lifetimes: map[ident.Name]*registry.Lifetimes{watchKey.Name: {Default: 3, Highest: 3}},
	}
	domain := func() *registry.Domain { return w.state.Domains["r"] }
	finish := func(attempt, written ident.Revision) *registry.FinishRestore {
		return &registry.FinishRestore{Domain: "r", Attempt: attempt, Written: written, Start: &registry.Start{Domain: "r", Base: domain().Model}}
	}
	w.ends(registry.Applied, begin)
	first := domain().Restore.Attempt
	if l := domain().Lifetimes(watchKey.Name); l.Origin("") != 3 || l.Epoch() != uint64(first) {
		t.Errorf("the state generations are %+v", l)
	}
	w.want(&registry.Start{Domain: "r", Base: domain().Model}, fault.BackupIncomplete)

	other := *begin
	other.Digest[0]++
	w.want(&other, fault.ControlConflict)
	other.Reference[15]++
	w.want(&other, fault.DomainExists)

	w.ends(registry.Applied, begin)
	second := domain().Restore.Attempt
	w.ends(registry.Stale, finish(first, second))
	w.ends(registry.Applied, &registry.Reassign{Domain: "r", Base: domain().Ownership.Changed, Generation: 6, Owner: 2})
	w.ends(registry.Stale, finish(second, w.state.Revision)) // still recovering
	w.ends(registry.Applied, &registry.EndRecovery{Domain: "r", OwnerEpoch: domain().Ownership.OwnerEpoch})
	w.ends(registry.Stale, finish(second, second)) // written by the former owner
	w.once(finish(second, w.state.Revision))
	if d := domain(); d.Status != registry.Running || d.Generation != 7 || d.Incomplete() != nil {
		t.Errorf("the restored domain is %+v", d)
	}
	w.ends(registry.Kept, begin)
}

func TestRestoreUsers(t *testing.T) {
	w := newWorld(t, registry.DefaultLimits())
	grants := map[ident.Domain]ident.Right{"d": ident.RightRead}
	bob := registry.User{Name: "bob", PHC: "$b", Restricted: true, Grants: grants, Serial: 1}
	ann := registry.User{Name: "ann", PHC: "$a", Restricted: true, Serial: 2}
	w.want(&registry.RestoreUsers{Users: []registry.User{bob, ann}}, fault.UserExists)
	if len(w.state.Users) != 1 {
		t.Error("a refused command created a user")
	}
	w.want(&registry.RestoreUsers{}, "")
	w.want(&registry.RestoreUsers{Users: []registry.User{bob, ann}, Skip: true}, "")
	w.want(&registry.RestoreUsers{Users: []registry.User{bob}}, "") // a repetition
	if !w.state.May("bob", ident.RightRead, "d") || w.state.Users["ann"].PHC != "$h" {
		t.Errorf("the users are %+v", w.state.Users)
	}
	w.want(&registry.RestoreUsers{Users: []registry.User{ann}, Replace: true}, "")
	if u := w.state.Users["ann"]; u.PHC != "$a" || u.Restricted {
		t.Errorf("the user of the command became %+v", u)
	}
}
