// SPDX-License-Identifier: Apache-2.0

package pack

import (
	"bytes"
	"testing"
)

func TestMagicNumberAcrossTwoWindows(t *testing.T) {
	f := ForPath("a.gz")
	member := f.Encode([]byte("row\n"))
	file := make([]byte, 64<<10+1) // the last window starts at the second byte
	copy(file, member)
	if end, _, err := f.LastEnd(bytes.NewReader(file), 0, int64(len(file))); end != int64(len(member)) {
		t.Errorf("the member ends at %d (%v), want %d", end, err, len(member))
	}
}
