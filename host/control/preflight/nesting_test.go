// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

func TestOutputInsideAPartitionedDirectory(t *testing.T) {
	const byDay, bucket = " PARTITION BY (day)", "S3 s BUCKET 'shop' PREFIX "
	domain := func(name ident.Domain, sink string) catalog.Catalog {
		statements, bad := parse.Text("CREATE CLIENT s TYPE S3; CREATE EMITTER e FROM a TO " + sink + " ENCODE JSON;")
		if len(bad) > 0 {
			t.Fatal(bad)
		}
		return catalog.New(name, []ast.Definition{statements[0].Stmt.(ast.Definition), statements[1].Stmt.(ast.Definition)})
	}
	for _, c := range []struct {
		outer, inner string
		rejected     bool
	}{
		{"FILE 'out'" + byDay, "FILE 'out/day=3/part-0.ndjson'", true},
		{"FILE './out/'" + byDay, "FILE 'out//errors'", true},
		{"FILE 'out'" + byDay, "FILE 'out/sub'" + byDay, true},
		{"FILE 'out'" + byDay, "FILE 'out.ndjson'", false},
		{"FILE 'out/a'" + byDay, "FILE 'out/b'" + byDay, false},
		{"FILE 'out'" + byDay, bucket + "'out/a/'", false},
		{bucket + "'out'" + byDay, bucket + "'out/'", true},
		{bucket + "''" + byDay, bucket + "'errors-'", true},
		{bucket + "'out'" + byDay, bucket + "'out/' PARTITION BY (city)", true},
		{bucket + "'out'" + byDay, bucket + "'out/'" + byDay, false},
		{bucket + "'out'" + byDay, bucket + "'out'", false},
		{bucket + "'out'" + byDay, "S3 s BUCKET 'archive' PREFIX 'out/'", false},
	} {
		outer, inner := domain("outer", c.outer), domain("inner", c.inner)
		for _, domains := range [][]catalog.Catalog{{outer, inner}, {inner, outer}} {
			if found := CheckOffline(domains); (len(found) > 0) != c.rejected {
				t.Errorf("%s and %s: got %v", c.outer, c.inner, found)
			}
		}
	}
}
