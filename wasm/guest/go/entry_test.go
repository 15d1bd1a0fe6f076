// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"reflect"
	"testing"
)

func TestMergedEntry(t *testing.T) {
	var held Held
	held.Hold(Entry{[]uint64{1}, 1, true})
	held.Clear()
	all := []Entry{{[]uint64{7}, 7, true}, {[]uint64{8, 9}, 9, true}, {[]uint64{12}, 0, false}}
	for _, e := range all {
		held.Hold(e)
	}
	for i, want := range all {
		want.tokens = []uint64{7, 8, 9, 12}
		if got := held.Merged(i); !reflect.DeepEqual(got, want) {
			t.Errorf("with source %d: %v, want %v", i, got, want)
		}
	}
}
