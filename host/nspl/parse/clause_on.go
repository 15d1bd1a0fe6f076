// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/nspl/lex"
)

// acceptOn consumes ON and a phrase, and reports whether they were present. Several optional clauses
// begin with ON, so the word after it decides.
func (p *parser) acceptOn(phrase string) bool {
	p.expected.add("ON "+phrase, groupNone)
	word, _, _ := strings.Cut(phrase, " ")
	p.offered[word] = true
	if !p.is("ON") {
		return false
	}
	if next := lex.Next(p.src, p.tok.Span.End()); next.Kind != lex.Word || !strings.EqualFold(next.Text, word) {
		return false
	}
	p.advance()
	p.expect(phrase)
	return true
}

// skipOn consumes an ON that acceptOn declined, so that a syntax error points at the word after it.
func (p *parser) skipOn() {
	var rest expectedSet
	for _, e := range p.expected {
		if phrase, ok := strings.CutPrefix(e.text, "ON "); ok {
			rest.add(phrase, groupNone)
		}
	}
	if p.is("ON") && len(rest) > 0 {
		p.advance()
		p.expected = rest
	}
}
