// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"reflect"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Any text is tried as a field of a key, and as the lines of a list.
func FuzzLiveList(f *testing.F) {
	for _, text := range []string{"", "a\tb\n\"", "{}\tAAA\n", "{}\tAAk\n", "{}\tAAIB\n", "{}\t/////////w\n"} {
		f.Add(text, len(text)%2 == 0)
	}
	form := batch.NewKeyForm("b", types.NewSchema("k", []types.Field{{Name: "s", Type: types.Of(types.String)}, {Name: "n", Type: types.Of(types.I64)}}))
	f.Fuzz(func(t *testing.T, text string, valid bool) {
		s, n := array.NewStringBuilder(memory.DefaultAllocator), array.NewInt64Builder(memory.DefaultAllocator)
		s.Append(text)
		n.AppendValues([]int64{-7}, []bool{valid})
		columns := []arrow.Array{s.NewArray(), n.NewArray()}
		key := form.Key(string(form.AppendText(nil, columns, 0)), columns, 0)
		for form, keys := range map[*batch.KeyForm][]*batch.Key{form: {key, key}, nil: {nil}} {
			list := encodeLiveList(3, keys)
			if !reflect.DeepEqual(decodeLiveList(list, 3, form), keys) || decodeLiveList(list, 4, form) != nil {
				t.Errorf("%q", list)
			}
		}
		for _, key := range decodeLiveList([]byte("3\n"+text), 3, form) {
			batch.KeyColumn(batch.OneGroup(key, 1), 1, memory.DefaultAllocator).Release()
		}
	})
}
