// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// mode parses what follows MODE, up to the number of ACK PARALLEL MAX.
func (p *parser) mode(modes []descriptor.Mode) descriptor.Mode {
	// ACK is a prefix of the windowed modes, so with both in the list the window is an optional suffix.
	plainAck := slices.Contains(modes, descriptor.Ack)
	var table []choice[descriptor.Mode]
	for _, mode := range modes {
		switch {
		case plainAck && ast.Windowed(mode):
		case mode == descriptor.AckParallel:
			table = append(table, choice[descriptor.Mode]{string(mode) + " MAX", mode})
		default:
			table = append(table, choice[descriptor.Mode]{string(mode), mode})
		}
	}
	switch mode := choose(p, table); {
	case mode == descriptor.Ack && slices.Contains(modes, descriptor.AckParallel) && p.accept("PARALLEL MAX"):
		return descriptor.AckParallel
	case mode == descriptor.Ack && slices.Contains(modes, descriptor.AckSequential) && p.accept("SEQUENTIAL"):
		return descriptor.AckSequential
	default:
		return mode
	}
}

// sinkMode parses what follows the keywords of a sink's mode, which is empty if it was omitted.
func (p *parser) sinkMode(mode descriptor.Mode, modes []descriptor.Mode) ast.SinkMode {
	m := ast.SinkMode{Mode: mode}
	if mode == descriptor.AckParallel {
		m.MaxParallel = p.count("PARALLEL MAX")
	}
	if (ast.Windowed(mode) || mode == "" && slices.ContainsFunc(modes, ast.Windowed)) && p.accept("ACK TIMEOUT") {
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
