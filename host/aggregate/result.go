// SPDX-License-Identifier: Apache-2.0

package aggregate

// AppendResult appends the value that a call has in a state, in the encoding of rowcodec. It appends
// nothing for a null, and a placeholder if the value does not fit its type.
func (s *Set) AppendResult(dst, state []byte, use *Use) (_ []byte, fits bool) {
	dst, result := use.call.result(dst, s.contents(state, use.call.part))
	return dst, result < overflow
}
