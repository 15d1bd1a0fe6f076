// SPDX-License-Identifier: Apache-2.0

package installation

import (
	"path/filepath"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// checkWriters refuses an emitter whose file an emitter of another domain writes already: one writer a path over all domains (nspl 14.6). The
// model check does the same inside a domain. Two commands under way in two domains at once may both pass; then the lock of the file
// keeps the second emitter from writing and its status says so.
func (c Checker) checkWriters(domain ident.Domain, base []ast.Definition, change ast.Statement, changes []ast.Statement) fault.Diagnostics {
	e, ok := change.(*ast.CreateEmitter)
	if !ok {
		return nil
	}
	target := c.fileTarget(e, func(client ident.Name) *ast.CreateClient {
		return clientOf(client, base, changes)
	})
	if target == "" {
		return nil
	}
	s := c.State()
	for _, name := range s.DomainNames() {
		if name == domain {
			continue
		}
		if writer, ok := c.writerOf(s.Domains[name], target); ok {
			d := fault.At(fault.StagePlan, fault.ModelWriter, e.Sink.Where(), "EMITTER "+string(writer.Name)+" of domain "+string(name)+" writes this file already",
				"give each emitter its own path")
			d.Related = []ident.Ref{writer}
			return fault.Diagnostics{d}
		}
	}
	return nil
}

// writerOf finds the emitter of a domain that writes a file.
func (c Checker) writerOf(d *registry.Domain, target string) (ident.Ref, bool) {
	for _, key := range d.Keys() {
		if key.Kind != ident.KindEmitter {
			continue
		}
		stmt, diagnostics := parse.Statement(d.Definitions.At(key).Text)
		e, ok := stmt.(*ast.CreateEmitter)
		if len(diagnostics) > 0 || !ok {
			continue // a stored definition that cannot be read is told where it is installed
		}
		found := c.fileTarget(e, func(client ident.Name) *ast.CreateClient {
			stored, ok := d.Definitions.Get(registry.Key{Kind: ident.KindClient, Name: client})
			if !ok {
				return nil
			}
			made, _ := parse.Statement(stored.Text)
			out, _ := made.(*ast.CreateClient)
			return out
		})
		if found == target {
			return key.In(d.Name), true
		}
	}
	return ident.Ref{}, false
}

// fileTarget is the file that an emitter writes; empty when it writes none.
func (c Checker) fileTarget(e *ast.CreateEmitter, client func(ident.Name) *ast.CreateClient) string {
	sink, ok := e.Sink.(*ast.FileSink)
	if !ok {
		return ""
	}
	def := client(sink.Client.Name)
	if def == nil {
		return ""
	}
	root := def.Config.Find("root")
	if root == nil {
		return ""
	}
	return filepath.Join(fileroot.Folder(root.Text, c.FileRoot), sink.Path.Value)
}
