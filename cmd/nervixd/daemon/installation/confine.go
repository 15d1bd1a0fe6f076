// SPDX-License-Identifier: Apache-2.0

package installation

import (
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// Programs are the absolute paths of what the node runs, which no source or sink may touch: its binary, its connectors with their descriptors, and
// their folder, unless that holds the whole file root.
func Programs(folder string, installed map[string]supervise.Installed, fileRoot string) (paths []string) {
	if self, err := os.Executable(); err == nil {
		paths = append(paths, self)
	}
	for _, c := range installed {
		if c.Path != "" {
			paths = append(paths, c.Path, c.DescriptorPath)
		}
	}
	if _, err := os.Stat(folder); err != nil {
		return paths
	}
	if folder, err := filepath.Abs(folder); err == nil && fileroot.Check(fileRoot, fileRoot, []string{folder}) == nil {
		paths = append(paths, folder)
	}
	return paths
}

// checkConfined refuses at CREATE a root, source or sink that leads into the data folder or out of the file root as links stand. It is the early
// answer only: links change, so connectors check whenever they open a file.
func (c Checker) checkConfined(change ast.Statement, own *ast.CreateClient) fault.Diagnostics {
	var client *ast.CreateClient
	path, span := "", change.Where()
	switch s := change.(type) {
	case *ast.CreateClient:
		client = s
	case *ast.CreateIngestor:
		if file, ok := s.Source.(*ast.FileSource); ok {
			client, path, span = own, file.Path.Value, file.Path.Span
		}
	case *ast.CreateEmitter:
		if file, ok := s.Sink.(*ast.FileSink); ok {
			client, path, span = own, file.Path.Value, file.Path.Span
		}
	}
	if client == nil || client.Config.Find("root") == nil || len(c.root(client)) > 0 {
		return nil
	}
	path = filepath.Join(fileroot.Folder(client.Config.Find("root").Text, c.FileRoot), path)
	if err := c.Plugins.CheckPath(path); err != nil {
		return fault.Diagnostics{fault.At(fault.StageCheck, fault.ModelPath, span, path+": "+err.Error(), "")}
	}
	return nil
}
