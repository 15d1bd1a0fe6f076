// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"
)

func randomText(rng *rand.Rand, most int, pieces string) (text []byte) {
	choices := strings.Split(pieces, "~")
	for range rng.IntN(most + 1) {
		text = append(text, choices[rng.IntN(len(choices))]...)
	}
	return text
}

func TestReplaceEachEqualsReplaceAll(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		pattern := randomText(rng, 5, `a~b~é~.~*~?~+~|~^~$~\b~\B~(?m)~(?i)~(a*)~(?P<x>b|)~\Q~ `)
		s, template := randomText(rng, 8, "a~b~é~ ~\n~A"), randomText(rng, 4, "$~$0~$1~${x}~x~-~{~}")
		p := Compile(pattern)
		if p.defect != nil {
			continue
		}
		r := &Row{Room: 1 << 20}
		r.replaceEach(p, s, pattern, template)
		if want := p.re.ReplaceAll(s, template); !bytes.Equal(r.Text, want) || r.Defect != nil {
			t.Fatalf("%q in %q by %q: got %q, %v; want %q", pattern, s, template, r.Text, r.Defect, want)
		}
		if match := p.re.FindIndex(s); match != nil && match[1]-match[0] < p.ShortestMatch() {
			t.Fatalf("%q has a match of less than %d bytes in %q", pattern, p.ShortestMatch(), s)
		}
	}
}

func TestLongNeedles(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	pieces := "b~é~" + strings.Repeat("a", longNeedle)
	for range 500 {
		s, needle := randomText(rng, 12, pieces), randomText(rng, 3, pieces)
		if index(s, needle) != bytes.Index(s, needle) || count(s, needle) != bytes.Count(s, needle) {
			t.Fatalf("%q in %q: index %d, count %d", needle, s, index(s, needle), count(s, needle))
		}
	}
}

func TestNormalizeInPieces(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 10 {
		s := randomText(rng, 40_000, "e~\u0301~\u0323~\u0958~\u1100~\u1161~\u11a8")
		r := &Row{Room: 1 << 20}
		Normalize(r, s)
		if !bytes.Equal(r.Text, norm.NFC.Bytes(s)) {
			t.Fatalf("the results differ for %d bytes", len(s))
		}
	}
}
