// SPDX-License-Identifier: Apache-2.0

package state

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

// BenchmarkPut accepts positions and waits for one ticket in a hundred, on the real file system.
func BenchmarkPut(b *testing.B) {
	s, err := Open(b.TempDir()+"/state", options(nil))
	require.NoError(b, err)
	b.ReportAllocs()
	for n := uint64(1); b.Loop(); n++ {
		k := s.PutPosition(key(0, 1, 0), position(n))
		if n%100 == 0 {
			wait(b, k)
		}
	}
	b.StopTimer()
	mustClose(b, s)
}
