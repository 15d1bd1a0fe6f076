// SPDX-License-Identifier: Apache-2.0

package descriptor

import (
	"encoding/binary"
	"iter"
)

// Headers is the metadata column in which a source passes the transport headers of a row, packed by
// AppendHeader. A source that declares it supports read_header and read_headers.
var Headers = Column{Name: "headers", Type: ColumnBytes}

// AppendHeader appends one header to a packed list: the name and the value, each after its length as
// a uvarint. Names may repeat, and order is kept.
func AppendHeader[V string | []byte](packed []byte, name string, value V) []byte {
	packed = append(binary.AppendUvarint(packed, uint64(len(name))), name...)
	return append(binary.AppendUvarint(packed, uint64(len(value))), value...)
}

// EachHeader iterates over the names and values of a packed list, which they alias. It stops at
// malformed data.
func EachHeader(packed []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for rest := packed; len(rest) > 0; {
			var pair [2][]byte
			for i := range pair {
				size, n := binary.Uvarint(rest)
				if n <= 0 || size > uint64(len(rest)-n) {
					return
				}
				pair[i], rest = rest[n:n+int(size)], rest[n+int(size):]
			}
			if !yield(pair[0], pair[1]) {
				return
			}
		}
	}
}
