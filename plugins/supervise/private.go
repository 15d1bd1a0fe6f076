// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"errors"
	"path/filepath"

	"github.com/nervix-go/nervix/plugins/fileroot"
)

// CheckPath says why connectors may not touch an absolute path as links stand; nil if they may.
func (h *Host) CheckPath(path string) error { return fileroot.Check(path, h.o.FileRoot, h.o.Private) }

// forbidden returns the reason why a source or sink must not be passed to its connector: its file
// is in one of the node's private directories. Otherwise it returns "". Connectors enforce this
// themselves, except those built before the protocol included these directories.
func (p *process) forbidden(client, options map[string]string) string {
	if client["root"] == "" {
		return ""
	}
	// A connector may take `link/..` as the system does, or clean it away first.
	written := fileroot.Folder(client["root"], p.configure.GetFileRoot()) + "/" + options["path"]
	for _, path := range []string{written, filepath.Clean(written)} {
		if err := fileroot.Check(path, p.configure.GetFileRoot(), p.configure.GetPrivateFolders()); errors.Is(err, fileroot.ErrPrivate) {
			return path + ": " + err.Error()
		}
	}
	return ""
}
