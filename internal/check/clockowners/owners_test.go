// SPDX-License-Identifier: Apache-2.0

package clockowners

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/nervix-go/nervix/test/kit/require"
)

// exploresSchedules matches the files of tests that decide the order of events themselves. They may
// use no clock at all.
var exploresSchedules = regexp.MustCompile(
	`^host/clock(/sim|/timekeeper/authority)?/[^/]+\.go$|/(explore|race|random)_test\.go$`)

// check returns the uses in a tree that owners does not allow, and then the unused permissions.
func check(t *testing.T, tree fs.FS, owners string) (problems []string) {
	var allowed []string // each is "directory class"
	for line := range strings.Lines(owners) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			t.Fatalf("owners.txt: %q needs a directory, classes and a reason", line)
		}
		for class := range strings.SplitSeq(fields[1], ",") {
			allowed = append(allowed, fields[0]+" "+class)
		}
	}
	used := map[string]bool{}
	require.NoError(t, fs.WalkDir(tree, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || file == "." {
			return err
		}
		if entry.IsDir() {
			name := entry.Name()
			if name[0] == '.' || slices.Contains([]string{"bin", "bench-out", "node_modules", "testdata"}, name) {
				return fs.SkipDir
			}
			return nil
		}
		explores := exploresSchedules.MatchString(file)
		if strings.HasSuffix(file, "_test.go") && !explores {
			return nil
		}
		return scan(tree, file, func(line int, class string) {
			permission := path.Dir(file) + " " + class
			used[permission] = true
			if explores {
				problems = append(problems, fmt.Sprintf("%s:%d: a test of schedules must use no clock", file, line))
			} else if !slices.Contains(allowed, permission) {
				problems = append(problems, fmt.Sprintf("%s:%d: owners.txt lacks %q", file, line, permission))
			}
		})
	}))
	for _, permission := range allowed {
		if !used[permission] {
			problems = append(problems, fmt.Sprintf("owners.txt: %q is unused", permission))
		}
	}
	return problems
}

// Only listed packages use the machine's clock, and no test that explores schedules does.
func TestEveryClockHasAnOwner(t *testing.T) {
	// req: C-144, C-002, C-207
	// req: C-137 half: TestDeadlinesDoNotMix shows that the two kinds of deadline do not convert
	// req: C-209 half: host/clock/timekeeper/authority explores both outcomes of a timeout
	owners, err := os.ReadFile("owners.txt")
	require.NoError(t, err)
	for _, problem := range check(t, os.DirFS("../../.."), string(owners)) {
		t.Error(problem)
	}
}

// A planted use is reported at its line. A build tag or a directory's name does not exempt it.
func TestPlantedUsesAreFound(t *testing.T) {
	// req: C-144, C-211
	const header = "//go:build harness\n\npackage p; import (\"time\"; other \"time\"; \"x/osclock\"; \"net/http\")\n"
	for _, c := range []struct{ file, text, owners, want string }{
		{"p/a.go", "var f = time.Now", "", `p/a.go:4: owners.txt lacks "p direct"`},
		{"p/a.go", "var f = other.Sleep", "p timers why", `lacks "p direct"`},
		{"p/a.go", "var t = osclock.UTC()", "p timers why", `lacks "p utc"`},
		{"p/a.go", "var t = osclock.UTC()", "p utc why", ""},
		{"p/test/a.go", "var t = osclock.Mono()", "p timers why", `lacks "p/test timers"`},
		{"p/a.go", "var e = conn.SetReadDeadline(t)", "", `lacks "p timers"`},
		{"p/a.go", "var c = http.Client{Timeout: 1}", "", `lacks "p timers"`},
		{"p/a.go", `import . "time"`, "", "a.go:4"},
		{"p/a.go", "//go:linkname now runtime.nanotime", "", "a.go:4"},
		{"p/a.go", `var d, s = time.Second, "time.Now()" // time.Now()`, "", ""},
		{"p/a.go", "", "p utc why", `"p utc" is unused`},
		{"p/a_test.go", "var f = time.Now", "", ""},
		{"p/testdata/a.go", "var f = time.Now", "", ""},
		{"p/race_test.go", "var f = time.Sleep", "p direct why", "race_test.go:4: a test of schedules"},
		{"host/clock/sim/a_test.go", "var f = time.After", "", "a test of schedules"},
		{"p/a.c", "uptime(NULL);\nx = time( NULL );", "", "a.c:5"},
		{"p/a.js", `f("http://host", Date.now())`, "", "a.js:4"},
	} {
		got := strings.Join(check(t, fstest.MapFS{c.file: {Data: []byte(header + c.text)}}, c.owners), "\n")
		if c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("%s with %q: got %q, want %q", c.file, c.text, got, c.want)
		}
	}
}
