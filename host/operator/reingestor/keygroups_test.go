// SPDX-License-Identifier: Apache-2.0

package reingestor

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestGeneratedBranchHasOneKeyPerGroup(t *testing.T) {
	definitions, text := hashedRoute(ast.GroupKeyField)
	for generated, wantKeys := range map[bool]int{true: batch.KeyGroups, false: 1024} {
		runWith(t, definitions, text, func(t *testing.T, w *nodetest.World, r *Reingestor) {
			if generated {
				r.Plan.Definition.Head().Generated = &ast.Generated{Owner: ast.Object{Kind: ident.KindView, Name: "v"}}
			}
			reader := w.Reader("hashed")
			var rows []string
			wantGroup := map[string]uint8{}
			for hash := range 1024 {
				rows = append(rows, fmt.Sprintf("a%d|%d|0", hash%7, hash))
				wantGroup[rows[hash]] = uint8(hash)
			}
			w.PublishBundles("rows", nodetest.ByFirstValue, rows...)
			pass()
			keys := map[string]bool{}
			for _, seen := range reader.Seen() {
				keys[seen.Key] = true
				key := batch.Key{Hash: batch.HashKey("by_group", seen.Key)}
				for _, row := range seen.Rows {
					if generated && key.Group() != wantGroup[row] {
						t.Fatalf("row %s is in key group %d", row, key.Group())
					}
				}
			}
			if len(keys) != wantKeys {
				t.Errorf("%d keys, want %d", len(keys), wantKeys)
			}
		})
	}
}

// Stored state is found by this key, so it must never change.
func TestGroupKeyIsTheLeastOfItsGroup(t *testing.T) {
	const group = 200
	for n := 0; ; n++ {
		text := fmt.Sprintf(`{"_group":%d}`, n)
		key := batch.Key{Hash: batch.HashKey("by_group", text)}
		if key.Group() == group {
			require.Equal(t, generatedKey(t, "_group", group), text)
			return
		}
	}
}

func TestOtherGeneratedKeysAreKept(t *testing.T) {
	require.Equal(t, generatedKey(t, "bucket", 200), `{"bucket":200}`)
}

// generatedKey returns the key that a generated reingestor gives to a row whose key field is set to value.
func generatedKey(t *testing.T, field ident.Name, value int) (key string) {
	definitions, text := hashedRoute(field)
	runWith(t, definitions, text, func(_ *testing.T, w *nodetest.World, r *Reingestor) {
		r.Plan.Definition.Head().Generated = &ast.Generated{Owner: ast.Object{Kind: ident.KindView, Name: "v"}}
		reader := w.Reader("hashed")
		w.PublishBundles("rows", nodetest.ByFirstValue, fmt.Sprintf("a|%d|0", value))
		pass()
		key = reader.Seen()[0].Key
	})
	return key
}

// hashedRoute returns the arguments of runWith for a route to a branch with one key field.
func hashedRoute(field ident.Name) (definitions, text string) {
	quoted := "`" + string(field) + "`"
	definitions = "CREATE SCHEMA group_key (" + quoted + " I64); CREATE BRANCH by_group SCHEMA group_key TTL 1h;\n" +
		"CREATE RELAY hashed SCHEMA row BRANCHED BY by_group;"
	text = "rows TO hashed INHERIT ALL BRANCHED BY by_group SET " + quoted + " = message.b" + slow + "LOG;\n"
	return definitions, text
}
