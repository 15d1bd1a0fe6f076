// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/wire/backupfmt"
)

// archiver is the part of a session that transfers archives.
type archiver interface {
	Backup(context.Context, client.BackupOptions) (client.BackupReport, error)
	Restore(context.Context, client.RestoreOptions) (client.BackupReport, error)
}

// standardStream is the path of an archive on standard input or output.
const standardStream = "-"

// usesArchive reports whether a statement is BACKUP, RESTORE or DESCRIBE BACKUP.
func usesArchive(s ast.Statement) bool {
	switch s.(type) {
	case *ast.Backup, *ast.Restore, *ast.DescribeBackup:
		return true
	}
	return false
}

// needsNode reports whether any statement is not DESCRIBE BACKUP.
func (s *source) needsNode() bool {
	return slices.ContainsFunc(s.statements, func(p parse.Parsed) bool {
		_, offline := p.Stmt.(*ast.DescribeBackup)
		return !offline
	})
}

// beside returns a printer that leaves standard output alone if the statement writes an archive to it.
func (p printer) beside(s ast.Statement) printer {
	if p.receivesArchive(s) {
		p.out = p.err
	}
	return p
}

// receivesArchive reports whether the statement writes an archive to standard output, be it under a name
// such as /dev/stdout. A regular file does not count, because the archive replaces it.
func (p printer) receivesArchive(s ast.Statement) bool {
	b, ok := s.(*ast.Backup)
	if !ok || b.Path.Value == standardStream {
		return ok
	}
	f, ok := unescaped(p.out).(*os.File)
	if !ok {
		return false
	}
	out, outErr := f.Stat()
	named, namedErr := os.Stat(b.Path.Value)
	return outErr == nil && namedErr == nil && os.SameFile(out, named) &&
		(out.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0 || isTTY(f))
}

// archive executes a statement of the input that uses an archive.
func (b *batch) archive(ctx context.Context, statement int) result {
	p := b.source.statements[statement-1]
	var r result
	if b.print.receivesArchive(p.Stmt) && len(b.source.statements) > 1 {
		r = result{statement: statement, disposition: client.Failed, exit: exitFailed}
		r.diagnostics = fault.Diagnostics{complaint(fault.StageAdmit, fault.RequestAlone,
			"a BACKUP to standard output must be the only statement, or other results would corrupt the archive")}
	} else {
		r = b.archiveResult(ctx, statement, p.Stmt)
	}
	r.parsed, r.diagnostics = p, b.source.locate(p, r.diagnostics)
	return r
}

func (b *batch) archiveResult(ctx context.Context, statement int, s ast.Statement) result {
	r := result{statement: statement, parsed: parse.Parsed{Stmt: s}, disposition: client.Completed}
	traits := ast.TraitsOf(s)
	if traits.Format == nil {
		if r.reference = b.reference; r.reference == "" {
			r.reference = client.NewReference()
		}
	}
	var url string // of the object that a backup creates
	if backup, ok := s.(*ast.Backup); ok && isS3(backup.Path.Value) {
		named := *backup
		if isS3Prefix(named.Path.Value) {
			named.Path.Value = newArchiveURL(named.Path.Value)
		}
		s, url = &named, named.Path.Value
	}
	show := newArchiveProgress(b.print.err)
	report, err := b.transfer(ctx, s, r.reference, show.update)
	show.clear()
	if report.BLAKE3 != "" {
		r.text = report.Text()
		if url != "" {
			r.text = "url: " + plain.Line(url) + "\n" + r.text
		}
		if b.print.format == formatJSONL || traits.Format != nil && *traits.Format == ast.FormatJSON {
			data, _ := json.Marshal(struct { // every field can be encoded
				client.BackupReport
				URL string `json:"url,omitempty"`
			}{report, url})
			r.data = string(data)
		}
	}
	if err != nil {
		r.archiveFailed(err, ctx.Err() != nil)
	}
	if err != nil && len(report.Steps) > 0 {
		r.text = "the restore stopped; its reference is " + r.reference + "\n" + r.text
	}
	return r
}

func (r *result) archiveFailed(err error, interrupted bool) {
	list, remote := errors.AsType[fault.Diagnostics](err)
	local, coded := errors.AsType[*fault.Error](err)
	switch e, _ := errors.AsType[*client.Error](err); {
	case e != nil && errors.Is(err, client.ErrArgument):
		list = fault.Diagnostics{complaint(fault.StageAdmit, fault.CLIRejected, e.Detail)}
	case e != nil && !errors.Is(err, client.ErrBackup):
		if r.failed(err, interrupted); r.exit == exitUncertain {
			r.diagnostics[0].Hint = "repeat the command with --reference " + r.reference
		}
		return
	case !remote && coded:
		list = fault.Diagnostics{complaint(fault.StageApply, local.Code, reasonOf(local))}
		if e != nil {
			list[0].Hint = e.Hint
		}
	}
	r.disposition, r.exit, r.diagnostics = client.Failed, exitFailed, list
}

