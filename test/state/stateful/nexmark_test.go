// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// TestNexmark runs the benchmark's programs on a small input. The script compares each result with
// DuckDB's. At one event per second, the input spans hundreds of windows and three hours of the day.
func TestNexmark(t *testing.T) {
	t.Parallel()
	script, err := filepath.Abs("../../../bench/nexmark/nexmark.py")
	nodes.NoError(t, err)
	done := nodes.RunCommand(t, t.TempDir(), exec.Command(servers.Python(t), script,
		"--nervixd", nodes.Built().Daemon, "--events", "5000", "--rate", "1", "--rounds", "1"))
	if checked := strings.Count(done.Stdout, "\n| q"); done.Code != 0 || checked != 23 {
		t.Errorf("exit code %d after %d of 23 queries:\n%s%s", done.Code, checked, done.Stdout, done.Stderr)
	}
}
