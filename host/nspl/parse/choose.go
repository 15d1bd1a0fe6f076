// SPDX-License-Identifier: Apache-2.0

package parse

import "strings"

// choice is one line of a table: the keywords that select it and what they select. No phrase of a table is the beginning of another.
type choice[T any] struct {
	phrase string
	value  T
}

// choose reads the keywords of exactly one line of a table.
func choose[T any](p *parser, table []choice[T]) T {
	for left := table; ; {
		left = step(p, left)
		if len(left) == 1 && left[0].phrase == "" {
			return left[0].value
		}
	}
}

// step reads one keyword and keeps the lines that go on with it, each without its first word.
func step[T any](p *parser, table []choice[T]) []choice[T] {
	var left []choice[T]
	for _, c := range table {
		if word, rest, _ := strings.Cut(c.phrase, " "); p.is(word) {
			left = append(left, choice[T]{rest, c.value})
		}
	}
	if len(left) == 0 || p.tok.Span.End() == len(p.src) { // only a defect and completion read what was expected
		offer(p, table)
	}
	if len(left) == 0 {
		p.fail()
	}
	p.advance()
	return left
}

// offer notes the lines of a table as expected; of those that begin alike, the first word.
func offer[T any](p *parser, table []choice[T]) {
	sharing := map[string]int{}
	for _, c := range table {
		word, _, _ := strings.Cut(c.phrase, " ")
		sharing[word]++
	}
	for _, c := range table {
		word, _, _ := strings.Cut(c.phrase, " ")
		if sharing[word] > 1 {
			p.expected.add(word, groupNone)
		} else {
			p.expected.add(c.phrase, groupNone)
		}
	}
}
