// SPDX-License-Identifier: Apache-2.0

package sdk

import "github.com/nervix-go/nervix/internal/simd"

// copyLines is the SIMD fast path of AppendLines. It uses only the capacity that the batch already
// has, and returns the number of bytes of text consumed.
func (b *Batch) copyLines(text []byte, longest int) int {
	values, offsets := b.payload.values, b.payload.offsets
	rows := max(min(cap(offsets), b.rowLimit+1)-len(offsets), 0)
	rows = simd.CopyLines(values[:min(cap(values), b.targetBytes)], text, offsets[len(offsets):][:rows], b.ends[:cap(b.ends)], len(values), longest)
	b.ends = b.ends[:rows]
	if rows == 0 {
		return 0
	}
	offsets = offsets[:len(offsets)+rows]
	b.payload.values, b.payload.offsets = values[:offsets[len(offsets)-1]], offsets
	return int(b.ends[rows-1])
}
