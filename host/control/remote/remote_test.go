// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

// The leader is lost before and after each of its proposals in turn, and the client never hears of it.
// req: G-054 half: progress; owner, times, stored text and redaction are not looked at
// req: G-082 half: a change of leader; the session stays
// req: G-080
func TestTheLeaderIsLostAtEveryStep(t *testing.T) {
	script := []string{"CREATE SCHEMA t (x I64)", "START", alter, reset, "BEGIN; " + reset + "; STOP; CREATE SCHEMA u (x I64); START; COMMIT"}
	for step, struck := int64(1), true; struck && !t.Failed(); step++ {
		in(t, func(t *testing.T, w *world) {
			var steps atomic.Int64
			w.change(func() {
				w.proposing = func(bool) {
					if steps.Add(1) == step {
						w.lose(leader)
						w.elect([]ident.Node{owner, asked}[step/2%2])
					}
				}
			})
			before := w.domain()
			for _, text := range script {
				if out := w.try(text); out.Disposition != control.Completed {
					t.Fatalf("step %d: %s: %v", step, text, out.Diagnostics)
				}
				w.pass(time.Second)
			}
			d, events := w.domain(), w.taken()
			l := d.Lifetimes("p")
			if d.Generation != 2 || d.Definitions.Len() != before.Definitions.Len()+2 || l.Highest != before.Lifetimes("p").Highest+2 || l.Publishing {
				t.Errorf("step %d: %+v, %+v", step, d, l)
			}
			if strings.Count(events, "n2 pause") != strings.Count(events, "n2 resume") || strings.Count(events, "n2 persist") != 2 {
				t.Errorf("step %d: %s", step, events)
			}
			struck = steps.Load() >= step
		})
	}
}

// req: G-082
func TestACommandOutlivesItsSession(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		session, end := context.WithCancel(t.Context())
		defer end()
		var first sync.Once
		w.change(func() { w.proposing = func(bool) { first.Do(func() { end(); w.pass(time.Second) }) } })
		r := control.Request{User: "ann", Domain: "d", Text: "BEGIN; START; COMMIT"}
		lost := w.nodes[asked].control.Execute(session, r)
		w.pass(time.Minute)
		if lost.Disposition != control.Unknown || w.domain().Status != registry.Running {
			t.Fatalf("the domain is %v after %+v", w.domain().Status, lost)
		}
		r.Reference = lost.Reference
		if out := w.send(r); out.Disposition != control.Completed || !out.Recovered || w.domain().Generation != 1 {
			t.Errorf("%+v", out)
		}
	})
}

// req: G-081 half: expiry is proved in host/registry
func TestAReferenceHoldsAtTheNextLeader(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		first := w.do("CREATE SCHEMA t (x I64)")
		w.elect(owner)
		if out := w.send(control.Request{Reference: first.Reference, Text: "CREATE SCHEMA t (x I64)"}); !out.Recovered || out.Text != first.Text {
			t.Errorf("%+v", out)
		}
		if out := w.send(control.Request{Reference: first.Reference, Text: "START"}); out.Code() != fault.ControlConflict {
			t.Errorf("%+v", out)
		}
	})
}

// req: X-090 half: the cause is not told apart here
func TestWithoutALeader(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.on("n2 ready", func(context.Context) { w.elect(0) })
		began := osclock.Mono()
		lost := w.try("START")
		if lost.Disposition != control.Unknown || osclock.Mono().Sub(began) > 30*time.Second {
			t.Fatalf("%+v", lost)
		}
		again := control.Request{Reference: lost.Reference, Text: "START"}
		if out := w.send(again); out.Disposition != control.Unknown {
			t.Errorf("a repetition: %+v", out)
		}
		if out := w.try("STOP"); out.Disposition != control.Failed || out.Code() != fault.ControlUnavailable {
			t.Errorf("%+v", out)
		}
		w.do("SHOW CLUSTER STATUS")
		w.do("SHOW CREATE SCHEMA s")
		w.elect(owner)
		if out := w.send(again); out.Disposition != control.Completed || w.domain().Status != registry.Running {
			t.Errorf("%+v", out)
		}
	})
}

