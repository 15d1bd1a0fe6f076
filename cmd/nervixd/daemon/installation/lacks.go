// SPDX-License-Identifier: Apache-2.0

package installation

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// Lacks lists the connectors, roots and source files of a domain that this node has not, ascending. They are named as the definitions name them,
// so that the lists of two nodes compare.
func (c Checker) Lacks(d *registry.Domain) []string {
	var missing []string
	for _, kind := range []ident.Kind{ident.KindIngestor, ident.KindEmitter} {
		for _, def := range d.OfKind(kind) {
			switch stmt, _ := parse.Statement(def.Text); s := stmt.(type) {
			case *ast.CreateIngestor:
				missing = append(missing, c.lacksConnector(s.Source.SourceKind())...)
				if file, ok := s.Source.(*ast.FileSource); ok {
					missing = append(missing, c.lacksFile(d, file.Client.Name, file.Path.Value)...)
				}
			case *ast.CreateEmitter:
				missing = append(missing, c.lacksConnector(s.Sink.SinkKind())...)
				if file, ok := s.Sink.(*ast.FileSink); ok {
					missing = append(missing, c.lacksFile(d, file.Client.Name, "")...)
				}
			}
		}
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

func (c Checker) lacksConnector(kind ast.ClientType) []string {
	name := strings.ToLower(string(kind))
	if _, ok := c.Plugins.Descriptor(name); !ok {
		return []string{"connector " + name}
	}
	return nil
}

// lacksFile looks for the root of a client and, unless path is empty, for a file below it.
func (c Checker) lacksFile(d *registry.Domain, client ident.Name, path string) (missing []string) {
	def, ok := d.Definitions.Get(registry.Key{Kind: ident.KindClient, Name: client})
	if !ok {
		return nil
	}
	stmt, _ := parse.Statement(def.Text)
	made, ok := stmt.(*ast.CreateClient)
	if !ok || made.Config.Find("root") == nil {
		return nil
	}
	root := made.Config.Find("root").Text
	folder := fileroot.Folder(root, c.FileRoot)
	if info, err := os.Stat(folder); err != nil || !info.IsDir() || c.Plugins.CheckPath(folder) != nil {
		missing = append(missing, "root "+strconv.Quote(root))
	}
	if path != "" && (missing != nil || !c.hasFile(folder, strings.Split(filepath.Clean(path), "/"))) {
		missing = append(missing, "file "+strconv.Quote(filepath.Join(root, path)))
	}
	return missing
}

// hasFile walks the steps of a path or a pattern from a folder, up to the first file that a source may read.
func (c Checker) hasFile(at string, steps []string) bool {
	if len(steps) == 0 {
		info, err := os.Stat(at)
		return err == nil && !info.IsDir() && c.Plugins.CheckPath(at) == nil
	}
	if !strings.Contains(steps[0], "*") {
		return c.hasFile(filepath.Join(at, steps[0]), steps[1:])
	}
	entries, _ := os.ReadDir(at)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return fileroot.Match(steps[0], e.Name()) && c.hasFile(filepath.Join(at, e.Name()), steps[1:])
	})
}
