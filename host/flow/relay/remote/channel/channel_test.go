// SPDX-License-Identifier: Apache-2.0

package channel

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/test/kit/require"
)

// row is what a simulation knows about one source row.
type row struct {
	holds   int  // upstream of the sender
	failed  bool // upstream of the sender
	touched int64
	// Downstream of the receiver.
	admitted, rejected bool
	holders            int
}

// block is a lineage.Block that counts the holds of each row.
type block struct {
	rows    []*row
	members lineage.Members
	holds   int
}

func newBlock(rows []*row, members lineage.Members) *block {
	b := &block{rows: rows, members: members, holds: 1}
	b.each(members, func(r *row) { r.holds++ })
	return b
}

func (b *block) each(m lineage.Members, f func(*row)) {
	for i := range m.Len() {
		f(b.rows[m.At(i)])
	}
}

func (b *block) Hold(n int)                      { b.holds += n }
func (b *block) Fail(m lineage.Members, _ error) { b.each(m, func(r *row) { r.failed = true }) }
func (b *block) Touch(ns int64)                  { b.each(b.members, func(r *row) { r.touched = ns }) }
func (b *block) Divide(m lineage.Members) lineage.Run {
	return lineage.Run{Block: newBlock(b.rows, m), Members: m}
}

func (b *block) Release() {
	if b.holds--; b.holds < 0 {
		panic("released twice")
	} else if b.holds == 0 {
		b.each(b.members, func(r *row) { r.holds-- })
	}
}

func newRows(n int) ([]*row, lineage.Lineage) {
	rows := make([]*row, n)
	for i := range rows {
		rows[i] = &row{}
	}
	return rows, lineage.Of(newBlock(rows, lineage.Members{Rows: uint32(n), Step: 1}), n)
}

// message is a batch on its way.
type message struct {
	Head
	rows     []*row
	delivery *Delivery
}

// holder is an operator downstream that has some rows of a delivery.
type holder struct {
	message
	members lineage.Members
	whole   bool
}

func (h holder) each(f func(*row)) { (&block{rows: h.rows}).each(h.members, f) }

// simulation runs both ends of a channel with a random schedule.
type simulation struct {
	*testing.T
	random   *rand.Rand
	now      vtime.Mono
	sender   Sender
	receiver Receiver

	tracked       []*row
	forth, slot   []message // in the stream, and waiting for admission
	back          [][]byte
	holders       []holder
	lastAdmitted  uint64
	sent, replied uint64 // the last batch sent, and the last that the sender knows to be admitted
}

func (s *simulation) send() {
	for n := 1 + s.random.IntN(3); n > 0 && s.sender.Ready(); n-- {
		rows, l := newRows(1 + s.random.IntN(12))
		if s.random.IntN(5) == 0 {
			l = lineage.Lineage{}
		} else {
			s.tracked = append(s.tracked, rows...)
		}
		head := s.sender.Send(l, uint32(len(rows)), n > 1, s.now)
		s.forth, s.sent = append(s.forth, message{Head: head, rows: rows}), head.Seq
	}
}

func (s *simulation) receive() {
	if len(s.forth) > 0 {
		m := s.forth[0]
		d, err := s.receiver.Receive(m.Head)
		if m.delivery = d; err != nil || (d != nil) != m.Tracked {
			s.Fatal(d, err)
		}
		s.forth, s.slot = s.forth[1:], append(s.slot, m)
	}
}

func (s *simulation) admit() {
	if len(s.slot) == 0 {
		return
	}
	m := s.slot[0]
	if s.slot, s.lastAdmitted = s.slot[1:], s.lastAdmitted+1; m.Seq != s.lastAdmitted {
		s.Fatalf("batch %d is admitted as number %d", m.Seq, s.lastAdmitted)
	}
	if m.Tracked {
		h := holder{m, lineage.Members{Rows: m.Rows, Step: 1}, true}
		h.each(func(r *row) { r.admitted, r.holders = true, 1 })
		s.holders = append(s.holders, h)
	}
	s.receiver.Admit()
}

