// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/daemon/server"
	"github.com/nervix-go/nervix/internal/process"
)

func resetPasswordCommand() *cobra.Command {
	var data string
	c := &cobra.Command{
		Use:   "reset-password --data DIR",
		Short: "Generate a new password for admin",
		Long: `Generate a new password for admin and write it to DIR/context.json. A running
node does this immediately, a stopped node at its next start.

The user admin is recreated if necessary and becomes an administrator again. In a
cluster, run this on any one node that has a quorum.`,
		Args: noArguments,
		RunE: func(c *cobra.Command, _ []string) error {
			if data == "" {
				return process.Usage("--data DIR is required")
			}
			return server.ResetPassword(c.Context(), c.OutOrStdout(), data)
		},
	}
	c.Flags().StringVar(&data, "data", "", "data directory of the node (required)")
	return c
}
