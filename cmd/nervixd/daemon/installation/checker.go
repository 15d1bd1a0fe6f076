// SPDX-License-Identifier: Apache-2.0

// Package installation judges definitions by what only one machine knows: its connectors and its files.
package installation

import (
	"path/filepath"
	"strings"

	"github.com/nervix-go/nervix/host/control/survey"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// Checker judges by what only this installation knows: which connectors exist and where files may lie (P-004).
type Checker struct {
	Plugins  *supervise.Host
	FileRoot string
}

// Check implements control.Checker.
func (c Checker) Check(_ ident.Domain, uses []survey.Use) (found planner.Findings) {
	for _, u := range uses {
		found = append(found, planner.At(u.Operation, append(c.installation(u.Definition), c.checkConfined(u.Definition, u.Client)...))...)
	}
	return found
}

func (c Checker) installation(change ast.Statement) fault.Diagnostics {
	var found fault.Diagnostics
	need := func(kind ast.ClientType, span fault.Span, source, sink bool) {
		name := strings.ToLower(string(kind))
		d, ok := c.Plugins.Descriptor(name)
		switch {
		case !ok:
			found = append(found, fault.At(fault.StageCheck, fault.PluginUnknown, span, "no connector of kind `"+name+"` is installed on this node",
				"put its binary and its descriptor into the connectors folder and restart"))
		case source && d.Source == nil:
			found = append(found, fault.At(fault.StageCheck, fault.PluginUnknown, span, "the connector `"+name+"` is no source", ""))
		case sink && d.Sink == nil:
			found = append(found, fault.At(fault.StageCheck, fault.PluginUnknown, span, "the connector `"+name+"` is no sink", ""))
		}
	}
	switch s := change.(type) {
	case *ast.CreateClient:
		need(s.Type, s.Where(), false, false)
		found = append(found, c.root(s)...)
	case *ast.CreateIngestor:
		need(s.Source.SourceKind(), s.Source.Where(), true, false)
	case *ast.CreateEmitter:
		need(s.Sink.SinkKind(), s.Sink.Where(), false, true)
	}
	return found
}

// root checks that a FILE client stays below the node's file root.
func (c Checker) root(s *ast.CreateClient) fault.Diagnostics {
	entry := s.Config.Find("root")
	if entry == nil {
		return nil
	}
	relative, err := filepath.Rel(c.FileRoot, fileroot.Folder(entry.Text, c.FileRoot))
	if err == nil && relative != ".." && !strings.HasPrefix(relative, "../") {
		return nil
	}
	return fault.Diagnostics{fault.At(fault.StageCheck, fault.ModelOption, entry.Where(),
		"root lies outside the file root of this node, "+c.FileRoot, "start the node with a --file-root that holds it, or choose a folder below")}
}