// work lets a holder divide, fail or release its rows.
func (s *simulation) work(release bool) {
	if len(s.holders) == 0 {
		return
	}
	i := s.random.IntN(len(s.holders))
	h := s.holders[i]
	some := holder{message: h.message}
	for range 1 + s.random.IntN(h.members.Len()) { // in any order, and with repeats
		some.members.List = append(some.members.List, h.members.At(s.random.IntN(h.members.Len())))
	}
	switch choice := s.random.IntN(6); {
	case release || choice < 3:
		h.each(func(r *row) { r.holders-- })
		if s.holders = slices.Delete(s.holders, i, i+1); h.whole {
			s.receiver.ReleaseWhole(h.delivery)
		} else {
			s.receiver.ReleasePart(h.delivery, h.members)
		}
	case choice < 5:
		some.each(func(r *row) { r.holders++ })
		s.receiver.Divide(h.delivery, some.members)
		s.holders = append(s.holders, some)
	default:
		some.each(func(r *row) { r.rejected = true })
		s.receiver.Fail(h.delivery, some.members, errors.New("no"))
	}
}

func (s *simulation) report() {
	for _, r := range s.receiver.Take(nil) {
		s.back = append(s.back, r.Append(nil))
	}
}

func (s *simulation) hear() {
	if len(s.back) > 0 {
		r, err := ParseReport(s.back[0])
		if err == nil {
			err = s.sender.Handle(r, s.now)
		}
		if s.back = s.back[1:]; err != nil {
			s.Fatal(err)
		} else if r.Kind == Admitted {
			s.replied = r.Seq
		}
	}
}

func (s *simulation) tick() {
	s.now = s.now.Add(ProgressInterval)
	s.receiver.Tick()
	require.NoError(s, s.sender.Tick(s.now))
}

func (s *simulation) check() {
	if s.sent-s.replied > 3 || s.replied > s.lastAdmitted {
		s.Fatalf("sent %d, admitted %d, known to be admitted %d", s.sent, s.lastAdmitted, s.replied)
	}
	for i, r := range s.tracked {
		if acked := r.holds == 0 && !r.failed; acked && (!r.admitted || r.holders > 0 || r.rejected) {
			s.Fatalf("row %d is acknowledged: %+v", i, r)
		}
	}
}

// settle delivers everything that is on its way, apart from the rows that holders have.
func (s *simulation) settle() {
	for again := true; again; again = len(s.forth)+len(s.slot)+len(s.back) > 0 {
		s.receive()
		s.admit()
		s.receiver.AckPartial()
		s.report()
		s.hear()
	}
}

// No row is acknowledged early or lost, batches keep their order, and the slot is never overfilled.
// Half of the runs end with a broken stream.
func TestSimulation(t *testing.T) {
	seeds := uint64(2000)
	if testing.Short() {
		seeds = 100
	}
	for seed := range seeds {
		s := &simulation{T: t, random: rand.New(rand.NewPCG(seed, 0))}
		steps := []func(){
			s.send, s.receive, s.receive, s.admit, s.admit, s.report, s.hear, s.hear, s.hear, s.tick, s.receiver.AckPartial,
			func() { s.work(false) }, func() { s.work(false) }, func() { s.work(false) },
		}
		for range s.random.IntN(300) {
			steps[s.random.IntN(len(steps))]()
			s.check()
		}
		broken := seed%2 == 0
		if broken {
			s.sender.Fail(errors.New("broken"))
		} else {
			s.settle()
			for i, r := range s.tracked {
				if (r.holds > 0) != (r.holders > 0) {
					t.Fatalf("seed %d: row %d waits for other rows: %+v", seed, i, r)
				}
			}
			for len(s.holders) > 0 {
				s.work(true)
			}
			if s.settle(); !s.receiver.Idle() || s.sender.Handle(Report{Kind: Close}, s.now) != ErrClosed {
				t.Fatalf("seed %d: the channel is not idle", seed)
			}
		}
		s.check()
		for i, r := range s.tracked {
			if r.holds != 0 || !broken && r.failed != r.rejected {
				t.Fatalf("seed %d: row %d: %+v", seed, i, r)
			}
		}
	}
}

// pass sends a batch of one row, which the receiver admits, and applies the reports.
func pass(t *testing.T, s *Sender, r *Receiver) (*row, *Delivery) {
	rows, l := newRows(1)
	d, err := r.Receive(s.Send(l, 1, false, vtime.Mono{}))
	require.NoError(t, err)
	r.Admit()
	exchange(t, s, r, vtime.Mono{})
	return rows[0], d
}

func exchange(t *testing.T, s *Sender, r *Receiver, now vtime.Mono) {
	for _, report := range r.Take(nil) {
		require.NoError(t, s.Handle(report, now))
	}
}

// req: R-038 half: the memory budget delays admission through the relay
func TestUnresolvedDeliveriesDelayAdmission(t *testing.T) {
	var s Sender
	var r Receiver
	var last *Delivery
	for range MaxUnresolved {
		if !s.Ready() {
			t.Fatalf("the slot is not freed with %d deliveries", s.Unresolved())
		}
		_, last = pass(t, &s, &r)
	}
	if s.Ready() {
		t.Fatal("the slot is freed at the limit")
	}
	r.ReleaseWhole(last)
	if exchange(t, &s, &r, vtime.Mono{}); !s.Ready() {
		t.Fatal("the slot is not freed below the limit")
	}
}

