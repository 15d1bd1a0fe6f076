// SPDX-License-Identifier: Apache-2.0

package sdk

// copyLines leaves all lines to the portable loop of AppendLines. Only the server's module has the SIMD kernel.
func (b *Batch) copyLines([]byte, int) int {
	b.ends = b.ends[:0]
	return 0
}
