// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/transfer"
)

// upload executes UPLOAD RESOURCE in the client, because the node cannot read the directory.
func (b *Batch) upload(ctx context.Context, statement int, s *ast.Upload) Result {
	r := Result{Statement: statement, Parsed: b.Source.Statements[statement-1]}
	refuse := func(code fault.Code, message string) Result {
		r.Disposition, r.ExitCode = client.Failed, cli.ExitFailed
		r.Diagnostics = b.Source.Locate(r.Parsed, fault.Diagnostics{cli.Diagnostic(fault.StageAdmit, code, message)})
		return r
	}
	switch {
	case b.InTransaction:
		return refuse(fault.TransactionContent, "UPLOAD RESOURCE cannot be part of a transaction")
	case b.Domain == "":
		return refuse(fault.DomainUnselected, "UPLOAD RESOURCE needs a domain, and none is selected")
	}
	if s.Checksum != nil {
		if _, err := client.FolderChecksum(ctx, s.Directory.Value, s.Checksum.Value); err != nil {
			return refuse(fault.ResourceFolder, cli.ReasonOf(err))
		}
	}
	u := client.UploadOptions{Domain: b.Domain, Resource: string(s.Resource.Name), Directory: s.Directory.Value}
	out, err := transfer.Upload(ctx, b.Printer.Terminal, b.Session, u)
	switch {
	case errors.Is(err, client.ErrUpload),
		fault.CodeOf(err) != "" && !errors.Is(err, client.ErrUncertain) && !errors.Is(err, client.ErrProtocol):
		var e *client.Error
		if errors.As(err, &e) {
			r.reference, e.Reference = e.Reference, ""
		}
		return refuse(fault.CodeOf(err), cli.ReasonOf(err))
	case errors.Is(err, client.ErrCancelled):
		r = refuse(fault.CLICancelled, transfer.CancelledMessage(u.Resource))
		r.Diagnostics[0].Hint, r.Final = transfer.CancelledHint, true
		return r
	case err != nil:
		r.failed(err, ctx.Err() != nil)
		r.Diagnostics = b.Source.Locate(r.Parsed, r.Diagnostics)
		r.Final = r.Final || ctx.Err() != nil
		return r
	}
	r.Disposition, r.reference = client.Completed, out.Reference
	r.Text = fmt.Sprintf("version %d of resource %s is complete: %s, %d bytes",
		out.Version, u.Resource, cli.Plural(int(out.Files), "file"), out.Bytes)
	if b.Printer.Format == cli.FormatJSONL {
		data, err := json.Marshal(transfer.UploadReportOf(u, out))
		if err == nil {
			r.Data = string(data)
		}
	}
	return r
}
