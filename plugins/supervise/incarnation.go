// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/status"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// launch starts an incarnation on a goroutine that reports its start and its end to the machine.
func (p *process) launch() {
	deadline := osclock.After(p.options.startTimeout)
	ctx, cancel := osclock.WithTimeout(context.Background(), p.options.startTimeout)
	p.aborting = cancel
	p.link = nil
	p.workers.Go(func() {
		defer cancel()
		l, err := p.start(ctx, deadline)
		if err != nil {
			p.post(occurrence{e: evStartFailed, reason: err.Error(), err: err})
			return
		}
		p.post(occurrence{e: evStarted, link: l})

		life, end := context.WithCancel(context.Background())
		if !l.debugged {
			p.workers.Go(func() { p.ping(life, l) })
		}
		if p.options.MemoryLimit > 0 && l.running.PID() != 0 {
			p.workers.Go(func() { p.watchMemory(life, l) })
		}
		<-l.running.Exited()
		end()
		p.bury(l)
		p.post(occurrence{e: evExited, link: l, reason: l.running.Reason()})
	})
}

// start launches and configures the build that is installed now. ctx ends at deadline, or when the start is
// canceled. After an error, nothing is left running.
func (p *process) start(ctx context.Context, deadline osclock.Deadline) (*link, error) {
	c := p.directory.reread(p.kind)
	c.Domain = p.domain
	if p.options.MemoryLimit > 0 {
		c = withHeapLimit(c, p.options.MemoryLimit)
	}
	r, err := p.attachOrLaunch(ctx, c)
	if err != nil {
		if deadline.Left() <= 0 && fault.CodeOf(err) == fault.PluginStart {
			err = p.timeoutFault(c, saidBefore(err))
		}
		return nil, err
	}

	var l *link
	l = newLink(r, p.options.MaxBodyBytes, func(reason string) { p.post(occurrence{e: evCut, link: l, reason: reason}) })
	l.terms = &c.Descriptor
	l.control = secretControl{l.control, p.secrets, l.terms}
	p.workers.Go(l.read)
	if err := p.configureLink(ctx, l); err != nil {
		late := deadline.Left() <= 0 && fault.CodeOf(err) == ""
		r.Kill()
		p.bury(l)
		if late {
			return nil, p.timeoutFault(c, r.LastLines())
		}
		return nil, configureFault(c, r, err)
	}
	return l, nil
}

// attachOrLaunch prefers a debuggee that waits in the connector directory to a new process.
func (p *process) attachOrLaunch(ctx context.Context, c Installed) (Running, error) {
	if p.options.Directory != "" && c.DescriptorPath != "" {
		d, err := attachDebuggee(ctx, p.options.Directory, p.kind)
		if err == nil {
			p.log.Warn("attached to a connector that was started by hand; its calls have no timeouts", "pid", d.pid)
			return d, nil
		}
		if !errors.Is(err, errNoDebuggee) {
			p.log.Warn("cannot attach to the waiting connector; starting the installed one", "error", err)
		}
	}
	return cmp.Or(c.Launcher, p.options.Launcher).Launch(ctx, c)
}

// bury waits for the end of an incarnation and of its reading goroutine.
func (p *process) bury(l *link) {
	<-l.running.Exited()
	_ = l.conn.Close()
	<-l.done
	l.running.Release()
}

// configureLink makes the first call and compares capabilities with the descriptor.
func (p *process) configureLink(ctx context.Context, l *link) error {
	reply, err := l.control.Configure(ctx, p.configure)
	if err != nil {
		return err
	}
	l.leases, l.sinkControl = reply.GetLeases(), reply.GetSinkControl()
	d := l.terms
	if reply.GetKind() != d.Kind || reply.GetSource() != (d.Source != nil) || reply.GetSink() != (d.Sink != nil) {
		return fault.New(fault.PluginDescriptor, "supervise.configure", ident.Ref{},
			"connector "+d.Kind+" has capabilities that differ from its descriptor", nil)
	}
	return nil
}

// configureFault explains why a process is not used although it has printed its handshake. It is called
// after the process has ended.
func configureFault(c Installed, r Running, err error) error {
	switch {
	case fault.CodeOf(err) != "":
		return err
	case broken(err) && r.Killed():
		err = withOutput(fmt.Errorf("cannot connect to its control service, which needs a certificate for the name "+
			"localhost in its handshake line, and must trust the one in $%s: %s",
			pluginv1.HostCertificateVariable, status.Convert(err).Message()), r.LastLines())
	case broken(err):
		err = withOutput(fmt.Errorf("it exited immediately after starting (%s)", r.Reason()), r.LastLines())
	}
	return fault.New(fault.PluginStart, "supervise.configure", ident.Ref{}, "connector "+c.Descriptor.Kind+": "+c.Path, err)
}

// timeoutFault returns the error for a process that was not ready in time. lines is its last output.
func (p *process) timeoutFault(c Installed, lines []string) error {
	err := fmt.Errorf("it was not ready within %s and was killed; try again if the machine is short of CPU, memory "+
		"or disk bandwidth, and otherwise check that the program is a connector and does not block at startup",
		p.options.startTimeout)
	return fault.New(fault.PluginStart, "supervise.launch", ident.Ref{},
		"connector "+p.kind+": "+c.Path, withOutput(err, lines))
}

// ping has an incarnation killed if it hangs, or lives on without one of its sockets. It returns when ctx ends.
func (p *process) ping(ctx context.Context, l *link) {
	closed := "" // the socket that was closed at the previous ping; a crashing process has until the next to exit
	for range osclock.Ticks(ctx, p.options.pingEvery) {
		if closed != "" {
			l.cut("it closed its " + closed + " socket and did not exit")
			return
		}
		call, cancel := osclock.WithTimeout(ctx, p.options.pingTimeout)
		_, err := l.control.Ping(call, &pluginv1.PingRequest{})
		timedOut := call.Err() != nil
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && (timedOut || !broken(err)):
			l.cut("no response to a ping within " + p.options.pingTimeout.String())
			return
		case l.over():
			closed = "data"
		case err != nil:
			closed = "control"
		}
	}
}
