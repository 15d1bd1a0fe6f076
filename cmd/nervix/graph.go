// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/graph"
)

const graphHelp = `Draw the domain selected by --domain, or all domains, to standard output.

With FILE (- for standard input), no server is needed. Without FILE, the graph comes from the server.
For a running domain, edges show rows per second and total rows, relays show their fill level, and
blocked operators are red. Dashed edges carry error records. A table or view is one box.`

func graphCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "graph [FILE]",
		Short:   "Draw the graph of a file or of a running domain",
		Long:    graphHelp,
		Example: "  nervix graph pipeline.nspl > pipeline.svg\n  nervix graph --domain weather --format mermaid",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.ExitOnSignal(cmd.Context()); err != nil {
				return err
			}
			return graph.Draw(cmd.Context(), t, *o, format, args)
		},
	}
	c.Flags().StringVar(&format, "format", "svg", "svg, mermaid or dot")
	return c
}