// req: G-066 half: steps have no outcomes of their own
func TestSuccessWaitsForTheOwnerAndTheLiveNodes(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.do("START")
		for _, c := range []struct {
			text, slow string
			takes      time.Duration
		}{{"BEGIN; STOP; COMMIT", "n2 installed", time.Minute}, {"START", "n3 installed", time.Second}, {"INVITE NODE", "n2 handed", time.Second}} {
			w.on(c.slow, func(context.Context) { w.pass(c.takes) })
			began := osclock.Mono()
			w.do(c.text)
			if osclock.Mono().Sub(began) < c.takes {
				t.Errorf("%s did not wait for %s", c.text, c.slow)
			}
		}
	})
}

// req: N-071 half: a pause ends with the term or when the leader disowns it, not at a deadline of its own
func TestAPauseEndsOnlyWhenItsFateIsCertain(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.do("START")
		w.taken()
		w.on("n2 pause", func(context.Context) { w.elect(0) })
		w.try(alter)
		w.pass(2 * time.Minute)
		w.saw("n2 module, n2 pause")
		w.elect(asked)
		w.pass(time.Second)
		w.saw("n2 resume")
	})
}

func TestAPauseWaitsForAnAbandonedOne(t *testing.T) {
	for name, next := range map[string]ident.Node{"same leader": leader, "next leader": asked} {
		t.Run(name, func(t *testing.T) {
			in(t, func(t *testing.T, w *world) {
				w.taken()
				request := holdRequest{domainAt: domainAt{Domain: "d"}, ID: holdID{1, 9}}
				_, err := engageRPC.callLocal(t.Context(), w.nodes[owner], request)
				w.check(err)
				if next != leader {
					w.elect(next)
					w.pass(holdCheckInterval / 2)
				}

				var before string
				w.on("n2 drain", func(context.Context) { before = w.taken() })
				resume, err := w.nodes[next].term.Load().Quiesce(t.Context(), operator.Change{Domain: "d"})
				w.check(err)
				resume()
				if before != "n2 pause, n2 resume" {
					t.Errorf("the second drain began after %q", before)
				}
			})
		})
	}
}

// req: N-072
func TestAPauseWhoseAnswerIsLost(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.do("START")
		w.taken()
		w.on("n2 pause", func(context.Context) {
			w.mesh.Cut(owner)
			w.pass(time.Second)
			w.mesh.Heal(owner)
		})
		w.do(alter)
		w.saw("n2 module, n2 pause, n2 resume")

		w.on("n2 pause", func(context.Context) {
			w.mesh.Cut(owner)
			w.pass(time.Second)
		})
		if out := w.try(reset); out.Code() != fault.ClusterOwnerAway {
			t.Fatalf("%+v", out)
		}
		w.mesh.Heal(owner)
		w.pass(time.Second)
		w.saw("n2 pause, n2 resume")
	})
}

// req: N-069 half: the caller is not compared with the leader of the term
func TestAFormerLeaderPausesNothing(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.elect(asked)
		if _, err := engageRPC.callLocal(t.Context(), w.nodes[owner], holdRequest{domainAt: domainAt{Domain: "d"}, ID: holdID{1, 9}}); !fault.Has(err, fault.ControlUnavailable) {
			t.Error(err)
		}
	})
}

// req: N-070 half: a retry with more processors; not another domain or scope, nor status and release
func TestAHoldCannotBeWidened(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		e := holdRequest{domainAt: domainAt{Domain: "d"}, ID: holdID{1, 9}, Modules: map[ident.Name]model.Module{"p": {}}}
		_, err := engageRPC.callLocal(t.Context(), w.nodes[owner], e)
		w.check(err)
		e.Modules = map[ident.Name]model.Module{"p": {}, "q": {}}
		if _, err := engageRPC.callLocal(t.Context(), w.nodes[owner], e); !fault.Has(err, fault.ControlConflict) {
			t.Error(err)
		}
	})
}

func TestRequestsFollowADomain(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		if out := w.do("DESCRIBE RELAY a"); out.Text != "from n2" {
			t.Error(out.Text)
		}
		w.on("n2 ready", func(context.Context) {
			w.lose(owner)
			w.pass(2 * time.Second)
			w.failOver(leader)
		})
		w.do("START")
		w.saw("n2 ready, n1 ready")
		w.unbuilt.Store(true)
		w.do(reset)
		w.saw("n1 pause, n1 persist, n1 resume")
		w.elect(asked)
		w.lose(leader)
		if out := w.try("DESCRIBE RELAY a"); out.Code() != fault.ClusterOwnerAway {
			t.Errorf("%+v", out)
		}
		w.do("STOP") // a domain without an owner can be mended
		w.do("CREATE CLIENT c TYPE FILE CONFIG { 'root' = '/n3' }")
	})
}

