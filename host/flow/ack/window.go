// SPDX-License-Identifier: Apache-2.0

package ack

import (
	"bytes"
	"time"

	"github.com/nervix-go/nervix/host/kernel/backoff"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// BlockedAfter is the number of failed attempts on row errors after which the oldest delivery blocks its source.
const BlockedAfter = 3

// failureGrace is how much longer than usual an attempt may take to fail.
const failureGrace = 2 * time.Second

// Window is the deliveries of one source between arrival and durable position, in order of arrival. It is a pure state machine that the
// ingestor's lane owns: plain integers and no lock.
//
// A delivery succeeds when its last row settled and none failed. It fails with the first failed row, or when it gave no sign of life
// within ACK TIMEOUT; then it is due for redelivery after its backoff. Positions advance over the contiguous prefix of succeeded
// deliveries only. A token names one attempt at one delivery, so nothing of an earlier attempt or epoch can resolve a later one.
type Window struct {
	// NoAck makes a delivery succeed when it is sealed, whatever becomes of its rows.
	NoAck bool
	// Abandon stops retrying a delivery at its first failure, for a source whose sender retries. The
	// delivery then counts as succeeded, and Abandoned returns it.
	Abandon bool
	// Invalid, if not nil, selects the row errors after which the sender does not retry. Such a delivery is
	// abandoned only when its other rows have succeeded. If one of them is lost, that is the reason instead.
	Invalid func(reason error) bool

	timeout time.Duration
	retry   backoff.Policy

	ring     ring
	volatile int // deliveries beyond the durable position, settled ones included
	open     int // deliveries that have not succeeded

	trouble  map[uint64]*trouble // of deliveries that failed at least once, by arrival number
	rejected map[string]uint64   // position -> arrival number of deliveries the source was asked for again
	retries  []uint64            // arrival numbers that failed and wait for their backoff
	invalid  map[uint64]error    // the first Invalid reason of deliveries that wait for their other rows
	given    []Abandonment
	ended    []uint64 // arrival numbers for Ended
	live     []*Part
	last     []byte // the result of Advance

	// unappliedParts counts the live parts that the epoch group holds. unapplied has the arrival
	// numbers of the failed deliveries that the group needs again.
	unappliedParts int
	unapplied      map[uint64]bool
}

// trouble is what only a failed delivery needs.
type trouble struct {
	attempts  int
	rowErrors int // attempts that failed on a row
	failedAt  vtime.Mono
	retryAt   vtime.Mono
	reason    error
	// slowest is the longest time that a retry took to fail.
	slowest time.Duration
}

// NewWindow makes an empty window. minBackoff doubles up to maxBackoff with each failed attempt.
func NewWindow(timeout, minBackoff, maxBackoff time.Duration) *Window {
	return &Window{
		timeout: timeout, retry: backoff.Policy{Min: minBackoff, Max: maxBackoff},
		trouble: make(map[uint64]*trouble), rejected: make(map[string]uint64), invalid: make(map[uint64]error),
		unapplied: make(map[uint64]bool),
	}
}

// Arrive takes up a delivery at a position and returns the token of its attempt. again is true for a redelivery, which uses no new place.
func (w *Window) Arrive(position []byte) (token uint64, again bool) {
	if len(w.rejected) > 0 {
		if n, ok := w.rejected[string(position)]; ok {
			delete(w.rejected, string(position))
			delete(w.unapplied, n)
			d := w.ring.at(n)
			d.attempt++
			d.pending, d.state = 0, filling
			return tokenOf(n, d.attempt), true
		}
	}
	w.volatile++
	w.open++
	return tokenOf(w.ring.push(position), 0), false
}

// attemptBits are the low bits of a token, which number the attempt. A delivery would have to fail 65,536 times, at its greatest backoff
// for most of them, before an attempt could be mistaken for another.
const attemptBits = 16

// Attempt is the number of the attempt that a token names: 0 for the first delivery.
func Attempt(token uint64) int { return int(token & (1<<attemptBits - 1)) }

func tokenOf(n uint64, attempt uint16) uint64 { return n<<attemptBits | uint64(attempt) }

func (w *Window) settleIfDone(d *delivery, n uint64) {
	if d.pending != 0 && !w.NoAck || d.state != sealed {
		return
	}
	w.settle(d, n)
}

func (w *Window) settle(d *delivery, n uint64) {
	d.state = settled
	w.open--
	if w.Abandon {
		w.ended = append(w.ended, n)
		if reason, failed := w.invalid[n]; failed {
			w.abandon(n, reason)
		}
	}
	if len(w.trouble) > 0 {
		delete(w.trouble, n)
		delete(w.unapplied, n)
	}
}

// Fail fails one attempt. rowError says that a row was at fault rather than a holder that was lost.
func (w *Window) Fail(token uint64, reason error, rowError bool, now vtime.Mono) {
	w.failAttempt(token, reason, rowError, now)
	d := w.ring.find(token)
	if d != nil && (d.state == failed || d.state == awaiting) {
		w.unapplied[Arrival(token)] = true
	}
}

// failAttempt is Fail for a holder outside the epoch group.
func (w *Window) failAttempt(token uint64, reason error, rowError bool, now vtime.Mono) {
	d := w.ring.find(token)
	if d == nil || (d.state != filling && d.state != sealed) {
		return
	}
	if w.NoAck {
		w.Seal(token)
		return
	}
	n := token >> attemptBits
	if w.Abandon {
		if rowError && w.Invalid != nil && w.Invalid(reason) {
			if w.invalid[n] == nil {
				w.invalid[n] = reason
			}
			return
		}
		w.abandon(n, reason)
		w.settle(d, n)
		return
	}
	d.state = failed
	t := w.trouble[n]
	if t == nil {
		t = &trouble{}
		w.trouble[n] = t
	}
	if t.attempts > 0 {
		t.slowest = max(t.slowest, now.Sub(t.retryAt))
	}
	t.attempts++
	t.reason, t.failedAt = reason, now
	if rowError {
		t.rowErrors++
	}
	t.retryAt = now.Add(w.retry.Delay(t.attempts))
	w.retries = append(w.retries, n)
}

func (w *Window) abandon(n uint64, reason error) {
	delete(w.invalid, n)
	w.given = append(w.given, Abandonment{bytes.Clone(w.ring.position(n)), reason})
}

// Abandonment is a delivery that failed and is not retried.
type Abandonment struct {
	Position []byte
	Reason   error
}

// Abandoned returns the deliveries given up since the last call. Their source must be told before the
// position passes them.
func (w *Window) Abandoned() []Abandonment {
	given := w.given
	w.given = nil
	return given
}

// Ended calls f with the position of each delivery that succeeded or was abandoned since the last call,
// in any order. It reports nothing unless Abandon is set, and must be called before Advance. f may be nil.
func (w *Window) Ended(f func(position []byte)) {
	for _, n := range w.ended {
		if f != nil {
			f(w.ring.position(n))
		}
	}
	w.ended = w.ended[:0]
}

// Withdraw lets the position pass a delivery that Due returned and that the source will not redeliver.
func (w *Window) Withdraw(position []byte) {
	if n, ok := w.rejected[string(position)]; ok {
		delete(w.rejected, string(position))
		w.settle(w.ring.at(n), n)
	}
}

// Failing reports whether a delivery has failed and has not succeeded since.
func (w *Window) Failing() bool { return len(w.trouble) > 0 }

// Awaits reports whether any redelivery is outstanding.
func (w *Window) Awaits() bool { return len(w.rejected) > 0 }

// Awaited returns the arrival number of a delivery that Due returned and that has not arrived again.
func (w *Window) Awaited(position []byte) (arrival uint64, ok bool) {
	arrival, ok = w.rejected[string(position)]
	return arrival, ok
}

// Arrival returns the number of a token's delivery. It ascends with first deliveries and is the same
// for all attempts.
func Arrival(token uint64) uint64 { return token >> attemptBits }

// FirstArrival returns the number of the oldest delivery that Advance has not passed.
func (w *Window) FirstArrival() uint64 { return w.ring.base }

// FailedAgain says that the attempt is not the first of its delivery, and has failed too.
func (w *Window) FailedAgain(token uint64) bool {
	d := w.ring.find(token)
	return d != nil && d.attempt > 0 && d.state == failed
}

// Advance drops the succeeded prefix and returns the position of its last delivery and its length. The position slice is valid until the
// next call of any method.
func (w *Window) Advance() (position []byte, count int) {
	for count < w.ring.len && w.ring.at(w.ring.base+uint64(count)).state == settled {
		count++
	}
	if count == 0 {
		return nil, 0
	}
	w.last = append(w.last[:0], w.ring.position(w.ring.base+uint64(count)-1)...)
	w.ring.drop(count)
	return w.last, count
}

// Durable frees the places of deliveries whose position has become durable.
func (w *Window) Durable(count int) { w.volatile -= count }

// Volatile is the number of deliveries beyond the durable position, settled or not.
func (w *Window) Volatile() int { return w.volatile }

// Unresolved is the number of deliveries that have not succeeded.
func (w *Window) Unresolved() int { return w.open }

// Due returns the positions whose backoff is over; the source is to be asked for them again. They stay awaited until they arrive.
func (w *Window) Due(now vtime.Mono) [][]byte {
	if len(w.retries) == 0 {
		return nil
	}
	var out [][]byte
	kept := w.retries[:0]
	for _, n := range w.retries {
		if !w.ring.holds(n) {
			continue
		}
		// A redelivery is recognized by its position, so two with the same one take turns.
		t := w.trouble[n]
		if _, taken := w.rejected[string(w.ring.position(n))]; taken && !now.Before(t.retryAt) {
			t.retryAt = now.Add(max(w.retry.Min, time.Millisecond))
		}
		if now.Before(t.retryAt) {
			kept = append(kept, n)
			continue
		}
		w.ring.at(n).state = awaiting
		position := append([]byte(nil), w.ring.position(n)...)
		w.rejected[string(position)] = n
		out = append(out, position)
	}
	w.retries = kept
	return out
}

// NextDue is the earliest end of a backoff; ok is false when nothing waits for one.
func (w *Window) NextDue() (at vtime.Mono, ok bool) {
	for _, n := range w.retries {
		if !w.ring.holds(n) {
			continue
		}
		if t := w.trouble[n]; !ok || t.retryAt.Before(at) {
			at, ok = t.retryAt, true
		}
	}
	return at, ok
}

// Oldest describes the delivery that holds the position back.
type Oldest struct {
	Position []byte
	Attempts int
	Reason   error
	// Blocked reports whether it failed BlockedAfter times on row errors.
	Blocked bool
	// failedAt is the time of its last failure.
	failedAt vtime.Mono
	// outlivedAt is when the attempt in flight has lasted clearly longer than any that failed, or zero.
	outlivedAt vtime.Mono
}

// Blocks is Blocked, unless the failure seems to be repaired: the pipeline was changed after the last
// failure, at changedAt, and the attempt in flight has outlasted the failed ones. Its rows may then wait
// a long time for a flush or a commit. Without a change, a slow attempt may be only backpressure.
func (o Oldest) Blocks(now, changedAt vtime.Mono) bool {
	outlived := o.outlivedAt != vtime.Mono{} && !now.Before(o.outlivedAt)
	repaired := outlived && o.failedAt.Before(changedAt)
	return o.Blocked && !repaired
}

// Oldest gives the oldest delivery that has not succeeded; ok is false when there is none.
func (w *Window) Oldest() (o Oldest, ok bool) {
	for n := w.ring.base; w.ring.holds(n); n++ {
		if w.ring.at(n).state == settled {
			continue
		}
		t := w.trouble[n]
		if t == nil {
			return Oldest{}, true
		}
		o = Oldest{
			Position: append([]byte(nil), w.ring.position(n)...), Attempts: t.attempts, Reason: t.reason,
			Blocked: t.rowErrors >= BlockedAfter, failedAt: t.failedAt,
		}
		if w.ring.at(n).state == sealed {
			o.outlivedAt = t.retryAt.Add(2*t.slowest + failureGrace)
		}
		return o, true
	}
	return Oldest{}, false
}

// Reset drops every delivery without judging it: its epoch ended. Tokens handed out before resolve nothing any more.
func (w *Window) Reset() {
	w.ring.drop(w.ring.len)
	w.volatile, w.open = 0, 0
	w.retries, w.given, w.ended = nil, nil, nil
	clear(w.trouble)
	clear(w.rejected)
	clear(w.invalid)
	clear(w.unapplied)
	w.live, w.unappliedParts = nil, 0
}
