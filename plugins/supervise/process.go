// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// Bounds of the host's patience.
const (
	startTimeout = 20 * time.Second
	callTimeout  = 10 * time.Second
	pingEvery    = 5 * time.Second
)

// process drives the machine of one connector process. Its run goroutine is the only one that steps the machine.
type process struct {
	kind      string
	domain    ident.Domain // empty if several domains share the process
	directory *directory
	options   *Options
	configure *pluginv1.ConfigureRequest
	log       *slog.Logger
	secrets   *Secrets

	events *mailbox[occurrence]
	idle   *osclock.Alarm // fires when the process may have become unused
	done   chan struct{}  // closed by the pool

	// owned by run
	m        machine
	link     *link
	alarm    *osclock.Alarm
	armed    bool
	aborting context.CancelFunc // of the launch under way
	workers  sync.WaitGroup
	// killReason is why the current incarnation is being killed, if it is.
	killReason string

	mu struct {
		sync.Mutex
		up       *link
		ended    bool
		sessions map[attached]struct{}
		status   Status
		// idleTimeout is how long the process is kept without a session.
		idleTimeout time.Duration
	}
}

// attached is what a session hears of its process; calls do not block.
type attached interface {
	up(*link)
	// down says that an incarnation is gone. notStarted is the reason when there was none: its start failed.
	down(l *link, reason string, notStarted error)
	// ended says that there will be no further incarnation.
	ended()
}

type occurrence struct {
	e      event
	link   *link  // evStarted; evExited and evCut: whose
	reason string // evStartFailed, evExited, evCut
	err    error  // evStartFailed
}

// Status is one connector process for `nervix status`.
type Status struct {
	Kind string
	// Domain is empty if the process serves several domains, or if the kind has no process.
	Domain ident.Domain
	// Version is that of the running build, or else of the installed one.
	Version string
	// Memory is the resident memory in bytes, without files, shared memory and child processes.
	Memory   int64
	PID      int
	State    string
	Restarts int
	// Reason is the last failure and LastLines the last output of the incarnation that failed, or failed to start. The State `retrying`
	// says that the last start failed and is tried again; `failed` that no session waits for another, so that the next one tries at once.
	Reason    string
	LastLines []string
}

func newProcess(kind string, domain ident.Domain, d *directory, o *Options) *process {
	p := &process{
		kind: kind, domain: domain, directory: d, options: o, secrets: o.Secrets, log: labeled(o.Log, kind, domain),
		m: machine{grace: o.stopGrace, dumpGrace: o.dumpGrace},
		configure: &pluginv1.ConfigureRequest{
			FileRoot: o.FileRoot, MaxBodyBytes: uint64(o.MaxBodyBytes), BatchBytes: uint64(o.BatchBytes),
			BatchRows: uint32(o.BatchRows), PrivateFolders: o.Private, Notices: true, LogLevel: int32(levelOf(o.Log)),
		},
		events: newMailbox[occurrence](), done: make(chan struct{}),
		alarm: osclock.NewAlarm(time.Hour), idle: osclock.NewAlarm(time.Hour),
	}
	p.alarm.Stop()
	p.idle.Stop()
	p.mu.sessions = make(map[attached]struct{})
	p.mu.status = Status{Kind: kind, Domain: domain, State: idle.String()}
	p.mu.idleTimeout = o.idleTimeout
	return p
}

func (p *process) post(o occurrence) { p.events.put(o) }

// attach adds a session and wakes the process.
func (p *process) attach(s attached) {
	if p.join(s) {
		p.post(occurrence{e: evWanted})
	}
}

// join tells the session what is up under the lock: after it the end of that incarnation might be told first.
func (p *process) join(s attached) (lives bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.sessions[s] = struct{}{}
	if p.mu.ended {
		s.ended()
		return false
	}
	if p.mu.up != nil {
		s.up(p.mu.up)
	}
	return true
}

func (p *process) detach(s attached) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.mu.sessions, s)
	p.idle.Reset(p.mu.idleTimeout)
}

// armIdle restarts the time after which an unused process is stopped.
func (p *process) armIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle.Reset(p.mu.idleTimeout)
}

func (p *process) setIdleTimeout(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.idleTimeout = d
	p.idle.Reset(d)
}

// runsOtherThan reports whether an incarnation is up, and is of another build than c.
func (p *process) runsOtherThan(c Installed) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.up != nil && p.mu.up.terms.SHA256 != c.Descriptor.SHA256
}

func (p *process) wanted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.mu.sessions) > 0
}

func (p *process) status() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.mu.status
	s.Reason, s.LastLines = p.secrets.Redact(s.Reason), slices.Clone(s.LastLines)
	for i, line := range s.LastLines {
		s.LastLines[i] = p.secrets.Redact(line)
	}
	return s
}

