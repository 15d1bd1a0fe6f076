// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/cmd/nervixd/local"
	"github.com/nervix-go/nervix/host/datadir"
	"github.com/nervix-go/nervix/host/osclock"
)

// resetPatience is how long the command waits for a node that runs.
const resetPatience = 30 * time.Second

func resetPasswordCommand() *cobra.Command {
	var data string
	c := &cobra.Command{
		Use:   "reset-password --data DIR",
		Short: "Give admin another password, on the machine of a node",
		Long: `reset-password has the node generate a password for admin and write it into context.json: at once if the node runs, else when it starts.

admin becomes an administrator again, also if it was dropped. In a cluster any one node will do, as long as it has a quorum.`,
		Args: noArguments,
		RunE: func(c *cobra.Command, _ []string) error {
			if data == "" {
				return usage("--data names no folder")
			}
			return resetPassword(c.Context(), c.OutOrStdout(), data)
		},
	}
	c.Flags().StringVar(&data, "data", "", "data folder of the node (required)")
	return c
}

func resetPassword(ctx context.Context, out io.Writer, data string) error {
	node, file := local.NodeIn(data), filepath.Join(data, "context.json")
	if err := datadir.RequestReset(node); err != nil {
		return err
	}
	if !datadir.InUse(node) {
		fmt.Fprintf(out, "the node does not run; its next start resets the password of admin and writes it into %s\n", file)
		return nil
	}
	ctx, cancel := osclock.WithTimeout(ctx, resetPatience)
	defer cancel()
	for datadir.ResetRequested(node) {
		if osclock.Wait(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("the node has not reset the password within %v, see its log; the request stays, and is served once the node listens and has a quorum", resetPatience)
		}
	}
	if node != data {
		if err := local.CopyContext(node, data); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "the password of admin is reset; %s holds it\n", file)
	return nil
}
