// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/apply"
)

const exportHelp = `Print the domain selected by --domain, or all domains, as a program for nervix apply.

Resource versions are identified by checksum. Resource files, users, source positions and guest state
are not exported.`

func exportCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "export",
		Short: "Print pipelines as a file for apply",
		Long:  exportHelp,
		Args:  none("export takes no arguments; select a domain with --domain"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return apply.Export(cmd.Context(), t, *o)
		},
	}
}