func TestTheNextOwnerCompletesAReset(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.do("START")
		w.on("n2 persist", func(ctx context.Context) {
			w.pass(5 * time.Second)
			if !w.domain().Lifetimes("p").Publishing {
				t.Error("ready before its checkpoints")
			}
			w.lose(owner)
			w.elect(asked)
			w.failOver(leader)
			<-ctx.Done()
		})
		w.do(reset)
		if w.domain().Lifetimes("p").Publishing {
			t.Error("completed, and not ready")
		}
	})
}

func TestTheOwnersRefusalPointsIntoTheUsersText(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		const text = "-- mine\ncreate client c type file config {'root'='/nowhere'}"
		bad := w.try(text).Diagnostics
		if len(bad) != 1 || bad[0].Message != "not on n2" || text[bad[0].Span.Offset:bad[0].Span.End()] != "'/nowhere'" {
			t.Errorf("%+v", bad)
		}
		w.do("CREATE CLIENT c TYPE FILE CONFIG { 'root' = '/n3' }")
	})
}

// req: G-057 half: the binding lies with the session's node, so nothing is reported as detached
func TestATransactionIsBoundWhileItsNodeLives(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		for clean, want := range map[bool]registry.TransactionState{true: registry.TransactionReverted, false: registry.TransactionOpen} {
			id := w.do("BEGIN").Transaction
			w.check(w.nodes[asked].control.EndSession(t.Context(), "ann", id, clean))
			if got, _ := w.log.State().Transaction(id); got.State != want {
				t.Errorf("clean end %v: %v", clean, got.State)
			}
		}
		id := w.do("BEGIN").Transaction
		w.elect(owner)
		w.pass(20 * time.Minute)
		if got, _ := w.log.State().Transaction(id); got.State != registry.TransactionOpen {
			t.Fatal(got.State)
		}
		w.lose(asked)
		w.pass(2 * time.Minute)
		if got, _ := w.log.State().Transaction(id); got.State != registry.TransactionExpired {
			t.Fatal(got.State)
		}
	})
}

// req: C-036 half: there is no learner here
func TestTheAuthorityOfAClockIsALiveVoter(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.do("START")
		first := w.domain().Fence.Authority.Node
		w.elect(first%3 + 1)
		w.pass(time.Second)
		w.lose(first)
		w.pass(time.Second)
		if now := w.domain().Fence.Authority.Node; now == first || now == 0 {
			t.Errorf("%v after the loss of %v", now, first)
		}
	})
}

func TestNodeStatements(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		first := w.do("INVITE NODE")
		again := w.send(control.Request{Reference: first.Reference, Text: "INVITE NODE"})
		if first.Text != "secret for 1h0m0s" || again.Text != "shown before" || w.do("invite node valid 10m").Text != "secret for 10m0s" {
			t.Error(first.Text, again.Text)
		}
		if out := w.try("DRAIN NODE N2"); out.Disposition != control.Failed || string(out.JSON) != "2" {
			t.Errorf("%+v", out)
		}
		for text, want := range map[string]fault.Code{
			"DRAIN NODE n9": fault.ClusterNodeUnknown, "CORDON NODE n1": fault.ClusterNoLink, "INVITE NODE VALID 400d": fault.ClusterInvite,
			"BEGIN; DROP NODE n2; COMMIT": fault.TransactionContent, "CREATE SCHEMA node (invite I64, valid I64, drain I64)": "",
		} {
			if out := w.try(text); out.Code() != want {
				t.Errorf("%s: %v", text, out.Diagnostics)
			}
		}
	})
}

func TestHaltsOfFollowers(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.do("START")
		halt := operator.Halt{Domain: "d", Generation: 1, OwnerEpoch: w.domain().Ownership.OwnerEpoch}
		w.failOver(asked)
		for _, from := range []ident.Node{owner, asked} {
			w.halts[from] <- halt
			w.pass(time.Second)
			if (w.domain().Status == registry.Stopped) != (from == asked) {
				t.Errorf("after the halt of %v the domain is %v", from, w.domain().Status)
			}
			halt.OwnerEpoch = w.domain().Ownership.OwnerEpoch
		}
	})
}
