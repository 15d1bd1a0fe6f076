// SPDX-License-Identifier: Apache-2.0

package fileroot

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestGlobWalkAgreesWithMatch(t *testing.T) {
	root := t.TempDir()
	files := strings.Fields("a.log l/.git/h.log l/b.log l/e/c.json l/e/w/d.log {1}/f {x,y}/g")
	for _, name := range files {
		_ = os.MkdirAll(filepath.Join(root, filepath.Dir(name)), 0o700)
		require.NoError(t, os.WriteFile(filepath.Join(root, name), nil, 0o600))
	}
	require.NoError(t, os.Symlink("../..", filepath.Join(root, "l/e/up")))
	list := func(dir string, _ Glob) []fs.DirEntry {
		entries, _ := os.ReadDir(filepath.Join(root, dir))
		return entries
	}
	for pattern, want := range map[string]string{
		"**/*.log":              "a.log l/b.log l/e/w/d.log",
		"l/**":                  "l/b.log l/e/c.json l/e/w/d.log",
		"**/**/w/**/*":          "l/e/w/d.log",
		"**/.git/*":             "l/.git/h.log",
		"l/e/**/*.{log,json}":   "l/e/c.json l/e/w/d.log",
		"{a,l/{b,e/*/d},*}.log": "a.log l/b.log l/e/w/d.log",
		"a.log{,.1}":            "a.log",
		"{1}/*":                 "{1}/f",
		"{x,y}/*":               "{x,y}/g",
		"{a,*":                  "",
	} {
		g, err := ParseGlob(pattern)
		var walked []string
		g.Walk(root, list, func(name string) bool {
			if info, err := os.Stat(filepath.Join(root, name)); err == nil && !info.IsDir() {
				walked = append(walked, name)
			}
			return true
		})
		slices.Sort(walked)
		matched := slices.DeleteFunc(slices.Clone(files), func(name string) bool { return !g.Match(name) })
		if err != nil || strings.Join(walked, " ") != want || !slices.Equal(walked, matched) {
			t.Errorf("%s: walked %q, matched %q, error %v", pattern, walked, matched, err)
		}
	}
}

func TestInvalidGlobs(t *testing.T) {
	for _, pattern := range []string{"{..,a}/*", ".{.,a}/b", "{/etc,a}/*", strings.Repeat("{a,b}", 100)} {
		if _, err := ParseGlob(pattern); err == nil {
			t.Errorf("%s was accepted", pattern)
		}
	}
}
