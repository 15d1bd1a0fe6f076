// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"errors"
	"slices"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

var (
	errClosing      = errors.New("the operator has stopped")
	errWinnerFailed = errors.New("the first row with the same key was not acknowledged")
)

// forward is a batch of a Forwarder that waits for its commit. Rows lists the rows to pass on.
type forward struct {
	runtime.Passing
	provisional any
	assigned    []Assigned
}

// flight is a forwarded batch whose outcome the Forwarder needs. The rows downstream belong to a block
// of the flight, which keeps the batch's own lineage until Resolve is durable.
type flight struct {
	unit        *unit
	lineage     lineage.Lineage
	provisional any
	block       *ack.Block // set when the rows have settled
}

// BlockFailed implements ack.Owner.
func (f *flight) BlockFailed(*ack.Block) {}

// Stalled implements lineage.Staller.
func (f *flight) Stalled() bool { return f.lineage.Stalled() }

// BlockSettled implements ack.Owner.
func (f *flight) BlockSettled(b *ack.Block) { f.unit.post(func(*lanes.Lane) { f.block = b }) }

func (u *unit) holdForwarded(p runtime.Passing) {
	s := &u.step
	if len(s.Forward) == 0 && s.Provisional == nil {
		u.gathering.hold(p.In, u.lane.Now())
		return
	}
	if p.Rows = s.Forward; len(p.Rows) == p.In.Rows() {
		p.Rows = nil
	} else if p.Rows == nil {
		p.Rows = []uint32{}
	}
	u.gathering.bytes += batch.Piece{Record: p.In.Record}.Bytes()
	u.gathering.forwards = append(u.gathering.forwards, forward{p, s.Provisional, s.Assigned})
	s.Forward, s.Provisional, s.Assigned = nil, nil, nil
}

// forward passes the chosen rows of a durable batch to the routes, as a junction does.
func (u *unit) forward(l *lanes.Lane, f forward) {
	p, o := &f.Passing, u.op
	if o.closing.Load() {
		p.In.Fail(errClosing)
		return
	}
	if f.provisional != nil {
		in, n := *p.In, p.In.Rows() // a copy, because other consumers share the batch
		fl := &flight{unit: u, lineage: in.Lineage, provisional: f.provisional}
		block := ack.NewBlock(fl, make([]uint64, n), l.Now().NS())
		block.SetOrigins(originsOf(in.Lineage, n, f.assigned))
		in.Lineage, u.flights = lineage.Of(block, n), append(u.flights, fl)
		p.In = &in
	}
	w := u.bench
	defer w.End()
	if p.Rows != nil && (len(p.Rows) == 0 || !runtime.Dense(p.In.Record, p.Rows)) && p.CopyOut(w) == nil {
		return
	}
	p.Begin(w)
	for i, x := range u.exits {
		if p.Construct(l, w, o.Plan.Routes[i].Construct, o.Routes[i], x.faults) {
			piece, lin := p.Piece(w, o.Routes[i], w.Kept(p.Rows))
			piece.Groups = batch.SelectGroups(p.In.Groups, piece.Rows)
			x.outlet.Add(l, piece, lin, p.Now)
		}
	}
	p.In.Settle()
}

// originsOf returns the origins of n rows as one table, or nil if no row has one. The assigned ones
// replace those of the lineage.
func originsOf(l lineage.Lineage, n int, assigned []Assigned) *origin.Table {
	t := &origin.Table{Writers: []*origin.Writer{nil}}
	pad := func(to int) {
		for len(t.Members) < to {
			t.Members = append(t.Members, origin.Member{Earlier: origin.NoTime})
		}
	}
	row := 0
	for _, run := range l.Runs() {
		if c, ok := run.Block.(origin.Carrier); ok && c.Origins() != nil {
			pad(row)
			from := c.Origins()
			for i := range run.Members.Len() {
				m := from.At(run.Members.At(i))
				m.Writer += uint32(len(t.Writers))
				t.Members = append(t.Members, m)
			}
			t.Writers = append(t.Writers, from.Writers...)
		}
		row += run.Members.Len()
	}
	if t.Members == nil && len(assigned) == 0 {
		return nil
	}
	pad(n)
	for i, a := range assigned {
		if i == 0 || a.Origin.Stream != assigned[i-1].Origin.Stream {
			t.Writers = append(t.Writers, &origin.Writer{Stream: a.Origin.Stream})
		}
		m := &t.Members[a.Row]
		m.Writer, m.Sequence, m.Index = uint32(len(t.Writers)-1), a.Origin.Sequence, a.Origin.Index
	}
	return t
}

// resolveFlights reports the settled flights to the machine. It keeps their order, so the outcome of a
// row is known before that of any duplicate of it is decided.
func (u *unit) resolveFlights(l *lanes.Lane, now vtime.Logical) {
	for len(u.flights) > 0 && u.flights[0].block != nil && !u.broken {
		f := u.flights[0]
		failed, reason := failedRows(f.block)
		var more []uint32
		u.run(l, now, func(s *Step) { more = u.machine.(Forwarder).Resolve(s, f.provisional, failed) })
		f.lineage.FailRows(failed, reason)
		f.lineage.FailRows(more, errWinnerFailed)
		u.flights[0] = nil
		u.flights, u.gathering.acks = u.flights[1:], append(u.gathering.acks, f.lineage)
	}
}

// failedRows returns the failed members of a settled block in ascending order, and one of the reasons.
func failedRows(b *ack.Block) (rows []uint32, reason error) {
	for f := b.Failures(); f != nil; f = f.Next() {
		for i := range f.Members.Len() {
			rows = append(rows, f.Members.At(i))
		}
		reason = f.Reason
	}
	slices.Sort(rows)
	return slices.Compact(rows), reason
}
