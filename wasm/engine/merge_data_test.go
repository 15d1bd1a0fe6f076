// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

// dataModule returns a module that consists of other sections and a data section.
func dataModule(other []byte, segments ...dataSegment) []byte {
	section := encodeDataSegments(segments)
	return slices.Concat([]byte("\x00asm\x01\x00\x00\x00"), other, appendNumbers(nil, sectionData, uint64(len(section))), section)
}

func TestMergeDataSegments(t *testing.T) {
	at := func(address int64, content string) dataSegment { return dataSegment{address, []byte(content)} }
	for name, c := range map[string]struct{ module, want []byte }{
		"close and far": {
			dataModule(nil, at(64, "ab"), at(68, "c"), at(69, "d"), at(9000, "e"), at(9002, "")),
			dataModule(nil, at(64, "ab\x00\x00cd"), at(9000, "e\x00")),
		},
		"overlapping":      {module: dataModule(nil, at(0, "ab"), at(1, "c"))},
		"descending":       {dataModule(nil, at(2, "a"), at(0, "b")), dataModule(nil, at(0, "b\x00a"))},
		"referenced":       {module: dataModule([]byte{sectionDataCount, 1, 2}, at(0, "a"), at(2, "b"))},
		"too much padding": {module: dataModule(nil, at(0, "a"), at(500, "b"))},
	} {
		original := slices.Clone(c.module)
		if c.want == nil {
			c.want = original
		}
		if got := mergeDataSegments(c.module); !bytes.Equal(got, c.want) || !bytes.Equal(c.module, original) {
			t.Errorf("%s: got %x, want %x; the input is now %x", name, got, c.want, c.module)
		}
	}
}

func TestGoGuestKeepsFewDataSegments(t *testing.T) {
	wasm, err := os.ReadFile("../guest/testdata/go_reference.wasm")
	require.NoError(t, err)
	for r := (&reader{b: mergeDataSegments(wasm), at: 8}); r.left() > 0; {
		id := r.byte()
		body := r.section(r.u32())
		if id == sectionData && body.count() <= 100 {
			return
		}
	}
	t.Error("the module has no data section with at most 100 segments")
}
