// SPDX-License-Identifier: Apache-2.0

// Package sourcemap rewrites a program so that diagnostics can still point into the user's text.
package sourcemap

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// A Map builds a text from parts of the original and insertions, and maps positions back.
type Map struct {
	Original  string
	generated strings.Builder
	parts     []part
}

// A part is a range of the generated text that ends where the next begins.
type part struct {
	offset int
	// origin is what the part copies or else what caused it. It is empty if nothing did.
	origin fault.Span
	copied bool
}

// Generated returns the text that has been built.
func (m *Map) Generated() string { return m.generated.String() }

// Reset discards the generated text.
func (m *Map) Reset() {
	m.generated.Reset()
	m.parts = nil
}

// Insert appends new text. Diagnostics about it point to cause, which may be empty.
func (m *Map) Insert(text string, cause fault.Span) {
	m.parts = append(m.parts, part{offset: m.generated.Len(), origin: cause})
	m.generated.WriteString(text)
}

// Copy appends the bytes [from, to) of the original.
func (m *Map) Copy(from, to int) {
	m.Insert(m.Original[from:to], fault.Span{Offset: from, Length: to - from})
	m.parts[len(m.parts)-1].copied = true
}

// OriginOf returns where a byte of the generated text comes from.
func (m *Map) OriginOf(offset int) fault.Span {
	next, _ := slices.BinarySearchFunc(m.parts, offset+1, func(p part, at int) int { return p.offset - at })
	p := m.parts[max(0, next-1)]
	if !p.copied {
		return p.origin
	}
	return fault.Span{Offset: min(p.origin.Offset+offset-p.offset, p.origin.End()-1), Length: 1}
}

// Locate returns a copy of diagnostics about the generated text that refers to the original.
func (m *Map) Locate(list fault.Diagnostics) fault.Diagnostics {
	located := slices.Clone(list)
	for i, d := range list {
		span := m.OriginOf(d.Span.Offset)
		if last := m.OriginOf(d.Span.End() - 1); d.Span.Length > 0 && last.End() > span.End() {
			span.Length = last.End() - span.Offset
		}
		located[i].Span, located[i].Located = span, d.Located && span.Length > 0
	}
	return located
}
