// SPDX-License-Identifier: Apache-2.0

package badinput

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestRunOfNothing: without a source that runs there is nothing to wait for.
func TestRunOfNothing(t *testing.T) {
	p := program{root: t.TempDir()}
	nodes.WriteFile(t, p.root+"/in.ndjson", []byte(goods(1, 3)))
	for name, text := range map[string]string{
		"empty":         "",
		"no START":      p.text() + "STOP;\n",
		"no definition": "CREATE DOMAIN d;\nUSE d;\nSTART;\n",
	} {
		t.Run(name, func(t *testing.T) {
			done := nodes.RunProgram(t, p.root, text)
			if done.Code != 2 {
				t.Errorf("exit %d, want 2", done.Code)
			}
			nodes.Contains(t, done.Stderr, "nothing runs", "START;")
		})
	}
}

// TestRunPublishesTheEnd: when the sources are read to their end nothing waits for the end of a long FLUSH EACH.
func TestRunPublishesTheEnd(t *testing.T) {
	p := program{root: t.TempDir()}
	nodes.WriteFile(t, p.root+"/in.ndjson", []byte(goods(1, 3)))
	nodes.WriteFile(t, p.root+"/p.nspl", []byte(strings.ReplaceAll(p.text(), "FLUSH EACH 5ms", "FLUSH EACH 1h")))
	if done := nodes.Run(t, p.root, "run", p.root+"/p.nspl", "--file-root", p.root); done.Code != 0 {
		t.Errorf("exit %d: %s", done.Code, done.Stderr)
	}
	sameLines(t, p.root+"/out.ndjson", good(1), good(2), good(3))
}
