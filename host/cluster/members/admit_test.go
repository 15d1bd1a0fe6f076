// SPDX-License-Identifier: Apache-2.0

package members

import (
	"bytes"
	"context"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

// memory is a log that goes through a snapshot after every entry.
type memory struct {
	Log
	state   *registry.State
	entries []byte
}

func founded() *memory {
	m := &memory{state: registry.NewState()}
	m.commit(&registry.Bootstrap{Cluster: ident.NewReference(1, [10]byte{}).String(), Limits: registry.DefaultLimits()})
	m.start(1, 1, "a:1")
	return m
}

func (m *memory) State() *registry.State                        { return m.state }
func (m *memory) Read(context.Context) (*registry.State, error) { return m.state, nil }

func (m *memory) Propose(_ context.Context, entry []byte) (registry.Result, error) {
	m.entries = append(m.entries, entry...)
	next, res, err := stored.Apply(m.state, m.state.Revision+1, entry)
	if err == nil {
		m.state, err = stored.DecodeSnapshot(stored.EncodeSnapshot(next))
	}
	return res, err
}

func (m *memory) commit(b registry.Body) (refused bool) {
	res, err := m.Propose(context.Background(), entry(b))
	if err != nil {
		panic(err)
	}
	return res.Outcome.Failed()
}

func (m *memory) start(id ident.Node, incarnation ident.Incarnation, link string) (refused bool) {
	return m.commit(&registry.NodeStarted{Node: registry.Node{ID: id, Incarnation: incarnation, Logical: "n", Link: link}})
}

func (m *memory) invite() Invite {
	i, body := NewInvite(m.state, 1, [32]byte{1}, vtime.UTCFromNS(osclock.UTC().NS()+int64(time.Hour)))
	m.commit(body)
	return i
}

func TestAnInviteAdmitsOneNodeOnce(t *testing.T) {
	// req: G-041
	synctest.Test(t, func(t *testing.T) {
		m := founded()
		apply := func(i Invite, claim, link, want string) {
			t.Helper()
			before := m.state.Revision
			id, err := Admit(t.Context(), m, Application{i.Ticket, []byte(claim), link, registry.CurrentVersion, false})
			if id.String() != want && (err == nil || len(want) == 2 || !strings.Contains(err.Error(), want) || m.state.Revision != before) {
				t.Errorf("%s, %v after %d entries; want %s", id, err, m.state.Revision-before, want)
			}
		}
		first, late := m.invite(), m.invite()
		forged, foreign := first, first
		forged.Secret[0]++
		foreign.Cluster = ident.NewReference(2, [10]byte{})
		apply(forged, "x", "b:1", "forged")
		apply(foreign, "x", "b:1", "for another cluster")
		apply(first, "x", strings.Repeat("b", 300)+":1", "no link address")
		apply(first, "x", "b:1", "n2")
		apply(first, "y", "c:1", "used")
		time.Sleep(time.Hour)
		prolonged := late
		prolonged.ExpiresNS *= 2
		apply(prolonged, "y", "c:1", "expired")
		next := m.invite()
		apply(late, "y", "c:1", "expired")
		apply(first, "x", "b:2", "n2") // its answer was lost
		if m.start(2, 1, "b:2") || m.state.Nodes[2].Role != registry.Learner || len(m.state.Invites) != 2 {
			t.Errorf("%+v, %d invites", m.state.Nodes[2], len(m.state.Invites))
		}
		apply(first, "x", "c:1", "used")
		apply(first, "z", "b:2", "wiped")
		if !m.commit(&registry.DropNode{Node: 2}) || m.commit(&registry.DropNode{Node: 2, Incarnation: 1}) || !m.start(2, 2, "b:2") {
			t.Error("a drop must name the latest start, and hold against the next")
		}
		apply(first, "x", "b:2", "used")
		apply(next, "x", "b:2", "n3")
		if bytes.Contains(m.entries, first.Secret[:]) {
			t.Error("the log holds a secret")
		}
	})
}

func TestAVoterAtAnotherAddressStaysOne(t *testing.T) {
	// req: G-040
	m := founded()
	want := m.state.Nodes[1]
	want.Incarnation, want.Link = 2, "z:9"
	for range 2 {
		if m.start(1, 2, "z:9") || m.state.Nodes[1] != want || want.Role != registry.Voter {
			t.Errorf("%+v, want %+v", m.state.Nodes[1], want)
		}
	}
}

func TestAnInviteIsFoundHoweverItWasSaved(t *testing.T) {
	i := founded().invite()
	word := i.Reveal()
	for _, text := range []string{word, "\ufeff " + word + "\r\n", `{"invite":"` + word + `"}`, "\xff\xfe" + strings.Join(strings.Split(word, ""), "\x00")} {
		if got, err := ParseInvite([]byte(text)); err != nil || !reflect.DeepEqual(got, i) {
			t.Errorf("%q: %v", text, err)
		}
	}
	for at := range word {
		for _, text := range []string{word[:at], word[:at] + string(word[at]^1) + word[at+1:]} {
			if _, err := ParseInvite([]byte(text)); err == nil {
				t.Errorf("%q is accepted", text)
			}
		}
	}
}

func FuzzParseInvite(f *testing.F) {
	f.Add([]byte(founded().invite().Reveal()))
	f.Fuzz(func(t *testing.T, text []byte) {
		if i, err := ParseInvite(text); err == nil {
			if again, _ := ParseInvite([]byte(i.Reveal())); !reflect.DeepEqual(i, again) {
				t.Error("it does not read back")
			}
		}
	})
}

func TestWorkersAreNeverPromotedAndMembersAreLimited(t *testing.T) {
	m := founded()
	admit := func(i Invite) (ident.Node, error) {
		return Admit(t.Context(), m, Application{Ticket: i.Ticket, Link: "b:1", Version: registry.CurrentVersion, Worker: true})
	}
	invite := m.invite()
	if _, err := admit(invite); err == nil || !strings.Contains(err.Error(), "every node is upgraded") {
		t.Fatalf("before the cluster version has risen: %v", err)
	}
	m.commit(&registry.RaiseVersion{Version: registry.CurrentVersion})
	for range registry.MaxMembers - 1 {
		id, err := admit(invite)
		if err != nil || m.state.Schedulable(id) {
			t.Fatalf("after admission: %+v, %v", m.state.Nodes[id], err)
		}
		m.start(id, 1, "b:1")
		if !m.state.Schedulable(id) {
			t.Fatalf("after its start: %+v", m.state.Nodes[id])
		}
		invite = m.invite()
	}
	if learners, _ := Candidates(m.state); learners != nil {
		t.Errorf("%v would be promoted", learners)
	}
	if _, err := admit(invite); err == nil || !strings.Contains(err.Error(), "64 members") {
		t.Fatalf("in a full cluster: %v", err)
	}
	m.commit(&registry.DropNode{Node: 2, Incarnation: 1})
	if _, err := admit(invite); err != nil {
		t.Fatalf("after DROP NODE: %v", err)
	}
}
