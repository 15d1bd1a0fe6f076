// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"reflect"
	"testing"

	"github.com/nervix-go/nervix/wasm/guest/go/internal/flat"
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

// plainRows reads without bounds checks. The bytes after each cut stay valid here, so a read beyond the
// end would accept rows that the checked reader rejects.
func TestPlainRowsStayInsideTheMessage(t *testing.T) {
	message := wideInput(began(t, reading(), wideInit()))
	whole, input := open(message, inputEnvelope, 2)
	sidecar := whole.Child(&input, 1, 4)
	rows := whole.Vector(&sidecar, 0, 4)
	first := whole.Element(rows, 0, 2)
	tokens := whole.Member(&first, 0, 4) - first.At()
	var passed uint32
	for size := 8; size <= len(whole.B); size++ {
		fast, checked := flat.NewReader(whole.B[:size]), flat.NewReader(whole.B[:size])
		passed = plainRows(&fast, rows.At, rows.Count, &first, tokens)
		for i := range passed {
			row := checked.Element(rows, i, 2)
			checked.Vector(&row, 0, 8)
		}
		if checked.Bad || fast.End != checked.End {
			t.Fatalf("%d bytes: accepted %d rows up to byte %d, want %d", size, passed, fast.End, checked.End)
		}
	}
	if passed == 0 {
		t.Error("no row of the whole message is plain")
	}
}
