// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/test/kit/require"
)

var watchKey = registry.Key{Kind: ident.KindWASM, Name: "watch"}

// guestWorld has a running domain with a WASM processor and a replica of it.
func guestWorld(t *testing.T) *world {
	w := newWorld(t, registry.DefaultLimits())
	for id := range ident.Node(2) {
		w.want(&registry.NodeStarted{Node: registry.Node{ID: id + 1, Incarnation: 1, Logical: "n"}}, "")
	}
	w.put()
	w.want(&registry.Start{Domain: "d", Base: w.state.Domains["d"].Model, Assign: []registry.Assignment{{Key: watchKey, Node: 1, Replicas: []ident.Node{2}}}}, "")
	return w
}

func (w *world) put(renew ...registry.Renewal) {
	w.want(&registry.MutateModels{Domain: "d", Base: w.state.Domains["d"].Model, Puts: []registry.Put{{Key: watchKey, Text: "W", Grammar: 1, Paused: true}}, Renew: renew}, "")
}

func (w *world) lifetimes() *registry.Lifetimes { return w.state.Lifetimes("d", "watch") }

// reset is the next one of a branch, or of all.
func (w *world) reset(branch string) *registry.PublishReset {
	r := registry.Reset{Reference: "r", Scope: registry.ScopeBranch, Branch: branch, Reason: registry.ReasonGuest, Generation: w.lifetimes().Highest + 1}
	if branch == "" {
		r.Scope = registry.ScopeAll
	}
	return &registry.PublishReset{Domain: "d", Processor: "watch", Epoch: w.lifetimes().Epoch(), Reset: r}
}

func TestGenerationsFollowTheirEventsThroughSnapshots(t *testing.T) {
	// req: W-133, W-139, W-140, W-143, W-144, W-177
	w := guestWorld(t)
	complete := func() { w.want(&registry.CompleteReset{Domain: "d", Processor: "watch", Reference: "r"}, "") }
	attempt := func() {
		w.want(&registry.RecordRecovery{Domain: "d", Processor: "watch", Epoch: w.lifetimes().Epoch(), Recovery: registry.Recovery{
			Branch: "a", Generation: w.lifetimes().Generation("a"), Rejection: registry.RejectedApplication, Outcome: registry.RecoveryAttempted,
		}}, "")
	}
	for _, step := range []struct {
		event string
		do    func()
		want  string // generations of a and b, publishing, a has spent its attempt, attempts, another epoch
	}{
		{"limits", func() { w.put() }, "1 1 false false 0 false"},
		{"an attempt, twice", func() { attempt(); attempt() }, "1 1 false true 1 false"},
		{"a reset, twice", func() { r := w.reset("a"); w.want(r, ""); w.want(r, "") }, "2 1 true false 1 false"},
		{"a rival", func() { w.want(w.reset("b"), fault.DomainBusy); complete() }, "2 1 false false 1 false"},
		{"a sibling", func() { attempt(); w.want(w.reset("b"), ""); complete() }, "2 3 false true 2 false"},
		{"limits after resets", func() { w.put() }, "2 3 false true 2 false"},
		{"schemas, and a reset planned before", func() { r := w.reset(""); w.put(registry.Renewal{Processor: "watch"}); w.do(r) }, "2 3 false false 2 true"},
		{"all", func() { w.want(w.reset(""), "") }, "4 4 true false 2 false"},
		{"module", func() { w.put(registry.Renewal{Processor: "watch", Rebound: true}) }, "5 5 false false 0 true"},
		{"stopped", func() { w.want(&registry.Stop{Domain: "d"}, ""); w.want(w.reset(""), fault.DomainStopped) }, "5 5 false false 0 false"},
		{"created again", func() {
			w.want(&registry.MutateModels{Domain: "d", Base: w.state.Domains["d"].Model, Drops: []registry.Key{watchKey}}, "")
			w.put()
		}, "1 1 false false 0 true"},
	} {
		before, written := w.state, stored.EncodeSnapshot(w.state)
		step.do()
		restored := restore(t, stored.EncodeSnapshot(w.state))
		if !bytes.Equal(written, stored.EncodeSnapshot(before)) || !reflect.DeepEqual(restored.Domains, w.state.Domains) {
			t.Errorf("%s: an earlier revision changed, or the snapshot lost something", step.event)
		}
		l := w.lifetimes()
		got := fmt.Sprint(l.Generation("a"), l.Generation("b"), l.Publishing, l.Spent("a"), l.Attempts, l.Epoch() > before.Lifetimes("d", "watch").Epoch())
		if got != step.want {
			t.Errorf("%s: %s, want %s", step.event, got, step.want)
		}
	}
}

func TestAnAttemptStaysSpentWhenItsRecordIsOmitted(t *testing.T) {
	w := guestWorld(t)
	for n := range 130 {
		w.want(&registry.RecordRecovery{Domain: "d", Processor: "watch", Epoch: w.lifetimes().Epoch(), Recovery: registry.Recovery{
			Branch: strings.TrimPrefix(strconv.Itoa(n), "0"), Generation: 1, Rejection: registry.RejectedEnvelope, Outcome: registry.RecoveryAttempted,
		}}, "")
	}
	l := restore(t, stored.EncodeSnapshot(w.state)).Lifetimes("d", "watch")
	if len(l.Recoveries) != 128 || l.Attempts != 130 || !l.Spent("") {
		t.Errorf("%d records of %d attempts; the first is spent: %v", len(l.Recoveries), l.Attempts, l.Spent(""))
	}
}

func TestSnapshotKeepsDescriptorsAndFailedStarts(t *testing.T) {
	w, client := guestWorld(t), registry.Key{Kind: ident.KindClient, Name: "c"}
	w.want(&registry.Stop{Domain: "d", Generation: 1, Unready: true}, "")
	w.want(&registry.MutateModels{Domain: "d", Base: w.state.Domains["d"].Model, Puts: []registry.Put{{Key: client, Text: "C", Descriptor: "{}", Grammar: 1}}}, "")
	back, err := stored.DecodeSnapshot(stored.EncodeSnapshot(w.state))
	require.NoError(t, err)
	if d := back.Domains["d"]; d.FailedStarts != 1 || d.Definitions.At(client).Descriptor != "{}" {
		t.Errorf("%d failed starts, %+v", d.FailedStarts, d.Definitions.At(client))
	}
}
