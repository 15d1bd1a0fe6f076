// SPDX-License-Identifier: Apache-2.0

package installation

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// Lacks returns, in order, the connectors, roots and source files that a shard needs and this node does not
// have. They are named as the definitions name them, so that the lists of two nodes compare. A glob need
// not match if its ingestor is idle, which means that it has no position in any file.
func (c Checker) Lacks(sh registry.Shard, idle func(*registry.Domain, ident.Name) bool) (missing []string) {
	for _, list := range c.needs(sh.Domain, sh.Holds, idle) {
		missing = append(missing, list...)
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

// LacksConnectors returns the entries of Lacks that are connectors. It looks at no file.
func (c Checker) LacksConnectors(sh registry.Shard) (missing []string) {
	installed := c.Connectors(sh.ID.Domain)
	for _, kind := range []ident.Kind{ident.KindIngestor, ident.KindEmitter} {
		for key, stored := range sh.Domain.OfKind(kind) {
			if !sh.Holds(key) {
				continue
			}
			if def, client := connection(sh.Domain, stored.Text); client != nil {
				missing = append(missing, c.lacksConnector(def, stored.Text, client, installed)...)
			}
		}
	}
	return missing
}

// Needs is like Lacks, for each operator of a domain that lacks something.
func (c Checker) Needs(d *registry.Domain, idle func(*registry.Domain, ident.Name) bool) map[registry.Key][]string {
	return c.needs(d, func(registry.Key) bool { return true }, idle)
}

func (c Checker) needs(
	d *registry.Domain, wanted func(registry.Key) bool, idle func(*registry.Domain, ident.Name) bool,
) map[registry.Key][]string {
	missing, installed := map[registry.Key][]string{}, c.Connectors(d.Name)
	for key := range d.OfKind(ident.KindInferencer) {
		if wanted(key) && c.RunsModels != nil && !c.RunsModels() {
			missing[key] = []string{"ONNX Runtime"}
		}
	}
	for _, kind := range []ident.Kind{ident.KindIngestor, ident.KindEmitter} {
		for key, def := range d.OfKind(kind) {
			if !wanted(key) {
				continue
			}
			if list := c.lacks(d, def.Text, installed, idle(d, key.Name)); len(list) > 0 {
				missing[key] = list
			}
		}
	}
	return missing
}

// connection parses an ingestor or emitter, and returns it with the client of the connector that serves it.
// The client is nil if there is no connector, or if a text cannot be parsed, which the engine reports.
func connection(d *registry.Domain, text string) (ast.Definition, *ast.CreateClient) {
	def, err := planner.Parse(text, "")
	if err != nil {
		return nil, nil
	}
	to, _ := ast.ConnectionOf(def)
	if to.Form == ast.ClientRows {
		return nil, nil
	}
	client := to.ImpliedClient(d.Name)
	if client == nil {
		stored := cmp.Or(d.Definitions.At(registry.Key{Kind: ident.KindClient, Name: to.Client.Name}), &registry.Definition{})
		tree, err := planner.Parse(stored.Text, stored.Descriptor)
		if err != nil {
			return nil, nil
		}
		client = tree.(*ast.CreateClient)
	}
	coding := catalog.CodingOf(def)
	parquet := coding.Format == ast.InlineParquet
	if stored := d.Definitions.At(registry.Key{Kind: ident.KindCodec, Name: coding.Codec.Name}); stored != nil {
		codec, _ := planner.Parse(stored.Text, "")
		parquet = catalog.IsParquetCodec(codec)
	}
	return def, served(client, parquet)
}

// lacksConnector returns the reasons why the installed connector cannot serve an ingestor or emitter with this text.
func (c Checker) lacksConnector(
	def ast.Definition, text string, client *ast.CreateClient, installed planner.Connectors,
) (missing []string) {
	_, sink := ast.ConnectionOf(def)
	name := "connector " + client.Type.Kind()
	if here, unknown := installed.Describe(client); unknown != nil {
		missing = []string{name}
	} else if err := c.fit(def, here); err != nil {
		missing = []string{name + " (" + err.Error() + ")"}
	} else if !sink {
		for _, column := range client.Descriptor.Source.Metadata {
			if read := "metadata." + column.Name; strings.Contains(text, read) && !slices.Contains(here.Descriptor.Source.Metadata, column) {
				missing = append(missing, read+" of "+name)
			}
		}
	}
	return missing
}

// lacks is Lacks for one ingestor or emitter.
func (c Checker) lacks(d *registry.Domain, text string, installed planner.Connectors, idle bool) []string {
	def, client := connection(d, text)
	if client == nil {
		return nil
	}
	_, sink := ast.ConnectionOf(def)
	missing := c.lacksConnector(def, text, client, installed)
	if root := client.Config.Find(descriptor.Root); root != nil && client.Descriptor.Rooted() {
		var read string
		if file := ast.FileOf(def, client.Descriptor); file != nil && !sink && !(idle && fileroot.IsGlob(file.Text)) {
			read = file.Text
		}
		missing = append(missing, c.lacksFile(root.Text, read)...)
	}
	return missing
}

// lacksFile looks for a root and, unless path is empty, for a file below it.
func (c Checker) lacksFile(root, path string) (missing []string) {
	folder := fileroot.Folder(root, c.FileRoot)
	if info, err := os.Stat(folder); err != nil || !info.IsDir() || c.Plugins.CheckPath(folder) != nil {
		missing = append(missing, "root "+strconv.Quote(root))
	}
	if path != "" && (missing != nil || !c.hasFile(folder, path)) {
		missing = append(missing, "file "+strconv.Quote(filepath.Join(root, path)))
	}
	return missing
}

// hasFile reports whether a path or glob names a file below root that a source may read.
func (c Checker) hasFile(root, path string) (found bool) {
	glob, _ := fileroot.ParseGlob(filepath.Clean(path)) // an invalid glob matches nothing
	glob.Walk(root, func(dir string, _ fileroot.Glob) []os.DirEntry {
		entries, _ := os.ReadDir(filepath.Join(root, dir))
		return entries
	}, func(name string) bool {
		name = filepath.Join(root, name)
		info, err := os.Stat(name)
		found = err == nil && !info.IsDir() && c.Plugins.CheckPath(name) == nil
		return !found
	})
	return found
}
