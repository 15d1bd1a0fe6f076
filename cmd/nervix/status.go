// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/monitor"
)

func statusCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the node, its connectors, and blocked pipelines",
		Args:  none("status takes no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return monitor.Status(cmd.Context(), t, *o)
		},
	}
}