// run steps the machine until it has ended. It stops an unused process if retire returns true.
func (p *process) run(retire func() bool) {
	var spare []occurrence
	for p.m.state != stopped {
		select {
		case <-p.events.notice:
			batch := p.events.take(spare)
			for _, o := range batch {
				p.handle(o)
			}
			spare = batch
		case <-p.alarm.C():
			if p.armed {
				p.armed = false
				p.handle(occurrence{e: evTimer})
			}
		case <-p.idle.C():
			if retire() {
				p.handle(occurrence{e: evStop})
			}
		}
	}
	p.events.close()
	p.alarm.Stop()
	p.idle.Stop()
	p.workers.Wait()
}

func (p *process) handle(o occurrence) {
	if (o.e == evExited || o.e == evCut) && o.link != p.link {
		return // of an incarnation that is over
	}
	if o.e == evTimer && (p.m.state == waiting || p.m.state == retrying) && !p.wanted() {
		o.e = evUnwanted
	}
	effects, ok := p.m.step(o.e)
	if !ok {
		p.log.Error("connector supervision: unexpected event", "state", p.m.state.String(), "event", o.e.String())
		return
	}
	switch {
	case o.e == evStarted:
		p.link, p.killReason = o.link, ""
	case o.e == evCut && len(effects) == 0:
		return // it is being killed already, or has ended
	case o.e == evCut:
		p.killReason = o.reason
	case o.e == evExited && p.killReason != "":
		o.reason = "the node killed it: " + p.killReason
	}
	p.note(o)
	for _, fx := range effects {
		p.perform(fx, o)
	}
}

// note keeps the status and logs changes.
func (p *process) note(o occurrence) {
	p.mu.Lock()
	s := &p.mu.status
	s.State, s.Restarts = p.m.state.String(), p.m.restarts
	switch o.e {
	case evStarted:
		s.PID, s.Version = o.link.running.PID(), o.link.terms.Version
	case evStartFailed:
		s.Reason, s.PID, s.LastLines = o.reason, 0, saidBefore(o.err)
	case evCut:
		s.Reason = o.reason
	case evExited:
		s.Reason, s.PID, s.LastLines = o.reason, 0, p.link.running.LastLines()
	}
	p.mu.Unlock()
	switch o.e {
	case evStarted:
		p.log.Info("connector started", "pid", o.link.running.PID())
	case evStartFailed:
		if p.m.state != stopped { // else its start was called off
			p.log.Error("connector could not be started", "reason", o.reason, "last_lines", saidBefore(o.err))
		}
	case evCut:
		p.log.Error("killing the connector", "reason", o.reason)
	case evExited:
		if p.m.state == stopped {
			p.log.Info("connector stopped", "reason", o.reason)
		} else {
			p.log.Error("connector ended", "reason", o.reason, "last_lines", p.link.running.LastLines())
		}
	}
}

func (p *process) perform(fx effect, o occurrence) {
	switch fx {
	case fxStart:
		p.launch()
	case fxUp:
		p.announceUp()
	case fxDown:
		p.announceDown(o)
	case fxArm:
		p.alarm.Reset(p.m.timer)
		p.armed = true
	case fxDisarm:
		p.alarm.Stop()
		p.armed = false
	case fxAsk:
		p.ask()
	case fxQuit:
		p.link.running.Quit()
	case fxTerm:
		p.link.running.Terminate()
	case fxKill:
		if p.link != nil {
			p.link.running.Kill()
		} else if p.aborting != nil {
			p.aborting()
		}
	case fxEnded:
		p.announceEnd()
	}
}

// kill is for a host that cannot wait any longer; the machine hears of it as the end of the process.
func (p *process) kill() {
	p.mu.Lock()
	up := p.mu.up
	p.mu.Unlock()
	if up != nil {
		up.running.Kill()
	}
}

// ask requests the orderly end; the machine's timers bound it.
func (p *process) ask() {
	l := p.link
	p.workers.Go(func() {
		ctx, cancel := osclock.WithTimeout(context.Background(), p.options.stopGrace)
		defer cancel()
		_, _ = l.control.Stop(ctx, &pluginv1.StopRequest{})
		_ = l.conn.Close() // the SDK exits when the data socket ends
	})
}

func (p *process) announceUp() {
	p.mu.Lock()
	p.mu.up = p.link
	list := p.listLocked()
	p.mu.Unlock()
	for _, s := range list {
		s.up(p.link)
	}
}

func (p *process) announceDown(o occurrence) {
	p.mu.Lock()
	p.mu.up = nil
	list := p.listLocked()
	p.mu.Unlock()
	if p.m.state == stopped {
		o.err = nil // the start was canceled; that everything ended is told next
	}
	for _, s := range list {
		s.down(p.link, o.reason, o.err)
	}
}

func (p *process) announceEnd() {
	p.mu.Lock()
	p.mu.ended = true
	list := p.listLocked()
	p.mu.Unlock()
	for _, s := range list {
		s.ended()
	}
}

func (p *process) listLocked() []attached {
	return slices.Collect(maps.Keys(p.mu.sessions))
}
