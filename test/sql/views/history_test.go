// SPDX-License-Identifier: Apache-2.0

package views

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestReplayReportsMissingFiles(t *testing.T) {
	t.Parallel()
	remove := func(w *nodes.Workspace) error { return os.Remove(w.Path("a.json")) }
	rename := func(w *nodes.Workspace) error { return os.Rename(w.Path("a.json"), w.Path("c.json")) }
	overwrite := func(w *nodes.Workspace) error {
		return os.WriteFile(w.Path("a.json"), []byte(order("eve", 7)+"\n"), 0o600)
	}
	for name, c := range map[string]struct {
		path   string
		change func(*nodes.Workspace) error
		// replayed means that only the view's own ingestor has read the file, and runBetween that
		// the old query runs once more after the change.
		replayed, runBetween, complete bool
	}{
		"renamed":              {path: "*.json", change: rename, complete: true},
		"removed":              {path: "*.json", change: remove},
		"removed after replay": {path: "*.json", change: remove, replayed: true},
		"overwritten in glob":  {path: "*.json", change: overwrite, runBetween: true},
		"overwritten":          {path: "a.json", change: overwrite, runBetween: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := nodes.NewWorkspace(t)
			run := func(aggregate string) string {
				return w.Run(edit(finite(shop), "'in'", "'"+c.path+"'", "SUM", aggregate), "--data", "data").Must(t)
			}
			w.Append("b.json", order("bob", 2))
			if c.replayed {
				run("MIN")
			}
			w.Append("a.json", order("ann", 1))
			nodes.Equal(t, strings.Contains(run("SUM"), "sql.history"), false)
			nodes.NoError(t, c.change(w))
			if c.runBetween {
				run("SUM")
			}
			w.Append("b.json", order("bob", 3))
			output := run("MAX")
			if c.complete {
				nodes.Equal(t, strings.Contains(output, "sql.history"), false)
			} else {
				shows(t, output, "a.json was removed or overwritten", "[sql.history]")
			}
		})
	}
}
