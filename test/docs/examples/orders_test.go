// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestFirstConnector runs the connector that docs/how-to/write-a-connector.md begins with. It has no line numbers.
func TestFirstConnector(t *testing.T) {
	_, code, _ := strings.Cut(string(nodes.ReadFile(t, examples+"orders/main.go")), "\n)\n\n")
	if code == "" || !strings.Contains(string(nodes.ReadFile(t, "../../../docs/how-to/write-a-connector.md")), code) {
		t.Error("docs/how-to/write-a-connector.md does not show examples/orders as it is")
	}
	folder := install(t, "orders", "file")
	compare(t, run(t, "tour/first.nspl", "tour/orders.ndjson", "--connectors", folder), map[string][]string{
		"first.ndjson": {`{"order":1,"customer":"shop","amount":9.5}`, `{"order":2,`, `{"order":3,`, `{"order":4,`, `{"order":5,`},
	})
	if done := runWith(t, nodes.Built().Daemon, "ingestor", "--connectors", folder); done.Code != 1 || !strings.Contains(done.Stderr, "metadata.line") {
		t.Errorf("a program that reads metadata: exit %d\n%s", done.Code, done.Stderr)
	}

	// Who serves FILE for `nervixd run`. The file has 7 orders, the connector 5; a connector without a process has the number 0.
	copied, ours := filepath.Join(t.TempDir(), "nervixd"), filepath.Dir(nodes.Built().File)
	nodes.NoError(t, os.WriteFile(copied, nodes.ReadFile(t, nodes.Built().Daemon), 0o700))
	served := func(name string, done nodes.Finished, read string, builtIn bool) {
		if done.Code != 0 || !strings.Contains(done.Stdout, read) || strings.Contains(done.Stderr, "pid=0") != builtIn {
			t.Errorf("%s: exit %d\n%s%s", name, done.Code, done.Stdout, done.Stderr)
		}
	}
	served("ours beside it", runWith(t, nodes.Built().Daemon, "first"), "read=7", true)
	served("ours, named", runWith(t, copied, "first", "--connectors", ours), "read=7", false)
	served("nothing beside it", runWith(t, copied, "first"), "read=7", true)
	nodes.NoError(t, os.Symlink(folder, filepath.Join(filepath.Dir(copied), "connectors")))
	served("another beside it", runWith(t, copied, "first"), "read=5", false)
}

// runWith runs a program of the tour with a daemon.
func runWith(t *testing.T, daemon, program string, flags ...string) nodes.Finished {
	t.Helper()
	root := t.TempDir()
	nodes.WriteFile(t, root+"/orders.ndjson", nodes.ReadFile(t, examples+"tour/orders.ndjson"))
	nodes.WriteFile(t, root+"/p.nspl", nodes.ReadFile(t, examples+"tour/"+program+".nspl"))
	return nodes.RunCommand(t, root, exec.Command(daemon, append([]string{"run", "p.nspl", "--verbose", "--file-root", root}, flags...)...))
}
