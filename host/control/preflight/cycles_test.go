// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/test/kit/require"
)

// copier is a domain that copies one file to another; only its error records take that way, over a junction.
func copier(t *testing.T, root, from, to string) []ast.Definition {
	t.Helper()
	return nspltest.Parse[ast.Definition](t, fmt.Sprintf(`CREATE CLIENT f TYPE FILE CONFIG { 'root' = '%s' };
CREATE INGESTOR i FROM FILE f PATH '%s' MODE ACK PARALLEL MAX 1 ACK TIMEOUT 1s RETRY POLICY BACKOFF 1s MAX 1s ON QUIESCE SUSPEND DECODE USING c
  TO good INHERIT ALL UNBRANCHED FLUSH IMMEDIATE ON MESSAGE ERROR SEND TO a SET n = 1 ON GENERAL ERROR LOG;
CREATE JUNCTION j FROM a UNBRANCHED TO b INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG;
CREATE EMITTER e FROM b TO FILE f PATH '%s' MODE ACK RETRY POLICY BACKOFF 1s MAX 1s ENCODE USING c
  INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;`, root, from, to))
}

func TestCycles(t *testing.T) {
	for _, c := range []struct {
		name, setup, copies string
		cycle               bool
	}{
		{"the same name", "", "a>a", true},
		{"another spelling", "", "x/a>./x//a", true},
		{"a chain", "touch a b c", "a>b b>c", false},
		{"three domains", "", "a>b b>c c>a", true},
		{"a cycle further down", "", "a>b b>c c>b", false},
		{"a hard link", "touch a; ln a b", "a>b", true},
		{"a link to a file to come", "ln -s b a", "a>b", true},
		{"an absolute link to a folder", `mkdir x; ln -s "$PWD/x" y`, "x/a>y/a", true},
		{"a link that goes up from a linked folder", "mkdir -p x/z; ln -s x/z y; ln -s ../a y/b", "x/a>y/b", true},
		{"links in a loop", "ln -s a b; ln -s b a", "a>c", false},
		{"a pattern", "", "x/*.log>x/out.log", true},
		{"a pattern of another ending", "", "x/*.log>x/out.json", false},
		{"a pattern stays in its folder", "", "*.log>x/out.log", false},
		{"a pattern in a linked folder", "mkdir x; ln -s x y", "y/*.log>x/out.log", true},
		{"a star matches no hidden file", "", "*.log>.out.log", false},
		{"a link that matches", "ln -s out a.log", "*.log>out", true},
		{"a file with a star in its name", "touch '*.log'", "*.log>out.log", false},
		{"a folder with a star in its name", "mkdir '*.log'", "*.log>out.log", true},
		{"only the star is a pattern", "", "?*.log>out.log", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := filepath.Join(t.TempDir(), "[root]")
			require.NoError(t, os.Mkdir(root, 0o700))
			setup := exec.Command("sh", "-ec", c.setup)
			setup.Dir = root
			if out, err := setup.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			feeds := func(sources []Source, sinks []string) [][]int { return Feeds("", sources, sinks) }
			var domains []catalog.Catalog
			for i, pair := range strings.Fields(c.copies) {
				from, to, _ := strings.Cut(pair, ">")
				domains = append(domains, catalog.New(ident.Domain(fmt.Sprint("d", i)), copier(t, root, from, to)))
			}
			if at, got := newFlowGraph(domains, math.MaxInt, feeds).firstOnCycle([]ident.Ref{{Domain: "d0", Kind: ident.KindJunction, Name: "j"}}); (at == 0) != c.cycle {
				t.Errorf("cycle wanted: %v, got %v", c.cycle, got)
			}
		})
	}
}

// Parquet and S3 sinks write new files below their path or prefix.
func TestCyclesThroughGeneratedNames(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"FILE 'out/*.parquet'", "FILE 'out'", `file "out"`},
		{"FILE '**/*.parquet'", "FILE 'a/b'", `file "a/b"`},
		{"FILE 'out/a-*'", "FILE 'out/a.parquet'", `file "out/a.parquet"`},
		{"FILE 'out/a.parquet'", "FILE 'out/a.parquet'", ""},
		{"FILE '*.parquet'", "FILE 'out'", ""},
		{"FILE 'out/202601*'", "FILE 'out'", ""},
		{"FILE 'out/" + time.Now().UTC().Format("2006") + "*'", "FILE 'out'", `file "out"`},
		{"FILE 'out/209*'", "FILE 'out'", `file "out"`},
		{"FILE 'out/*.csv'", "FILE 'out'", ""},
		{"FILE 'out/day=3/*/*'", "FILE 'out' PARTITION BY (day, city)", `file "out"`},
		{"FILE 'out/**/city={Oslo,Rome}/part-0-2*'", "FILE 'out' PARTITION BY (day, city)", `file "out"`},
		{"FILE '*/d*=2030-*/*.parquet'", "FILE 'out.gz' PARTITION BY (day)", `file "out.gz"`},
		{"FILE 'in/day=3/*'", "FILE 'out' PARTITION BY (day)", ""},
		{"FILE 'out/day=3/raw/*'", "FILE 'out' PARTITION BY (day)", ""},
		{"FILE 'out/year=3/*'", "FILE 'out' PARTITION BY (day)", ""},
		{"S3 s BUCKET 'shop' PREFIX 'out/da'", "S3 s BUCKET 'shop' PREFIX 'out' PARTITION BY (day)", `"s3://shop/out/"`},
		{"S3 s BUCKET 'shop' PREFIX 'day=3/city=O'", "S3 s BUCKET 'shop' PARTITION BY (day, city)", `"s3://shop/"`},
		{"S3 s BUCKET 'shop' PREFIX 'day=3/'", "S3 s BUCKET 'shop' PARTITION BY (day)", `"s3://shop/"`},
		{"S3 s BUCKET 'shop' PREFIX 'day=3/raw/'", "S3 s BUCKET 'shop' PARTITION BY (day)", ""},
		{"S3 s BUCKET 'shop' PREFIX 'in/'", "S3 s BUCKET 'shop' PARTITION BY (day)", ""},
		{"S3 s BUCKET 'shop' PREFIX 'in'", "S3 same BUCKET 'shop' PREFIX 'in/done/'", `"s3://shop/in/done/"`},
		{"S3 s BUCKET 'shop'", "S3 s BUCKET 'shop' PREFIX 'out/'", `"s3://shop/out/"`},
		{"S3 s BUCKET 'shop' PREFIX 'in/'", "S3 s BUCKET 'shop'", ""},
		{"S3 s BUCKET 'shop'", "S3 s BUCKET 'archive'", ""},
		{"S3 s BUCKET 'shop'", "S3 other BUCKET 'shop'", ""},
	} {
		definitions := nspltest.Parse[ast.Definition](t, fmt.Sprintf(`CREATE CLIENT s TYPE S3; CREATE CLIENT same TYPE S3;
CREATE CLIENT other TYPE S3 CONFIG {'endpoint' = 'http://localhost:9000'};
CREATE INGESTOR i FROM %s DECODE PARQUET TO a; CREATE EMITTER e FROM a TO %s ENCODE PARQUET;`, c.from, c.to))
		found := CheckOffline([]catalog.Catalog{catalog.New("d", definitions)})
		if (len(found) > 0) != (c.want != "") || len(found) > 0 && !strings.Contains(found[0].Message, c.want) {
			t.Errorf("from %s to %s: got %v, want %q", c.from, c.to, found, c.want)
		}
	}
}
