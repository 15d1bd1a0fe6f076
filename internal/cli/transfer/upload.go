// SPDX-License-Identifier: Apache-2.0

package transfer

import (
	"context"
	"errors"
	"fmt"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/internal/cli"
)

// Uploader is the part of a session that uploads directories.
type Uploader interface {
	Upload(context.Context, client.UploadOptions) (client.UploadOutcome, error)
}

// UploadReport is the line of `nervix upload --format jsonl`, and the data of the statement.
type UploadReport struct {
	Domain       string          `json:"domain"`
	Resource     string          `json:"resource"`
	Version      uint64          `json:"version"`
	Reference    string          `json:"reference"`
	Files        uint64          `json:"files"`
	Bytes        uint64          `json:"bytes"`
	ArchiveBytes uint64          `json:"archive_bytes"`
	Skipped      []skippedReport `json:"skipped"`
	SkippedMore  int             `json:"skipped_more"`
}

type skippedReport struct {
	Path string `json:"path"`
	Why  string `json:"is"`
}

// RunUpload uploads a directory and prints the new version. A failed upload is a *cli.ExitError.
func RunUpload(ctx context.Context, t cli.Terminal, n Uploader, o cli.Options, u client.UploadOptions) error {
	out, err := Upload(ctx, t, n, u)
	var e *client.Error
	if errors.As(err, &e) && e.Reference != "" && !errors.Is(err, client.ErrUncertain) {
		e.Reference = "" // there is nothing to repeat
	}
	hint := fault.Lookup(fault.CodeOf(err)).Hint
	switch {
	case err == nil && o.Format == cli.FormatJSONL:
		return cli.WriteJSONLine(t.Out, UploadReportOf(u, out))
	case err == nil:
		_, err := fmt.Fprintln(t.Out, out.Version)
		return err
	case errors.Is(err, client.ErrUncertain):
		return cli.Exitf(cli.ExitUncertain, "%v\n  hint: repeat the command with --reference %s to learn the version",
			err, e.Reference)
	case fault.Has(err, fault.ResourceFolder):
		return cli.Exitf(cli.ExitUsage, "%v\n  hint: %s", err, hint)
	case errors.Is(err, client.ErrUpload) && hint != "":
		return cli.Exitf(cli.ExitFailed, "%v\n  hint: %s", err, hint)
	case errors.Is(err, client.ErrCancelled):
		return cli.Exitf(cli.ExitFailed, "%s\n  hint: %s", CancelledMessage(u.Resource), CancelledHint)
	case errors.Is(err, client.ErrUpload), errors.Is(err, client.ErrRejected):
		return cli.Exitf(cli.ExitFailed, "%v", err)
	case errors.Is(err, client.ErrAuthentication):
		return cli.Exitf(cli.ExitAuthentication, "%v", err)
	}
	return cli.Exitf(cli.ExitConnect, "%v\n  hint: %s", err, fault.Lookup(fault.CLIUnreachable).Hint)
}

// Upload sends a directory, and prints its progress and the skipped entries to standard error.
func Upload(ctx context.Context, t cli.Terminal, n Uploader, u client.UploadOptions) (client.UploadOutcome, error) {
	show := newProgress(t.Err, u.Resource)
	u.Progress = show.update
	var out client.UploadOutcome
	var err error
	if u.Directory, err = client.ExpandHome(u.Directory); err == nil {
		out, err = n.Upload(ctx, u)
	}
	show.end(err == nil)
	if err != nil {
		return out, err
	}
	for _, s := range out.Skipped {
		t.Notef("skipped %s: it is %s", quote(s.Path), s.Why)
	}
	if out.SkippedMore > 0 {
		t.Notef("skipped %d more entries that are neither files nor directories", out.SkippedMore)
	}
	return out, nil
}

// CancelledHint is the hint that follows CancelledMessage.
const CancelledHint = "run the command again to restart the upload"

// CancelledMessage describes an upload that was interrupted before the whole directory was sent.
func CancelledMessage(resource string) string {
	return "interrupted: the upload to resource " + resource +
		" was cancelled and no version was created; its version number will not be reused"
}

// quote formats a path that may contain any character.
func quote(path string) string { return fmt.Sprintf("%q", path) }

// UploadReportOf returns the report of a completed upload.
func UploadReportOf(u client.UploadOptions, out client.UploadOutcome) UploadReport {
	r := UploadReport{Domain: u.Domain, Resource: u.Resource, Version: out.Version, Reference: out.Reference,
		Files: out.Files, Bytes: out.Bytes,
		ArchiveBytes: out.ArchiveBytes, Skipped: []skippedReport{}, SkippedMore: out.SkippedMore}
	for _, s := range out.Skipped {
		r.Skipped = append(r.Skipped, skippedReport(s))
	}
	return r
}
