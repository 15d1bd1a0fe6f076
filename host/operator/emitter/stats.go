// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// Observation is a copy of what an emitter knows about itself. It holds no payload.
type Observation struct {
	// Status is OK or ERROR; Detail says why.
	Status string
	Detail string
	// Opened reports that the sink has been open at some time.
	Opened bool
	// Refused reports that the sink could not be opened and does not expect a retry to help.
	Refused bool
	// Transient is the last failure of the sink, empty when there is none.
	Transient string
	// Rejecting is set while the sink rejects every row, and has the last reason. Rows keep moving, so
	// it is independent of Status.
	Rejecting string
	// SinkWarnings has the sink's problems that do not stop its writes. It must not be modified.
	SinkWarnings []string
	// Backoff is the pause before the next attempt and Wait what is left of it. Both are 0 without one.
	Backoff, Wait time.Duration
	// Failures counts how often an attempt has failed or the sink was lost.
	Failures uint64
	// Waiting is how long a sink that reports no error has accepted nothing, as of its last response.
	Waiting time.Duration
	// Hanging means that the sink has been silent for much longer than any of its recent writes took.
	Hanging bool
	// Emitted counts confirmed payloads, Flushes completed flushes, Attempts publish calls, Held payloads without an answer.
	Emitted, Flushes, Attempts, Held uint64
	Filtered                         uint64
	// Inputs counts what each input brought.
	Inputs []runtime.Passed
	// Rejected counts rows that did not get out, by reason.
	Rejected map[string]uint64
	// Clients is zero unless the emitter is TO CLIENT.
	Clients ClientStats
	// Verified reports that the open sink has a commit token of this emitter. Lapse is the first
	// event that may have repeated rows. Both are zero without MODE EXACTLY ONCE.
	Verified bool
	Lapse    string
	// Pending is zero unless changes are pending. Retrying is set while RetryPending is at work.
	Pending  PendingChanges
	Retrying bool
	// Queued counts the rows in the queue. Unwritten adds those that only a pause has left with the emitter.
	Queued, Unwritten uint64
	// QueueLoading means that the stored queue has not been read yet, so that both omit it.
	QueueLoading bool
	// Stalled means that rows have waited for seconds for a sink that fails or hangs.
	Stalled bool
	// Slow means that the current or the last flush has taken a second.
	Slow bool
	// InDoubt means that a successor would need the sink to learn the outcome of a commit.
	InDoubt bool

	failing bool
}

type stats struct {
	mu sync.Mutex
	o  Observation
	// active expires shortly after the last completed flush. It bridges the moment in which the
	// next rows have not reached the emitter yet.
	active  osclock.Deadline
	silence silence
	// retry is the end of o.Backoff.
	retry osclock.Deadline

	// rejectedRun counts the payloads rejected since the last attempt of which the sink accepted any.
	rejectedRun uint64

	failures    uint64
	lastFailure string

	latencies Latencies
}

// Observe copies the state.
func (e *Emitter) Observe() Observation {
	e.stats.mu.Lock()
	defer e.stats.mu.Unlock()
	o, c := e.stats.o, e.Base.Counts()
	o.Inputs, o.Rejected = c.Received, c.Rejected
	once := e.once.read()
	o.Verified, o.Lapse = once.verified, once.lapse
	pending := e.pending.read()
	o.Pending, o.Retrying = pending.PendingChanges, pending.requested
	o.Failures = e.stats.failures
	o.Wait = min(o.Backoff, max(e.stats.retry.Left(), 0))
	diversion := e.diversion.read()
	queue := e.queue.read()
	o.QueueLoading = e.queue != nil && !queue.loaded
	o.Queued, o.Stalled, o.InDoubt = queue.rows, diversion.stalled, once.inDoubt
	o.Slow = diversion.slow
	o.Unwritten = o.Queued
	if diversion.holding {
		o.Unwritten = o.Held + once.deferredRows
	}
	o.Hanging = o.Held > 0 && e.stats.silence.hanging(osclock.Mono())
	return o
}

// Counts has what the sink confirmed as its one output.
func (e *Emitter) Counts() runtime.Counts {
	o := e.Observe()
	c := runtime.Counts{
		Received: o.Inputs, Sent: []runtime.Passed{{Rows: o.Emitted, Batches: o.Flushes}}, Filtered: o.Filtered,
		Rejected: o.Rejected,
	}
	c.Warned, c.LastWarning = e.Warnings().Read()
	return c
}

// Failures returns how often the sink has failed, and the last reason. Recovery clears neither.
// Backpressure and rejected rows do not count.
func (e *Emitter) Failures() (count uint64, lastReason string) {
	e.stats.mu.Lock()
	defer e.stats.mu.Unlock()
	return e.stats.failures, e.stats.lastFailure
}

func (s *stats) holding() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.o.Held
}

func (s *stats) flushes() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.o.Flushes
}

