// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/hashmap"
	"github.com/nervix-go/nervix/host/storage/resource/protosource"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/desired"
)

// Check validates the file at path without a node, and prints the findings. connectorDir, unless
// empty, has the descriptors of additional connectors.
func Check(t cli.Terminal, o cli.Options, path, connectorDir string) error {
	p := Printer{Terminal: t, Format: o.Format}
	src, err := p.ReadSource(path, ExpandSource)
	if err != nil {
		return err
	}
	var installed fs.FS
	if connectorDir != "" {
		installed = os.DirFS(connectorDir)
	}
	connectors, err := desired.Connectors(installed)
	if err != nil {
		return cli.Usage(fmt.Sprintf("--connectors %s: %v", connectorDir, err))
	}
	script, defects := checkModels(src.Statements, connectors, o.SelectedDomain())
	if len(defects) > 0 {
		p.Defects(src, defects)
		return cli.SilentExit(cli.ExitFailed)
	}
	for _, w := range script.Warnings() {
		fmt.Fprint(t.Err, src.Warning(w))
	}
	if o.Format == cli.FormatTable {
		fmt.Fprintf(t.Out, "%s parsed, %s validated; no errors\n",
			cli.Plural(len(src.Statements), "statement"), cli.Plural(script.Checked, "definition"))
	}
	return nil
}

// checkModels validates statements offline. selected is the domain before the first USE, if any.
func checkModels(
	list []parse.Parsed, connectors planner.Connectors, selected ident.Domain,
) (script planner.Script, defects []Defect) {
	script.Connectors, script.Selected, script.Protobuf = connectors, selected, compileProtobuf
	script.HashMap = validateHashMap
	for _, p := range list {
		script.Next(p.Stmt)
	}
	for _, f := range script.Findings {
		defects = append(defects, Defect{f.Operation, f.Diagnostic})
	}
	if len(defects) > 0 {
		return script, defects
	}
	for _, d := range preflight.CheckOffline(script.Catalogs()) {
		i := slices.IndexFunc(list, func(p parse.Parsed) bool { return d.Span.Offset < p.Span.End() })
		defects = append(defects, Defect{i + 1, d})
	}
	return script, defects
}

// validateHashMap is planner.Script.HashMap. A directory that cannot be read leaves the hash map
// unvalidated, because the program may be meant to run elsewhere.
func validateHashMap(directory string, m *model.HashMap) error {
	root, err := os.OpenRoot(directory)
	if err != nil {
		return nil
	}
	defer root.Close()
	if m.Codec.NewDecoder() == nil { // its .proto files are not here
		return nil
	}
	file, err := root.Open(m.File.File)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = hashmap.Load(m, file)
	return err
}

// compileProtobuf is planner.Script.Protobuf. A directory that cannot be read leaves the codec
// unvalidated, because the file may be meant to run elsewhere.
func compileProtobuf(directory string, c *ast.ProtobufCodec) ([]byte, error) {
	tree, err := protosource.Directory(os.DirFS(directory))
	if err != nil {
		return nil, nil
	}
	return protosource.Compile(context.Background(), tree, c.Files(), c.Includes(), c.Message.Value)
}
