// SPDX-License-Identifier: Apache-2.0

package citations

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

var (
	sourceExtensions   = []string{".go", ".c", ".h", ".fbs", ".proto", ".rs", ".ts"}
	skippedDirectories = []string{".git", "bin", "gen", "node_modules", "target", "testdata"}

	external = regexp.MustCompile(`\b[BCDGHMNPRTWX]-\d{3}\b|\([AQ]\d\d\)|\b(nspl|gaps) Q?\d|\b[Cc]hapter\b|\bdesign/`)
	markdown = regexp.MustCompile(`\w[\w./-]*\.md\b`)

	// allowed matches req: tags, names of elliptic curves, and a string that is only an id. The verify
	// commands report such ids under the JSON key "requirements".
	allowed = regexp.MustCompile(`\breq: .*|\bP-(256|384|521)\b|"[PW]-\d{3}"`)
)

func TestTree(t *testing.T) {
	tree := os.DirFS("../../..")
	var sources, documents []string
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains(skippedDirectories, entry.Name()):
			return fs.SkipDir
		case path.Ext(name) == ".md":
			documents = append(documents, name)
		case slices.Contains(sourceExtensions, path.Ext(name)) && !strings.HasSuffix(name, "_test.go"):
			sources = append(sources, name)
		}
		return nil
	})
	if err != nil || len(sources) == 0 {
		t.Fatalf("found %d source files: %v", len(sources), err)
	}
	for _, name := range sources {
		text, err := fs.ReadFile(tree, name)
		require.NoError(t, err)
		for i, line := range strings.Split(string(text), "\n") {
			if found := citation(line, documents); found != "" {
				t.Errorf("%s:%d: %q cites a document that is not in the repository; state the fact instead",
					name, i+1, found)
			}
		}
	}
}

func TestCitation(t *testing.T) {
	documents := []string{"docs/internals/formats/session.md"}
	for line, want := range map[string]string{
		"// It never waits (X-052).":                "X-052",
		`return errors.New("too large, see R-048")`: "R-048",
		"// The owner moves (H-012).":               "H-012",
		"// Names are lower-case (nspl 1.3).":       "nspl 1",
		"// Overflow is an error (Q52).":            "(Q52)",
		"// As the chapter says.":                   "chapter",
		"// See gaps.md.":                           "gaps.md",
		"// See docs/formats/session.md.":           "docs/formats/session.md",
		"// See docs/internals/formats/session.md.": "",
		"// See formats/session.md.":                "",
		"// req: W-245 half: only one instance":     "",
		"// Keys are P-256, digests SHA-256.":       "",
		`reqs("W-001", "W-034")`:                    "",
	} {
		if got := citation(line, documents); got != want {
			t.Errorf("%s: found %q, want %q", line, got, want)
		}
	}
}

// citation returns a reference in line that a reader cannot follow, or "". The name of a Markdown file
// must be the path of one of documents, or the last elements of that path.
func citation(line string, documents []string) string {
	// Strings count too, since they become command output. Other code cannot cite anything.
	if !strings.ContainsAny(line, "/*\"`") {
		return ""
	}
	line = allowed.ReplaceAllString(line, "")
	if found := external.FindString(line); found != "" {
		return found
	}
	for _, name := range markdown.FindAllString(line, -1) {
		matches := func(document string) bool { return strings.HasSuffix("/"+document, "/"+name) }
		if !slices.ContainsFunc(documents, matches) {
			return name
		}
	}
	return ""
}
