// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/transfer"
)

const uploadHelp = `Upload a directory as a new version of a resource, and print the version number.

Directories and regular files are uploaded. Links and special files are skipped and reported. File times
and owners do not affect the checksum. Running pipelines do not change: a definition selects a version
with VERSION n or VERSION LATEST.

The upload is retried if the connection is lost. If the outcome is unknown (exit code 3), repeat the
command with the printed --reference. This reports the version without creating a duplicate.

Exit codes: 0 done; 1 rejected or failed; 2 usage error or unreadable directory; 3 outcome unknown;
4 cannot connect; 5 authentication failed.`

func uploadCommand(t cli.Terminal, o *cli.Options) *cobra.Command {
	reference := ""
	c := &cobra.Command{
		Use:     "upload RESOURCE DIR",
		Short:   "Upload a directory as a new version of a resource",
		Long:    uploadHelp,
		Example: "  nervix --domain weather upload models ./models",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return cli.Usage("upload takes a resource and a directory")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Domain == "" {
				return cli.Usage("upload needs --domain, because a resource belongs to one domain")
			}
			c, err := cli.Connect(cmd.Context(), t, *o)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			return transfer.RunUpload(cmd.Context(), t, c, *o, client.UploadOptions{
				Domain: o.Domain, Resource: args[0], Directory: args[1], Reference: reference,
			})
		},
	}
	c.Flags().StringVar(&reference, "reference", "", "idempotency key for retrying an upload whose outcome is unknown")
	return c
}
