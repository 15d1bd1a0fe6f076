// SPDX-License-Identifier: Apache-2.0

package badinput

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestAStoppingNodeLivesAndIsNotReady holds a node in its drain by a sink that cannot open its file.
func TestAStoppingNodeLivesAndIsNotReady(t *testing.T) {
	p := program{root: t.TempDir()}
	nodes.WriteFile(t, p.root+"/in.ndjson", []byte(goods(1, 10)))
	nodes.NoError(t, os.Mkdir(p.root+"/out.ndjson", 0o755))
	n := nodes.Start(t, nodes.Options{Root: p.root, Flags: []string{"--drain-timeout", "10m"}})
	s := n.Dial()
	s.Do(p.text())
	nodes.Eventually(t, "lines wait at a ready node", func() bool { return s.Ingestor("feed").Unresolved == 10 && n.Get("/readyz") == "ok\n" })

	n.Signal(syscall.SIGTERM)
	nodes.Eventually(t, "/readyz fails", func() bool {
		return strings.Contains(n.Get("/readyz"), "[-] sessions accepted: the node is shutting down")
	})
	nodes.Contains(t, n.Get("/livez"), "ok")
	nodes.Contains(t, n.Get("/metrics"), "nervix_row_memory_bytes")
	err := knock(t.Context(), n.Config())
	if !errors.Is(err, client.ErrConnect) {
		t.Errorf("a login during the stop: %v", err)
	}
	nodes.Contains(t, fmt.Sprint(err), "the node is shutting down")

	nodes.NoError(t, os.Remove(p.root+"/out.ndjson"))
	if code := n.Exit(); code != 0 {
		t.Errorf("exit %d", code)
	}
	sameLines(t, p.root+"/out.ndjson", lines(goods(1, 10))...)
}
