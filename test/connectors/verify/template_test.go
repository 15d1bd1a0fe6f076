// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The template in Python is tested with its SDK.
func TestGoTemplate(t *testing.T) {
	checkout := nodes.Must(filepath.Abs("../../.."))
	dir := filepath.Join(t.TempDir(), "shop")
	nodes.Run(t, t.TempDir(), "connector", "init", dir, "--checkout", checkout).Must(t)

	// The checkout's sums and the usual flags spare the build a network and a second copy of each dependency.
	nodes.WriteFile(t, filepath.Join(dir, "go.sum"), nodes.ReadFile(t, filepath.Join(checkout, "plugins/go/go.sum")))
	run := exec.Command("make", "--silent", "try", "verify", "GO_BUILD=go build")
	run.Env = append(os.Environ(), "MAKEFLAGS=", "PATH="+filepath.Dir(nodes.Built().Daemon)+":"+os.Getenv("PATH"))
	done := nodes.RunCommand(t, dir, run)
	done.Must(t)
	const totals = `{"item":"coffee","total":4}` + "\n" + `{"item":"tea","total":8}` + "\n"
	if !strings.HasPrefix(done.Stdout, totals) || !strings.Contains(done.Stderr, "12 hold") {
		t.Errorf("%+v", done)
	}
	copied := string(nodes.ReadFile(t, filepath.Join(dir, "data/copy.ndjson")))
	if want := string(nodes.ReadFile(t, filepath.Join(dir, "data/orders.ndjson"))); copied != want {
		t.Errorf("the sink wrote %q", copied)
	}
}
