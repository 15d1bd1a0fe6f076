// SPDX-License-Identifier: Apache-2.0

package picture

import (
	"encoding/xml"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/test/kit/require"
)

// tree has n junctions, each with a relay behind it; all send their errors to one relay, and the first its rows too.
func tree(t rapid.TB, n int) *Picture {
	text := "CREATE RELAY r0 SCHEMA s UNBRANCHED;"
	for i := 1; i <= n; i++ {
		text += fmt.Sprintf("CREATE RELAY r%d SCHEMA s UNBRANCHED; CREATE JUNCTION j%[1]d FROM r%d UNBRANCHED TO r%[1]d INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR SEND TO bad SET a = 1", i, i/2)
		if i == 1 {
			text += " TO bad INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG"
		}
		text += ";"
	}
	var p Picture
	p.Add("d", nspltest.Parse[ast.Definition](t, text))
	return &p
}

func TestArrowsFollowTheRows(t *testing.T) {
	p := tree(t, 2)
	var seen Observation
	seen.Metrics.Outgoing = []traffic{{"r1", 1_000_000, 400}, {"r1", 230_000, 599.7}}
	p.Observe(ident.Ref{Domain: "d", Kind: ident.KindJunction, Name: "j1"}, seen)
	var got []string
	for _, a := range p.arrows {
		got = append(got, fmt.Sprint(a.from.ref.Name, ">", a.to.ref.Name, " ", a.text()))
	}
	if want := "r0>j1 |j1>r1 1k/s, 1.23M rows|j1>bad |r1>j2 |j2>r2 |j2>bad errors"; strings.Join(got, "|") != want {
		t.Errorf("arrows %q, want %q", got, want)
	}
	if !strings.Contains(p.Mermaid(), `(["relay<br>bad<br>not defined"]):::blocked`) {
		t.Errorf("a relay that is missing is not marked:\n%s", p.Mermaid())
	}
}

func TestFiftyNodesDoNotOverlap(t *testing.T) {
	l, err := tree(t, 50).layOut("d", "LR")
	require.NoError(t, err)
	for i, a := range l.Nodes {
		for _, b := range l.Nodes[:i] {
			if math.Abs(a.X-b.X) <= (a.Width+b.Width)/2 && math.Abs(a.Y-b.Y) <= (a.Height+b.Height)/2 {
				t.Fatalf("%v and %v overlap", a, b)
			}
		}
	}
	if _, err := tree(t, MaxLaidOut/5).SVG(); err == nil || !strings.Contains(err.Error(), "--format dot") {
		t.Errorf("above the limit: %v", err)
	}
}

// shapeOf counts what gives each format its structure.
func shapeOf(t *rapid.T, fact string) (shape []int) {
	p := tree(t, 1)
	p.boxes[0].facts = []string{fact}
	svg, err := p.SVG()
	elements := 0
	for d := xml.NewDecoder(strings.NewReader(svg)); err == nil; {
		var token xml.Token
		token, err = d.Token()
		if _, text := token.(xml.CharData); !text {
			elements++
		}
	}
	if err != io.EOF {
		t.Fatal(err)
	}
	dot := strings.NewReplacer(`\\`, "", `\"`, "").Replace(p.DOT())
	for _, mark := range "\"\n<>`[]|%\x1b" {
		shape = append(shape, strings.Count(p.Mermaid(), string(mark)))
	}
	return append(shape, elements, strings.Count(dot, `"`), strings.Count(dot, `\`), strings.Count(dot, "\n"))
}

func TestTextStaysText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		fact := rapid.OneOf(rapid.String(), rapid.StringOf(rapid.RuneFrom([]rune("\"\\<>&/a\n\x1b`[]|%\uffff")))).Draw(t, "fact")
		if got, want := fmt.Sprint(shapeOf(t, fact)), fmt.Sprint(shapeOf(t, "plain")); got != want {
			t.Fatalf("shape %s, want %s", got, want)
		}
	})
}