// transfer makes the call that a statement stands for. Its error is a *client.Error or has a code.
func (b *batch) transfer(
	ctx context.Context, stmt ast.Statement, reference string, progress func(client.BackupProgress),
) (report client.BackupReport, err error) {
	refuse := func(code fault.Code, message string) (client.BackupReport, error) {
		return report, fault.Diagnostics{complaint(fault.StageAdmit, code, message)}
	}
	if b.open {
		return refuse(fault.TransactionContent, "this statement cannot be part of a transaction")
	}
	var in io.Reader
	switch path := inputPath(stmt); {
	case isS3(path):
		download, err := openS3Archive(ctx, path)
		if err != nil {
			return report, s3Failure(err)
		}
		defer download.close()
		in = download
	case path == standardStream:
		if f, ok := b.print.in.(*os.File); ok && isTTY(f) {
			return refuse(fault.BackupFile, "an archive is not read from a terminal; redirect standard input, or name a file")
		}
		r := interruptible(ctx, b.print.in)
		defer r.Close()
		in = r
	}
	if s, ok := stmt.(*ast.DescribeBackup); ok {
		return verifyArchive(in, s.Path.Value)
	}
	session, ok := b.node.(archiver)
	if !ok {
		return refuse(fault.RequestUnsupported, "this session cannot transfer archives")
	}
	if s, ok := stmt.(*ast.Restore); ok {
		o := client.RestoreOptions{
			Domain: nameOf(s.Domain), As: nameOf(s.As), Resume: s.Resume, DryRun: s.DryRun, WithoutState: s.WithoutState,
			WithoutSourceOffsets: s.WithoutSourceOffsets, Reference: reference, Progress: progress,
		}
		if s.OnExistingUser != "FAIL" {
			o.OnExistingUser = client.UserPolicy(strings.ToLower(s.OnExistingUser))
		}
		if in != nil {
			o.Input = in
		} else if o.Path, err = archivePath(s.Path.Value); err != nil {
			return report, err
		}
		return session.Restore(ctx, o)
	}
	s := stmt.(*ast.Backup)
	o := client.BackupOptions{
		Domain: nameOf(s.Domain), WithoutResources: s.WithoutResources, WithoutState: s.WithoutState,
		WithoutPause: s.WithoutPause,
		Reference:    reference, Progress: progress,
	}
	if !s.Cluster && s.Domain == nil {
		if o.Domain = b.domain; o.Domain == "" {
			return refuse(fault.DomainUnselected, "BACKUP DOMAIN needs a name, because no domain is selected")
		}
	}
	if s.Timeout != nil {
		o.Timeout = time.Duration(min(s.Timeout.NS, math.MaxInt64))
	}
	if isS3(s.Path.Value) {
		return backupToS3(ctx, session, o, s.Path.Value)
	}
	if !b.print.receivesArchive(s) {
		if o.Path, err = archivePath(s.Path.Value); err != nil {
			return report, err
		}
	} else if o.Output = unescaped(b.print.out); isTTY(o.Output) {
		return refuse(fault.BackupFile, "an archive is not written to a terminal; redirect standard output, or name a file")
	}
	return session.Backup(ctx, o)
}

// inputPath returns the path of the archive that a statement reads, or "".
func inputPath(s ast.Statement) string {
	switch s := s.(type) {
	case *ast.Restore:
		return s.Path.Value
	case *ast.DescribeBackup:
		return s.Path.Value
	}
	return ""
}

// interruptible returns a reader whose reads end with ctx. A read of standard input cannot be cancelled,
// so a goroutine does it, which ends with the next read after Close or with the process.
func interruptible(ctx context.Context, from io.Reader) io.ReadCloser {
	r, w := io.Pipe()
	stop := context.AfterFunc(ctx, func() { w.CloseWithError(context.Cause(ctx)) })
	go func() {
		defer stop()
		_, err := io.CopyBuffer(w, struct{ io.Reader }{from}, make([]byte, 256<<10))
		w.CloseWithError(err)
	}()
	return r
}

func nameOf(name *ast.Ident) string {
	if name == nil {
		return ""
	}
	return string(name.Name)
}

func archivePath(path string) (string, error) {
	expanded, err := client.ExpandHome(path)
	return expanded, backupfmt.FileError("cannot find the archive", err)
}

// verifyArchive reads from in or, if that is nil, from the file at path.
func verifyArchive(in io.Reader, path string) (client.BackupReport, error) {
	if in != nil {
		return client.VerifyBackup(in)
	}
	path, err := archivePath(path)
	if err != nil {
		return client.BackupReport{}, err
	}
	file, err := os.Open(path)
	if err != nil {
		return client.BackupReport{}, backupfmt.FileError("cannot read the archive", err)
	}
	defer file.Close()
	return client.VerifyBackup(file)
}

// unescaped returns the writer below one that escapes control characters.
func unescaped(w io.Writer) io.Writer {
	if escaping, ok := w.(plain.Writer); ok {
		return escaping.To
	}
	return w
}

// isTTY reports whether w is a character device that cannot seek, which excludes /dev/null and /dev/full.
func isTTY(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	if info, err := f.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	_, err := f.Seek(0, io.SeekCurrent)
	return err != nil
}

// archiveProgress redraws one line on a terminal, and writes nothing elsewhere.
type archiveProgress struct {
	to    io.Writer // nil without a terminal
	next  osclock.Deadline
	drawn bool
}

func newArchiveProgress(to io.Writer) *archiveProgress {
	p := &archiveProgress{next: osclock.After(0)}
	if to = unescaped(to); isTTY(to) {
		p.to = to
	}
	return p
}

func (p *archiveProgress) update(now client.BackupProgress) {
	if p.to == nil || p.next.Left() > 0 {
		return
	}
	line := "nervix: " + plain.Line(now.Phase)
	if now.Total > 0 {
		line += fmt.Sprintf(": %d %% of %s", now.Bytes*100/now.Total, mebibytes(int64(now.Total)))
	} else if now.Bytes > 0 {
		line += ": " + mebibytes(int64(now.Bytes))
	}
	fmt.Fprint(p.to, "\r"+line+"\x1b[K")
	p.next, p.drawn = osclock.After(terminalEvery), true
}

func (p *archiveProgress) clear() {
	if p.drawn {
		fmt.Fprint(p.to, "\r\x1b[K")
	}
}
