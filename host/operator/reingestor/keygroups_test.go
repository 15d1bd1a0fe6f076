// SPDX-License-Identifier: Apache-2.0

package reingestor

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func TestGeneratedBranchHasOneKeyPerGroup(t *testing.T) {
	const text = "rows TO hashed INHERIT ALL BRANCHED BY by_group SET `_group` = message.b" + slow + "LOG;\n"
	const definitions = "CREATE SCHEMA group_key (`_group` I64); CREATE BRANCH by_group SCHEMA group_key TTL 1h;\n" +
		"CREATE RELAY hashed SCHEMA row BRANCHED BY by_group;"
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
