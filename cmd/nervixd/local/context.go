// SPDX-License-Identifier: Apache-2.0

package local

import (
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/host/datadir"
)

// NodeIn is the data folder of a node of the cluster in folder, if possible of one that runs. Without a cluster it is folder itself.
func NodeIn(folder string) string {
	c, found := Cluster{Data: folder}, folder
	for k := made(folder); k > 0; k-- {
		if !datadir.HasNode(c.folder(k)) {
			continue
		}
		if found = c.folder(k); datadir.InUse(found) {
			break
		}
	}
	return found
}

// CopyContext makes the context file of a node that of the cluster in folder.
func CopyContext(node, folder string) error {
	content, err := os.ReadFile(filepath.Join(node, contextName))
	if err != nil {
		return err
	}
	return (&Cluster{Data: folder}).write(contextName, content)
}
