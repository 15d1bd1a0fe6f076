// SPDX-License-Identifier: Apache-2.0

package systemsim

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

// sourceSession delivers the rows of events that follow its position, under simulation.sourceFault.
type sourceSession struct {
	connector.SourceSession
	p     *process
	plan  connector.SourcePlan
	lines *nodetest.Source
	stop  context.CancelFunc
	ended chan struct{}
}

// OpenSource implements connector.Sources.
func (p *process) OpenSource(
	ctx context.Context, plan connector.SourcePlan, events connector.SourceEvents,
) (connector.SourceSession, error) {
	position := nodetest.LineAt(plan.Position)
	if p.Alive() {
		p.s.Logf("  %v opens the source of %s after row %d", p.ID, plan.Ingestor.Name, position)
	}
	lines := nodetest.NewSource(nodetest.NewHeap(), make([]string, position)...)
	lines.Sequence, lines.Hold = "offset", true
	inner, err := lines.OpenSource(ctx, plan, events)
	if err != nil {
		return nil, err
	}
	session := &sourceSession{SourceSession: inner, p: p, plan: plan, lines: lines, ended: make(chan struct{})}
	down := clustertest.Locked(&p.s.mu, func() bool { return p.s.sourceFault.isDown() })
	session.report(down)
	ctx, session.stop = context.WithCancel(p.Context())
	p.s.Work.Go(func() {
		defer close(session.ended)
		session.deliver(ctx, position, down)
	})
	return session, nil
}

func (x *sourceSession) report(down bool) {
	if down {
		x.lines.Lose("the source is unreachable")
	} else {
		x.lines.Open()
	}
}

// deliver follows the produced rows and the faults until ctx ends. down is the state that was reported.
func (x *sourceSession) deliver(ctx context.Context, delivered int, down bool) {
	s := x.p.s
	unreadable := 0
	for {
		if clustertest.Locked(&s.mu, func() bool { return delivered == s.produced }) {
			x.lines.CatchUp()
		}
		var active connectorFault
		var produced int
		var continued map[int]bool
		wasUnreadable := unreadable
		err := s.mu.Await(ctx, func() bool {
			active, produced = s.sourceFault, s.produced
			continued, unreadable = maps.Clone(s.continued), s.unreadable
			if s.withheld > 0 {
				produced = s.withheld - 1
			}
			delivers := !down && active.kind != hanging && delivered < produced
			return delivers || active.isDown() != down || unreadable != wasUnreadable
		})
		if err != nil {
			return
		}
		x.lines.Do(func() {
			x.lines.Continued, x.lines.Faulty = continued, map[int]string{unreadable: "the row is unreadable"}
		})
		if unreadable != wasUnreadable {
			continue
		}
		if active.isDown() != down {
			down = !down
			x.report(down)
			continue
		}
		if active.kind == slow {
			produced = delivered + 1
		}
		if osclock.Wait(ctx, time.Millisecond+active.delay) != nil {
			return
		}
		var lines []string
		for delivered < produced {
			delivered++
			r := event(delivered)
			lines = append(lines, fmt.Sprintf(`{"id":%d,"k":%d,"amount":%d}`, r.ID, r.K, r.Amount))
		}
		x.lines.Add(lines...)
	}
}

// Acknowledge checks that the sinks of the table have the rows. Views that replay it have other ingestors.
func (x *sourceSession) Acknowledge(epoch uint64, position []byte) {
	x.SourceSession.Acknowledge(epoch, position)
	s := x.p.s
	if !x.p.Alive() || string(x.plan.Ingestor.Name) != s.events.name {
		return
	}
	s.mu.Update(func() {
		for _, k := range s.sinks {
			if k.input != s.events || k.dropped != nil {
				continue
			}
			if id := k.firstMissing(); id <= nodetest.LineAt(position) {
				s.Failf("lost row: %v acknowledged row %d, which %s lacks", x.p.ID, id, k.name)
			}
		}
	})
}

func (x *sourceSession) Close(ctx context.Context) error {
	x.stop()
	<-x.ended
	return x.SourceSession.Close(ctx)
}
