// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"unicode/utf8"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// NoHeaderName is a name that Headers never finds. It is not UTF-8, so no STRING equals it.
const NoHeaderName = "\xff"

var binaryHeader = &Defect{Unparsable: true, Text: "the value of the header is not valid UTF-8"}

// Header writes the first value of the named header.
func Header(r *Row, name, packed []byte) {
	for key, value := range descriptor.EachHeader(packed) {
		if bytes.Equal(key, name) {
			r.Write(value)
			if !utf8.Valid(value) {
				r.Defect = binaryHeader
			}
			return
		}
	}
	r.Defect = Null
}

// Headers adds every value of the named header as an item.
func Headers(r *Row, name, packed []byte) {
	if string(name) == NoHeaderName {
		return
	}
	for key, value := range descriptor.EachHeader(packed) {
		if bytes.Equal(key, name) {
			if r.Item(value); !utf8.Valid(value) {
				r.Defect = binaryHeader
			}
		}
	}
}
