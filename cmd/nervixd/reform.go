// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/cmd/nervixd/daemon/member"
)

func reformCommand() *cobra.Command {
	var data string
	c := &cobra.Command{
		Use:   "reform --data DIR",
		Short: "Make a cluster of one from a node whose quorum is lost for good",
		Long: `reform drops every other node from the cluster of a data folder, without asking them. The node must not run.

It prints the last revision that this node had; what was committed after that is lost. Start the node as before, and invite new ones.
Never start the other folders again: together they could go on as a second cluster that writes the same files.`,
		Args: noArguments,
		RunE: func(c *cobra.Command, _ []string) error {
			if data == "" {
				return usage("--data names no folder")
			}
			if err := checkOwner(data, os.Geteuid()); err != nil {
				return err
			}
			node, last, err := member.Reform(c.Context(), data, slog.New(slog.NewTextHandler(os.Stderr, nil)))
			if err == nil {
				fmt.Printf("nervixd reformed node=%s revision=%d\n", node, last)
			}
			return err
		},
	}
	c.Flags().StringVar(&data, "data", "", "data folder of the node that is left (required)")
	return c
}
