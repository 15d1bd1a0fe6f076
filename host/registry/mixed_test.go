// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

// Until RaiseVersion, members may run release 0.2, which halts on any field that it does not know.
// The digest is that of the entries and snapshots that 0.2 writes for the same commands.
func TestNothingNewIsWrittenBeforeTheUpgrade(t *testing.T) {
	const want = "eabfec8d51b4decfaac9e62390272cae02536ef48f3cb8750ab2d3c8235f8377"
	relay := registry.Key{Kind: ident.KindRelay, Name: "r"}
	state, digest := registry.NewState(), sha256.New()
	for _, body := range []registry.Body{
		&registry.Bootstrap{Cluster: "c", Limits: registry.DefaultLimits()},
		&registry.NodeStarted{Node: registry.Node{ID: 1, Incarnation: 1, Logical: "n"}},
		&registry.NodeStarted{Node: registry.Node{ID: 2, Incarnation: 1, Logical: "n"}},
		&registry.CreateDomain{Name: "d", Text: "D", Grammar: 1, Pace: registry.Unpaced, Placement: 1, Owner: 1},
		&registry.MutateModels{
			Domain: "d", Base: 4, Puts: []registry.Put{{Key: relay, Text: "R", Grammar: 1}},
			Assign: []registry.Assignment{{Key: relay, Node: 1}},
		},
		&registry.Reassign{Domain: "d", Base: 4, Owner: 1, Replicas: []ident.Node{2}, Successor: 2},
		&registry.Start{Domain: "d", Base: 5},
		&registry.EndMove{Domain: "d", Move: 6},
		&registry.Reassign{Domain: "d", Base: 8, Generation: 1, Owner: 1, Replicas: []ident.Node{2}},
	} {
		entry := stored.EncodeCommand(&registry.Command{Body: body})
		next, res, err := stored.Apply(state, state.Revision+1, entry)
		if err != nil || res.Verdict != registry.Applied {
			t.Fatalf("%T: %+v, %v", body, res, err)
		}
		state = next
		digest.Write(entry)
		digest.Write(stored.EncodeSnapshot(state))
	}
	if got := fmt.Sprintf("%x", digest.Sum(nil)); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}