// health reports whether the sink has an error, and whether it has been silent for unusually long.
func (s *stats) health() (failing, hanging bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.o.Failing(), s.silence.hanging(osclock.Mono())
}

func (s *stats) hold(n uint64) {
	s.mu.Lock()
	s.o.Held = n
	s.mu.Unlock()
}

func (s *stats) collected(filtered, kept int) {
	s.mu.Lock()
	s.o.Held += uint64(kept)
	s.o.Filtered += uint64(filtered)
	s.mu.Unlock()
}

func (s *stats) publishing(now vtime.Mono) {
	s.mu.Lock()
	s.o.Attempts++
	s.silence.begin(now)
	s.mu.Unlock()
}

func (s *stats) attemptEnded(outcome attemptOutcome) {
	s.mu.Lock()
	s.silence.end(osclock.Mono(), outcome)
	s.mu.Unlock()
}

func (s *stats) completed(rows int) {
	s.mu.Lock()
	s.o.Emitted += uint64(rows)
	s.o.Flushes++
	s.o.Held, s.o.Waiting, s.active = s.o.Held-min(s.o.Held, uint64(rows)), 0, osclock.After(100*time.Millisecond)
	s.setHealthy()
	s.mu.Unlock()
}

// setHealthy clears the last error. The caller holds s.mu.
func (s *stats) setHealthy() {
	s.o.Status, s.o.Detail, s.o.Transient, s.o.Backoff, s.o.failing = "OK", "", "", 0, false
}

// retried counts pending changes that have been written.
func (s *stats) retried(rows int) {
	s.mu.Lock()
	s.o.Emitted += uint64(rows)
	s.mu.Unlock()
}

// failingRun is the number of consecutive rejections from which a sink counts as failing.
const failingRun = 3

// answered updates Observation.Rejecting with the answers to one attempt.
func (s *stats) answered(answers []connector.SinkAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range answers {
		if a.Rejected == "" {
			s.rejectedRun, s.o.Rejecting = 0, ""
			return
		}
		s.rejectedRun += a.LastID - a.FirstID + 1
	}
	if len(answers) > 0 && s.rejectedRun >= failingRun {
		s.o.Rejecting = "failing: the sink rejects every row; the last reason: " + answers[len(answers)-1].Rejected
	}
}

// staged records a flush that the sink has accepted but not committed.
func (s *stats) staged() {
	s.mu.Lock()
	s.setHealthy()
	s.o.Waiting = 0
	s.mu.Unlock()
}

const unanswered = "waiting for the destination to accept rows"

// Failing reports whether the sink has an error, as opposed to waiting for a slow destination.
func (o Observation) Failing() bool { return o.failing }

// Delivering reports whether the emitter is writing rows to a sink that may be slow but has no
// error, so that a drain gains from waiting longer.
func (e *Emitter) Delivering() bool {
	s := &e.stats
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.clients != nil { // rows also wait for a consumer that is absent or never responds
		return s.active.Left() > 0
	}
	return !s.o.Failing() && (s.o.Held > 0 || s.active.Left() > 0)
}

// stalledAfter is how long a sink may accept nothing before the emitter's status shows it.
const stalledAfter = 5 * time.Second

// waited records an attempt that the sink spent waiting for its destination.
func (s *stats) waited(took time.Duration, progress bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.o.Waiting += took
	switch {
	case progress:
		s.setHealthy()
		s.o.Waiting = 0
	case s.o.Waiting >= stalledAfter:
		s.o.Status, s.o.Detail, s.o.Transient, s.o.Backoff = "ERROR", unanswered, unanswered, 0
		s.o.failing = false
	}
}

func (s *stats) failed(cause error, wait time.Duration) {
	s.mu.Lock()
	s.o.Status, s.o.Backoff, s.retry = "ERROR", wait, osclock.After(wait)
	s.o.Detail, s.o.failing = unanswered, cause != nil
	if cause != nil {
		s.o.Detail = cause.Error()
		s.failures++
		s.lastFailure = s.o.Detail
	}
	s.o.Transient = s.o.Detail
	s.mu.Unlock()
}

func (s *stats) opened() {
	s.mu.Lock()
	s.o.Opened = true
	s.setHealthy()
	s.mu.Unlock()
}

func (s *stats) setRefused(refused bool) {
	s.mu.Lock()
	s.o.Refused = refused
	s.mu.Unlock()
}

// lost records why the sink is closed. Without a new backoff, the active one is kept.
func (s *stats) lost(detail string, backoff time.Duration) {
	s.mu.Lock()
	s.o.Status, s.o.Detail, s.o.Transient = "ERROR", detail, detail
	s.o.failing = true
	s.failures++
	s.lastFailure = detail
	if backoff > 0 {
		s.o.Backoff, s.retry = backoff, osclock.After(backoff)
	}
	s.mu.Unlock()
}
