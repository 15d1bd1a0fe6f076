// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/internal/daemon/member"
	"github.com/nervix-go/nervix/internal/process"
)

func reformCommand() *cobra.Command {
	var data string
	c := &cobra.Command{
		Use:   "reform --data DIR",
		Short: "Recover from permanent quorum loss by making one node a cluster",
		Long: `Remove all other nodes from the cluster without their consent. Stop the node
first, and run this command as the user that owns the data directory.

It prints the node's last revision; changes committed after that are lost. So is
state that only other nodes hold, including workers; a warning names its domains.
Then start the node, which is now a voter, and invite new nodes.

Never start the old nodes again: they could form a second cluster that writes to
the same outputs.`,
		Args: noArguments,
		RunE: func(c *cobra.Command, _ []string) error {
			if data == "" {
				return process.Usage("--data DIR is required")
			}
			if err := process.CheckOwner(data, os.Geteuid()); err != nil {
				return err
			}
			node, last, err := member.Reform(c.Context(), data, slog.New(slog.NewTextHandler(os.Stderr, nil)))
			if err == nil {
				fmt.Printf("nervixd reformed node=%s revision=%d\n", node, last)
			}
			return err
		},
	}
	c.Flags().StringVar(&data, "data", "", "data directory of the surviving node (required)")
	return c
}
