// SPDX-License-Identifier: Apache-2.0

package resultset

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestTuplesPrintAsArrays(t *testing.T) {
	text := types.Of(types.String)
	pair := types.StructOf(types.Member{Name: "element1", Type: text}, types.Member{Name: "element2", Type: text})
	outer := types.StructOf(types.Member{Name: "a", Type: text}, types.Member{Name: "b", Type: types.ListOf(pair)})
	got := render(t, Options{Columns: []Column{{Name: "v", Type: outer}}},
		`{"v":{"a":"x","b":[{"element1":"}","element2":"y"},null,{"element2":"z"},{}]}}`, `{}`)
	require.Equal(t, got, `{"v":{"a":"x","b":[["}","y"],null,[null,"z"],[null,null]]}}`+"\n{}\n")
}
