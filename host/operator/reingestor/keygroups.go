// SPDX-License-Identifier: Apache-2.0

package reingestor

import (
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// groupKeys replaces the computed keys of a generated branch whose operators hash their own keys. Such
// rows need no sorting beyond their key group, the unit in which state is stored and moved. So the branch
// has just one key in each group: the least integer that falls into it.
type groupKeys struct {
	// byHash has the key for each remainder of the computed value. Stored state depends on it.
	byHash [batch.KeyGroups]int64
	keys   []int64 // scratch
}

// newGroupKeys returns nil unless the key of the branch is ast.GroupKeyField or ast.LocalKeyField.
func (r *Reingestor) newGroupKeys(to *model.Branch) *groupKeys {
	field := to.Schema.Field(0).Name
	if !ast.IsGenerated(r.Plan.Definition) || field != ast.GroupKeyField && field != ast.LocalKeyField {
		return nil
	}
	g := new(groupKeys)
	var found [batch.KeyGroups]bool
	prefix := `{"` + string(field) + `":`
	for key, missing := int64(0), batch.KeyGroups; missing > 0; key++ {
		text := prefix + strconv.FormatInt(key, 10) + "}"
		group := (&batch.Key{Hash: batch.HashKey(to.StorageName(), text)}).Group()
		if field == ast.LocalKeyField && ident.SubtaskOf(group, r.Subtask.Parallelism()).Index == r.Subtask.Index {
			copy(g.byHash[:], slices.Repeat([]int64{key}, batch.KeyGroups))
			break
		}
		if !found[group] {
			g.byHash[group], found[group] = key, true
			missing--
		}
	}
	return g
}

// replace returns the key columns for computed values. They are valid until the next call, and need not
// be released.
func (g *groupKeys) replace(computed arrow.Array) []arrow.Array {
	hashes := computed.(*array.Int64).Int64Values()
	g.keys = slices.Grow(g.keys[:0], len(hashes))[:len(hashes)]
	for row, hash := range hashes {
		g.keys[row] = g.byHash[uint8(hash)]
	}
	values := memory.NewBufferBytes(arrow.GetBytes(g.keys))
	data := array.NewData(arrow.PrimitiveTypes.Int64, len(hashes), []*memory.Buffer{nil, values}, nil, 0, 0)
	return []arrow.Array{array.NewInt64Data(data)}
}
