// SPDX-License-Identifier: Apache-2.0

package fileroot

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/test/kit/require"
)

// tree makes a file root with a data folder in it, and a file above it. Each file holds its name.
func tree(t *testing.T) (top string, r *Root) {
	top = t.TempDir()
	for _, name := range []string{"above", "root/data/admin.json", "root/database/a", "root/pods/0.log"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(top+"/"+name), 0o755))
		require.NoError(t, os.WriteFile(top+"/"+name, []byte(name), 0o600))
	}
	r, err := Open(top+"/root", top+"/root", []string{top + "/root/data"})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	return top, r
}

func TestWhereNamesMayLead(t *testing.T) {
	top, r := tree(t)
	for link, target := range map[string]string{
		"absolute": top + "/root/pods/0.log", "folder": top + "/root/pods", "round": "../root/absolute", "up": "..", "out": top + "/above",
		"secret": "data/admin.json", "state": top + "/root/data", "unmade": "data/unmade", "loop": "loop", "later": "made/later",
	} {
		require.NoError(t, os.Symlink(target, r.Path(link)))
	}
	require.NoError(t, os.Link(r.Path("data/admin.json"), r.Path("hard")))
	require.NoError(t, os.Link(r.Path("database/a"), r.Path("twin")))
	for name, want := range map[string]error{
		"absolute": nil, "folder/0.log": nil, "round": nil, "database/a": nil, "twin": nil, "later": nil,
		"../above": ErrEscapes, "up/above": ErrEscapes, "out": ErrEscapes, "up/unmade": ErrEscapes, "loop": syscall.ELOOP,
		"data/admin.json": ErrPrivate, "secret": ErrPrivate, "state/admin.json": ErrPrivate, "unmade": ErrPrivate, "data/unmade/x": ErrPrivate, "hard": ErrPrivate,
	} {
		for _, flag := range []int{os.O_RDWR | os.O_CREATE, os.O_RDONLY} {
			f, err := r.OpenFile(name, flag, 0o600)
			if !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", name, err, want)
			}
			_ = f.Close()
		}
		if got := Check(r.Path(name), r.Path("."), []string{r.Path("state")}); !errors.Is(got, map[error]error{ErrPrivate: ErrPrivate, ErrEscapes: ErrAbove}[want]) {
			t.Errorf("%s: early answer %v", name, got)
		}
	}
	for _, name := range []string{"data/unmade", "../unmade"} {
		if _, err := os.Stat(r.Path(name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s was made", name)
		}
	}
	if _, err := r.Names("state"); !errors.Is(err, ErrPrivate) {
		t.Errorf("listing: %v", err)
	}
	for _, fileRoot := range []string{top, r.Path("data")} {
		if _, err := Open(r.Path("state"), fileRoot, []string{r.Path("data")}); !errors.Is(err, ErrPrivate) {
			t.Errorf("the data folder as root: %v", err)
		}
	}
	inner := r.Path("data/inner")
	require.NoError(t, os.Mkdir(inner, 0o755))
	if _, err := Open(inner, inner, []string{r.Path("data")}); !errors.Is(err, ErrPrivate) {
		t.Errorf("a file root inside the data folder: %v", err)
	}
}

// A name that became a link after it was resolved is not followed.
func TestLinkBetweenResolvingAndOpening(t *testing.T) {
	top, r := tree(t)
	require.NoError(t, os.Symlink(top, r.Path("folder")))
	require.NoError(t, os.Symlink("data/admin.json", r.Path("file")))
	for _, resolved := range []string{"folder/above", "file"} {
		if f, err := r.descend(r.dir, resolved, os.O_RDONLY, 0); err == nil {
			text, _ := io.ReadAll(f)
			t.Errorf("%s led to %s", resolved, text)
		}
	}
}

func TestMatch(t *testing.T) {
	if Match("*.log", ".a.log") || !Match(".*.log", ".a.log") || Match("*/a", ".git/a") {
		t.Error("a hidden name needs its dot in the pattern")
	}
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.StringOfN(rapid.SampledFrom([]rune("**a?[/")), 0, 6, -1).Draw(t, "pattern")
		pattern = regexp.MustCompile(`\*+`).ReplaceAllString(pattern, "*") // ** has its own test
		form := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, "[^/]*") + "$")
		for range 30 {
			name := rapid.StringOfN(rapid.SampledFrom([]rune("aa?[/")), 0, 6, -1).Draw(t, "name")
			if Match(pattern, name) != form.MatchString(name) {
				t.Fatalf("%q and %q", pattern, name)
			}
		}
	})
}