func TestProgressKeepsOnlyLiveRowsAlive(t *testing.T) {
	var s Sender
	var r Receiver
	live, d := pass(t, &s, &r)
	silent, _ := pass(t, &s, &r)
	now := vtime.Mono{}.Add(time.Hour)
	r.Touch(d)
	r.Tick()
	exchange(t, &s, &r, now)
	if live.touched != now.NS() || silent.touched != 0 {
		t.Errorf("%+v %+v", live, silent)
	}
	if s.Tick(now.Add(MaxSilence-1)) != nil || s.Tick(now.Add(MaxSilence)) == nil {
		t.Error("the channel does not break after exactly MaxSilence")
	}
}

func TestFailureKeepsItsCodeAndText(t *testing.T) {
	var r Receiver
	d, _ := r.Receive(Head{Seq: 1, Rows: 9, Tracked: true})
	cause := &fault.Error{Code: fault.RelayNoConsumer, Detail: "nobody reads"}
	r.Fail(d, lineage.Members{List: []uint32{8, 1, 2, 2}}, cause)
	got, err := ParseReport(r.Take(nil)[0].Append(nil))
	reason := failure{got.Reason, got.Code}
	if err != nil || !slices.Equal(got.Rows, []Range{{1, 3}, {8, 9}}) || reason.Error() != cause.Error() || !fault.Has(reason, cause.Code) {
		t.Errorf("%+v %v", got, err)
	}
}

func TestProtocolViolations(t *testing.T) {
	for _, report := range []Report{
		{Kind: Admitted, Seq: 2}, {Kind: Ack, Seq: 2}, {Kind: Nack, Seq: 1, Rows: []Range{{0, 4}}}, {Kind: Close},
	} {
		var s Sender
		rows, l := newRows(3)
		s.Send(l, 3, false, vtime.Mono{})
		if err := s.Handle(report, vtime.Mono{}); err == nil || err == ErrClosed || rows[0].holds != 1 {
			t.Errorf("%+v: %v", report, err)
		}
	}
	overfull := make([]Head, MaxSlotBatches)
	for i := range overfull {
		overfull[i] = Head{Seq: uint64(i + 1), Rows: 1, More: true}
	}
	for _, heads := range [][]Head{{{Seq: 2, Rows: 1}}, {{Seq: 1}}, {{Seq: 1, Rows: 1}, {Seq: 2, Rows: 1}}, overfull} {
		var r Receiver
		for i, h := range heads {
			if _, err := r.Receive(h); (err != nil) != (i == len(heads)-1) {
				t.Errorf("%+v: %v", h, err)
			}
		}
	}
}

func FuzzReport(f *testing.F) {
	f.Add(Report{Kind: Nack, Seq: 1, Rows: []Range{{0, 1}, {2, 3}}, Code: "a.b", Reason: "c"}.Append(nil))
	f.Add(Report{Kind: Progress, Alive: []uint64{1, 300}}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := ParseReport(b)
		if err != nil {
			return
		}
		if again, err := ParseReport(r.Append(nil)); err != nil || !reflect.DeepEqual(again, r) {
			t.Fatalf("%+v became %+v: %v", r, again, err)
		}
		var s Sender
		_, l := newRows(4)
		s.Send(l, 4, false, vtime.Mono{})
		_ = s.Handle(r, vtime.Mono{})
		s.Fail(errMalformed)
	})
}

func TestBatchThatWaitsForAdmissionIsAlive(t *testing.T) {
	var r Receiver
	if _, err := r.Receive(Head{Seq: 1, Rows: 1, Tracked: true}); err != nil {
		t.Fatal(err)
	}
	r.Tick()
	if reports := r.Take(nil); len(reports) != 1 || !slices.Equal(reports[0].Alive, []uint64{1}) {
		t.Errorf("reports %+v", reports)
	}
}

func TestSendingDoesNotPostponeTheSilenceTimeout(t *testing.T) {
	var s Sender
	var start vtime.Mono
	s.Send(lineage.Of(&struct{ lineage.Block }{}, 1), 1, true, start)
	s.Send(lineage.Lineage{}, 1, false, start.Add(MaxSilence/2))
	if s.Tick(start.Add(MaxSilence)) == nil {
		t.Error("the channel is not broken")
	}
}
