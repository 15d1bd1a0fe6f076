// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// varyingOutput matches what differs between two runs: routine log lines, times, and the counts of a view's changes.
var varyingOutput = regexp.MustCompile(`(?m)^.*level=(DEBUG|INFO).*\n|time=\S+|seconds=\S+|(received|held|emitted)=\d+`)

// CompareQueryWithView runs `nervixd sql` on a script, and again with a START, which makes its query a view. The
// test fails unless both runs print the same and have the same exit code. It reports whether the first run needed
// no view.
func CompareQueryWithView(t testing.TB, dir, script string, flags ...string) (isQuery bool) {
	t.Helper()
	run := func(script string) (f Finished, isQuery bool) {
		f = Run(t, dir, append([]string{"sql", "--log-level", "debug", script}, flags...)...)
		isQuery = strings.Contains(f.Stderr, "computed without a view")
		f.Stderr = varyingOutput.ReplaceAllString(f.Stderr, "")
		if !strings.Contains(script[strings.LastIndex(script, ")")+1:], "ORDER BY") {
			f.Stdout = strings.Join(slices.Sorted(strings.Lines(f.Stdout)), "")
		}
		return f, isQuery
	}
	got, isQuery := run(script)
	want, viewIsQuery := run(script + ";\nSTART")
	if viewIsQuery {
		t.Fatalf("%s: START has not made it a view", script)
	}
	if got.Code != want.Code || got.Stdout != want.Stdout || got.Stderr != want.Stderr {
		t.Errorf("%s\nexits with %d and prints\n%.600s\n%s\nbut as a view, it exits with %d and prints\n%.600s\n%s",
			script, got.Code, got.Stdout, got.Stderr, want.Code, want.Stdout, want.Stderr)
	}
	return isQuery
}
