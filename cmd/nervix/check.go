// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/cmd/nervix/desired"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/planner"
)

const checkHelp = `check reads a file, or standard input for -, without a node.

The text is parsed. Then the statements of each domain that the text itself creates with CREATE DOMAIN are checked as a node would check
them, up to the first that would be refused: names, types, routes, cycles, and changes of a running domain. What only a node knows is not
checked: statements in other domains, the file root, and without --connectors the options and metadata of connectors that are not built in.
A relay that nobody reads is a warning.

Exits: 0 no defects, 1 a statement would be refused, 2 usage or syntax.`

func checkCommand(t terminal, o *options) *cobra.Command {
	var folder string
	c := &cobra.Command{
		Use:   "check FILE",
		Short: "Read a file without a node",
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
			src, err := p.readSource(args[0])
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
			script, defects := checkModels(src.statements, connectors)
			if len(defects) > 0 {
				p.defects(src, defects)
				return told(exitFailed)
			}
			for _, w := range script.Unread() {
				fmt.Fprint(t.err, src.shown.Warning(w))
			}
			if o.format == formatTable {
				fmt.Fprintf(t.out, "%s parsed, %d of them definitions that were checked as a whole; no defects\n", describe(len(src.statements), "statement"), script.Checked)
			}
			return nil
		},
	}
	c.Flags().StringVar(&folder, "connectors", "", "folder of connectors, whose descriptors judge options and metadata")
	return c
}

// checkModels plans the statements in the domains that the text creates.
func checkModels(list []parse.Parsed, connectors planner.Connectors) (script planner.Script, defects []defect) {
	script.Connectors = connectors
	for _, p := range list {
		script.Next(p.Stmt)
	}
	for _, f := range script.Findings {
		defects = append(defects, defect{f.Operation, f.Diagnostic})
	}
	return script, defects
}
