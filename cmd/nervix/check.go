// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/internal/desired"
)

const checkHelp = `check validates a program without a server. Pass - to read standard input.

It checks syntax, names, types, routes, cycles, transactions and the selected domain. Validation of a
domain stops at its first invalid statement. Warnings point out likely mistakes, such as a field that
stays null or a relay without a reader, and statements that depend on objects outside the file.

It does not open input files or WASM modules. Options of connectors that are not built in are
validated only with --connectors.

Exit codes: 0 valid, even with warnings; 1 invalid; 2 usage or syntax error.`

func checkCommand(t terminal, o *options) *cobra.Command {
	var folder string
	c := &cobra.Command{
		Use:   "check FILE",
		Short: "Validate a program offline",
		Long:  checkHelp,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usage("check takes one file")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := endAtSignal(cmd.Context()); err != nil {
				return err
			}
			p := printer{terminal: t, format: o.format}
			src, err := p.readSource(args[0], expandSource)
			if err != nil {
				return err
			}
			var installed fs.FS
			if folder != "" {
				installed = os.DirFS(folder)
			}
			connectors, err := desired.Connectors(installed)
			if err != nil {
				return usage(fmt.Sprintf("--connectors %s: %v", folder, err))
			}
			script, defects := checkModels(src.statements, connectors, o.selected())
			if len(defects) > 0 {
				p.defects(src, defects)
				return told(exitFailed)
			}
			for _, w := range script.Warnings() {
				fmt.Fprint(t.err, src.warning(w))
			}
			if o.format == formatTable {
				fmt.Fprintf(t.out, "%s parsed, %s validated; no errors\n",
					describe(len(src.statements), "statement"), describe(script.Checked, "definition"))
			}
			return nil
		},
	}
	c.Flags().StringVar(&folder, "connectors", "", "directory of connectors, used to validate their options and metadata")
	return c
}

// checkModels validates statements offline. selected is the domain before the first USE, if any.
func checkModels(
	list []parse.Parsed, connectors planner.Connectors, selected ident.Domain,
) (script planner.Script, defects []defect) {
	script.Connectors, script.Selected, script.Protobuf = connectors, selected, compileProtobuf
	script.HashMap = validateHashMap
	for _, p := range list {
		script.Next(p.Stmt)
	}
	for _, f := range script.Findings {
		defects = append(defects, defect{f.Operation, f.Diagnostic})
	}
	if len(defects) > 0 {
		return script, defects
	}
	for _, d := range preflight.CheckOffline(script.Catalogs()) {
		i := slices.IndexFunc(list, func(p parse.Parsed) bool { return d.Span.Offset < p.Span.End() })
		defects = append(defects, defect{i + 1, d})
	}
	return script, defects
}
