// SPDX-License-Identifier: Apache-2.0

package servers

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// SnapshotDisk kills a database server, copies its files and starts it again. restore, which may be
// called once, restarts it from that copy. The server must be a result of [Server.Another].
func (s *Server) SnapshotDisk(t testing.TB) (restore func()) {
	data := filepath.Join(s.dir, s.kind)
	s.Kill(t)
	nodes.NoError(t, exec.Command("cp", "-a", data, data+".snapshot").Run()) // os.CopyFS would change the owner
	s.Start(t)
	return func() {
		s.Kill(t)
		nodes.NoError(t, os.RemoveAll(data))
		nodes.NoError(t, os.Rename(data+".snapshot", data))
		s.Start(t)
	}
}
