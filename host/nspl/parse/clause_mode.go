// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// mode parses what follows MODE, up to the window of ACK PARALLEL.
func (p *parser) mode(modes []descriptor.Mode) descriptor.Mode {
	// ACK is a prefix of the windowed modes, so with both in the list the window is an optional suffix.
	plainAck := slices.Contains(modes, descriptor.Ack)
	var table []choice[descriptor.Mode]
	for _, mode := range modes {
		if !plainAck || !ast.Windowed(mode) {
			table = append(table, choice[descriptor.Mode]{string(mode), mode})
		}
	}
	switch mode := choose(p, table); {
	case mode == descriptor.Ack && slices.Contains(modes, descriptor.AckParallel) && p.accept("PARALLEL"):
		return descriptor.AckParallel
	case mode == descriptor.Ack && slices.Contains(modes, descriptor.AckSequential) && p.accept("SEQUENTIAL"):
		return descriptor.AckSequential
	default:
		return mode
	}
}

// prefixedMode parses what follows MODE in a sink, up to the window of ACK PARALLEL. If the sink
// has prefixes, a windowed mode needs one, unless anySink is set. A prefix alone leaves the mode empty.
func (p *parser) prefixedMode(
	prefixes []ast.ModePrefix, modes []descriptor.Mode, anySink bool,
) (ast.ModePrefix, descriptor.Mode) {
	var prefix ast.ModePrefix
	switch jetStream := slices.Contains(prefixes, ast.JetStream); {
	case (anySink || p.is("EXACTLY")) && p.accept(string(descriptor.ExactlyOnce)):
		return "", descriptor.ExactlyOnce // also for a sink without it, so that the check can explain
	case jetStream && p.accept("JETSTREAM"):
		prefix = ast.JetStream
	case slices.Contains(prefixes, ast.QOS0) && p.accept("QOS"):
		level := p.number()
		if level.Value > 2 {
			p.refuse(fault.SyntaxNumber, level.Span, "QOS is out of range", "write QOS 0, QOS 1 or QOS 2")
		}
		prefix = [...]ast.ModePrefix{ast.QOS0, ast.QOS1, ast.QOS2}[level.Value]
	case len(prefixes) == 0 || anySink:
		return "", p.mode(modes)
	case jetStream && p.accept("NO_ACK"):
		return "", descriptor.NoAck
	default:
		p.advising("write MODE "+string(prefixes[0])+" ACK PARALLEL MAX n", p.fail)
	}
	if prefix == ast.QOS0 {
		return prefix, descriptor.NoAck
	}
	p.expected.add("ACK", groupNone)
	if !p.is("ACK") || strings.EqualFold(lex.Next(p.src, p.tok.Span.End()).Text, "TIMEOUT") {
		return prefix, ""
	}
	return prefix, p.mode([]descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential})
}

// sinkMode parses what follows the keywords of a sink's mode, which is empty if it was omitted.
func (p *parser) sinkMode(prefix ast.ModePrefix, mode descriptor.Mode, modes []descriptor.Mode) ast.SinkMode {
	m := ast.SinkMode{Prefix: prefix, Mode: mode}
	if mode == descriptor.AckParallel {
		p.expect("MAX")
		m.MaxParallel = p.count("PARALLEL MAX")
	}
	timed := ast.Windowed(mode) || mode == descriptor.ExactlyOnce
	if (timed || mode == "" && slices.ContainsFunc(modes, ast.Windowed)) && p.accept("ACK TIMEOUT") {
		m.AckTimeout = p.duration("the acknowledgement timeout")
	}
	m.Retry = p.retry()
	return m
}

var (
	quiesceWords = map[descriptor.Quiesce]string{
		descriptor.Suspend: "SUSPEND", descriptor.Drop: "DROP", descriptor.Reject: "REJECT RETRY AFTER",
		descriptor.Buffer: "BUFFER MAX SIZE", descriptor.BufferOverflow: "BUFFER MAX SIZE",
	}
	overflowSides = []choice[bool]{{"OLDEST", true}, {"NEWEST", false}}
)

// quiesce parses what follows ON QUIESCE.
func (p *parser) quiesce(modes []descriptor.Quiesce) ast.Quiesce {
	start := p.tok.Span.Offset
	table := []choice[descriptor.Quiesce]{{"SUSPEND", descriptor.Suspend}}
	if len(modes) > 0 {
		table = nil
	}
	for _, mode := range modes {
		if mode != descriptor.BufferOverflow || !slices.Contains(modes, descriptor.Buffer) {
			table = append(table, choice[descriptor.Quiesce]{quiesceWords[mode], mode})
		}
	}
	q := ast.Quiesce{Mode: choose(p, table)}
	switch q.Mode {
	case descriptor.Reject:
		q.RetryAfter = p.duration("RETRY AFTER")
	case descriptor.Buffer, descriptor.BufferOverflow:
		q.MaxSize = p.size()
		if slices.Contains(modes, descriptor.BufferOverflow) && p.acceptOn("OVERFLOW DROP") {
			q.Mode, q.DropOldest = descriptor.BufferOverflow, choose(p, overflowSides)
		} else if q.Mode == descriptor.BufferOverflow {
			p.advising("say what a full buffer loses: ON OVERFLOW DROP OLDEST or NEWEST", p.fail)
		}
	}
	q.Node = p.from(start)
	return q
}
