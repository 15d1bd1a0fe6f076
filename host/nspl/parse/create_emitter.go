// SPDX-License-Identifier: Apache-2.0

package parse

import "github.com/nervix-go/nervix/host/nspl/ast"

// sinks are the sinks of an emitter by their first word.
var sinks = []choice[func(p *parser, start int) ast.Sink]{{"FILE", parseFileSink}}

func (p *parser) sink() ast.Sink {
	start := p.tok.Span.Offset
	return choose(p, sinks)(p, start)
}
