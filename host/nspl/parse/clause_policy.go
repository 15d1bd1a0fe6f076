// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

var messagePolicies = []choice[ast.Policy]{
	{"WARN", ast.PolicyWarn}, {"IGNORE", ast.PolicyIgnore}, {"LOG", ast.PolicyLog}, {"SEND TO", ast.PolicySendTo},
}

var generalPolicies = []choice[ast.Policy]{{"IGNORE", ast.PolicyIgnore}, {"LOG", ast.PolicyLog}}

// messagePolicy parses [ON MESSAGE ERROR (WARN | IGNORE | LOG | SEND TO relay SET ..)].
func (p *parser) messagePolicy() ast.MessagePolicy {
	start := p.tok.Span.Offset
	if !p.acceptOn("MESSAGE ERROR") {
		return ast.MessagePolicy{Omitted: true}
	}
	m := ast.MessagePolicy{Policy: choose(p, messagePolicies)}
	if m.Policy == ast.PolicySendTo {
		m.To = p.named(ident.KindRelay)
		p.expect("SET")
		m.Set = p.assignments()
	}
	m.Node = p.from(start)
	return m
}

// generalPolicy parses [ON GENERAL ERROR (IGNORE | LOG)].
func (p *parser) generalPolicy() ast.GeneralPolicy {
	start := p.tok.Span.Offset
	p.note("SEND", "SEND TO belongs to ON MESSAGE ERROR; a general error has no record to send")
	if !p.acceptOn("GENERAL ERROR") {
		return ast.GeneralPolicy{Omitted: true}
	}
	p.note("WARN", "WARN skips a failed row, so it belongs to ON MESSAGE ERROR")
	g := ast.GeneralPolicy{Policy: choose(p, generalPolicies)}
	g.Node = p.from(start)
	return g
}

// retry parses [RETRY POLICY BACKOFF duration MAX duration].
func (p *parser) retry() ast.Retry {
	start := p.tok.Span.Offset
	if !p.accept("RETRY POLICY BACKOFF") {
		return ast.Retry{}
	}
	r := ast.Retry{Backoff: p.duration("the backoff")}
	p.expect("MAX")
	r.Max = p.duration("the maximum backoff")
	r.Node = p.from(start)
	return r
}

// ackTail parses [ACK TIMEOUT duration] and the retry policy.
func (p *parser) ackTail() ast.AckTail {
	start := p.tok.Span.Offset
	var a ast.AckTail
	if p.accept("ACK TIMEOUT") {
		a.Timeout = p.duration("the acknowledgement timeout")
	}
	a.Retry = p.retry()
	a.Node = p.from(start)
	return a
}

var rejectedPolicies = []choice[ast.RejectedPolicy]{{"PRESERVE", ast.RejectedPreserve}, {"RESET", ast.RejectedReset}}

// guestTails are the clauses after the last route; the value says whether it is the first of them.
var guestTails = []choice[bool]{{"ON REJECTED STATE", true}, {"ON GLOBAL ERROR", false}}

// guestPolicies reads [ON REJECTED STATE (PRESERVE|RESET)] ON GLOBAL ERROR (IGNORE|LOG).
func (p *parser) guestPolicies(s *ast.GuestPolicies) {
	const last = "ON GLOBAL ERROR IGNORE or LOG is required at the end"
	p.note("MESSAGE", "a route has one ON MESSAGE ERROR; ON REJECTED STATE and ON GLOBAL ERROR follow the last route")
	p.note("GENERAL", "a WASM processor has ON GLOBAL ERROR")
	p.note("SEND", "SEND TO belongs to ON MESSAGE ERROR; a global error has no record to send")
	start := p.tok.Span.Offset
	rejected := false
	p.advising(last, func() { rejected = choose(p, guestTails) })
	if rejected {
		p.note("TO", "put ON REJECTED STATE after the last route")
		p.advising("PRESERVE keeps state that the guest rejects; RESET discards it", func() {
			s.OnRejected = choose(p, rejectedPolicies)
		})
		start = p.tok.Span.Offset
		p.advising(last, func() { p.expect("ON GLOBAL ERROR") })
	}
	s.OnGlobal.Policy = choose(p, generalPolicies)
	s.OnGlobal.Node = p.from(start)
	p.note("TO", "put routes before ON REJECTED STATE and ON GLOBAL ERROR")
	p.note("ON", "ON GLOBAL ERROR is the last clause; put ON REJECTED STATE before it")
}
