// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

// pipeline passes numbered rows through a guest, and through a window that emits them in pairs.
const pipeline = `
CREATE SCHEMA item (k I64, n I64);
CREATE SCHEMA item_key (k I64);
CREATE WIRE JSON SCHEMA item_wire MODE STRICT (k INTEGER, n INTEGER);
CREATE CODEC item_codec FROM WIRE JSON SCHEMA item_wire TO SCHEMA item;
CREATE BRANCH by_k SCHEMA item_key TTL 1h;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '/data' };
CREATE RESOURCE code;
CREATE RELAY ins SCHEMA item BRANCHED BY by_k CAPACITY 4;
CREATE RELAY outs SCHEMA item BRANCHED BY by_k CAPACITY 4;
CREATE INGESTOR reader FROM FILE files PATH 'in' MODE ACK PARALLEL MAX 16 ACK TIMEOUT 5s
  RETRY POLICY BACKOFF 100ms MAX 1s ON QUIESCE SUSPEND DECODE USING item_codec
  TO ins INHERIT ALL BRANCHED BY by_k SET k = message.k FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
CREATE WASM PROCESSOR remember FROM ins USING RESOURCE code VERSION 1 FILE 'guest.wasm' MAX FUEL 1000 MAX MEMORY 2MiB
  BRANCHED BY by_k TO outs ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
CREATE EMITTER writer FROM outs TO FILE files PATH 'out' MODE ACK RETRY POLICY BACKOFF 100ms MAX 1s
  ENCODE USING item_codec INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
CREATE SCHEMA pair (k I64, n I64, m I64);
CREATE WIRE JSON SCHEMA pair_wire MODE STRICT (k INTEGER, n INTEGER, m INTEGER);
CREATE CODEC pair_codec FROM WIRE JSON SCHEMA pair_wire TO SCHEMA pair;
CREATE RELAY pairs SCHEMA pair BRANCHED BY by_k CAPACITY 4;
CREATE WINDOW PROCESSOR pairing FROM ins WIDTH 2 MESSAGES STEP 2 MESSAGES
  TO pairs SET k = branch.k, n = MIN(input.n), m = MAX(input.n);
CREATE EMITTER pair_writer FROM pairs TO FILE files PATH 'pairs' MODE ACK RETRY POLICY BACKOFF 100ms MAX 1s
  ENCODE USING pair_codec INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;
`

const (
	rowInterval = 100 * time.Millisecond
	branches    = 5
)

// branchOf returns the branch of a row. Higher branches get fewer rows, so that some state is not
// rewritten for whole ownership epochs.
func branchOf(row int) int { return min(bits.TrailingZeros(uint(row)), branches-1) }

// source delivers rows without end, starting after the stored position.
type source struct {
	connector.SourceSession
	p    *process
	stop context.CancelFunc
}

func (p *process) OpenSource(
	ctx context.Context, plan connector.SourcePlan, events connector.SourceEvents,
) (connector.SourceSession, error) {
	if p.c.bank != nil {
		return p.c.bank.openSource(ctx, p, plan, events)
	}
	row := nodetest.LineAt(plan.Position)
	p.position.Store(int64(row))
	if p.alive() && !plan.Lease.Lapsed() {
		p.c.checker.resumed(p.id, row)
	}
	lines := nodetest.NewSource(nodetest.NewHeap(), make([]string, row)...)
	lines.Sequence = "offset"
	session, err := lines.OpenSource(ctx, plan, events)
	if err != nil {
		return nil, err
	}
	open, stop := context.WithCancel(p.ctx)
	p.c.Work.Go(func() {
		osclock.Every(open, rowInterval, func() {
			row++
			lines.Add(fmt.Sprintf(`{"k":%d,"n":%d}`, branchOf(row), row))
		})
	})
	return &source{session, p, stop}, nil
}

// output is a row of either sink. M is the second row of a pair, or 0.
type output struct{ N, M int }

// Acknowledge ignores the lease, because replication must be safe without it.
func (s *source) Acknowledge(_ uint64, position []byte) {
	row := nodetest.LineAt(position)
	if s.p.alive() {
		s.p.position.Store(int64(row))
		s.p.c.checker.acknowledged(s.p.id, row)
	}
}

func (s *source) Close(ctx context.Context) error {
	s.stop()
	return s.SourceSession.Close(ctx)
}

// sink is one session of a sink that all nodes share.
type sink struct {
	p       *process
	emitter ident.Name
	events  connector.SinkEvents
	lease   atomic.Pointer[connector.Lease] // replaced by Close
	writing atomic.Int32                    // writes that have passed the lease check
}

func (p *process) OpenSink(
	_ context.Context, plan connector.SinkPlan, events connector.SinkEvents,
) (connector.SinkSession, error) {
	if p.c.bank != nil {
		return p.c.bank.openSink(p, plan, events)
	}
	s := &sink{p: p, emitter: plan.Emitter.Name, events: events}
	s.lease.Store(plan.Lease)
	p.c.checker.using(s)
	events.SinkState(connector.SinkStatus{State: connector.Open, Epoch: 1})
	return s, nil
}

func (s *sink) leased() bool   { return s.p.alive() && !s.lease.Load().Lapsed() }
func (s *sink) canWrite() bool { return s.leased() || s.writing.Load() > 0 }

func (s *sink) Publish(attempt uint64, batches ...arrow.RecordBatch) {
	c := s.p.c
	if !s.leased() {
		s.events.SinkAnswered(attempt, nil, errors.New("the lease has expired"))
		return
	}
	var rows []output
	var answers []connector.SinkAnswer
	for _, b := range batches {
		for i, id := range b.Column(connector.SinkID).(*array.Uint64).Values() {
			var row output
			if err := json.Unmarshal(b.Column(connector.SinkPayload).(*array.Binary).Value(i), &row); err != nil {
				c.checker.failf("invalid output: %v", err)
			}
			rows, answers = append(rows, row), append(answers, connector.SinkAnswer{FirstID: id, LastID: id})
		}
	}
	s.writing.Add(1)
	c.checker.using(s)
	c.Work.Go(func() {
		defer s.writing.Add(-1)
		time.Sleep(c.Delay(s.p.id, clustertest.SinkDelay))
		c.checker.wrote(rows)
		s.events.SinkAnswered(attempt, answers, nil)
	})
}

func (s *sink) Close(context.Context) error {
	for s.writing.Load() > 0 {
		time.Sleep(5 * time.Millisecond)
	}
	if c := s.p.c; clustertest.Locked(&c.mu, func() bool { return c.faults[s.p.id].sinkHangs }) {
		until, _ := s.lease.Load().Until()
		s.lease.Store(connector.NewLease(until)) // a hung connector does not see the revocation
		return errors.New("the sink does not respond")
	}
	s.lease.Store(connector.NewLease(vtime.Boot{}))
	return nil
}
