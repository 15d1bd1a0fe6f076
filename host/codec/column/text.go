// SPDX-License-Identifier: Apache-2.0

package column

import (
	"slices"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// Padding is the capacity that a value needs for the fast path of AppendPadded.
const Padding = 64

// AppendPadded is AppendBytes, but it may read from the spare capacity of v. Copying a constant
// length needs no call and no branch that depends on the length.
func (b *Builder) AppendPadded(v []byte) {
	at, end := len(b.data), len(b.data)+len(v)
	b.words = append(b.words, uint64(end))
	if len(v) > Padding || cap(v) < Padding || cap(b.data)-at < Padding {
		b.data = append(b.data, v...)
		return
	}
	// The compiler would call memmove for a longer array, because the two might overlap.
	type chunk = [16]byte
	to, from := b.data[at:at+Padding], v[:Padding]
	*(*chunk)(to) = chunk(from)
	*(*chunk)(to[16:]) = chunk(from[16:])
	*(*chunk)(to[32:]) = chunk(from[32:])
	*(*chunk)(to[48:]) = chunk(from[48:])
	b.data = b.data[:end]
}

// start returns where the content of value i begins.
func (b *Builder) start(i int) int {
	if i == 0 {
		return 0
	}
	return int(b.words[i-1])
}

// validText reports whether all strings in the values from index first on are UTF-8. They are if
// their concatenation is, and none begins inside a character.
func (b *Builder) validText(first int) bool {
	if b.elem != nil {
		return b.elem.validText(b.start(first))
	}
	if b.scalar != types.String {
		return !slices.ContainsFunc(b.members, func(m *Builder) bool { return !m.validText(first) })
	}
	for _, end := range b.words[first:] {
		if end < uint64(len(b.data)) && !utf8.RuneStart(b.data[end]) {
			return false
		}
	}
	return utf8.Valid(b.data[b.start(first):])
}
