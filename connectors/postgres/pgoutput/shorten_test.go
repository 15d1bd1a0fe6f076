// SPDX-License-Identifier: Apache-2.0

package pgoutput

import (
	"strings"
	"testing"
)

func TestReadShortened(t *testing.T) {
	const head, threeFields, small = "U\x00\x00\x00\x01", "\x00\x03", "t\x00\x00\x00\x01k"
	large := "t\x00\x01\x00\x00" + strings.Repeat("v", 1<<16)
	message := head + "O" + threeFields + large + large + small + "N" + threeFields + "n" + large + "u"
	want := head + "O" + threeFields + large + "x" + small + "N" + threeFields + "n" + large + "u"

	in := strings.NewReader(message + "next")
	got, err := ReadShortened(in, len(message), 1<<16)
	if err != nil || string(got) != want || in.Len() != len("next") {
		t.Errorf("got %d bytes, want %d; %d are left; error %v", len(got), len(want), in.Len(), err)
	}
	for _, size := range []int{3, 7, 10, 100, 100_000, len(message) - 1} {
		if _, err := ReadShortened(strings.NewReader(message), size, 1<<16); err == nil {
			t.Errorf("a message that ends after %d bytes is accepted", size)
		}
	}
}
