// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/transfer"
)

// uploaded is a fake node's response to an upload. It is stored with the responses to statements, under
// the resource's name.
func uploaded(err error) answer { return answer{err: err} }

// Upload records the domain, resource and directory.
func (f *fakeNode) Upload(_ context.Context, o client.UploadOptions) (client.UploadOutcome, error) {
	f.sent = append(f.sent, fmt.Sprintf("%s: upload %s %s %s", o.Domain, o.Resource, o.Directory, o.Reference))
	if a, known := f.answers[o.Resource]; known {
		return client.UploadOutcome{}, a.err
	}
	return client.UploadOutcome{Reference: "ref-u", Version: 7, Files: 1, Bytes: 12, ArchiveBytes: 2048,
		Skipped: []client.Skipped{{Path: "a\nb", Why: "a symbolic link"}}, SkippedMore: 2}, nil
}

func remote(code fault.Code, text string) *client.Error {
	return &client.Error{Kind: client.ErrUpload, Reference: "ref-u", Cause: fault.New(code, "", ident.Ref{}, text, nil)}
}

// TestUploadStatement: the client executes the statement in the script's domain, and expands `~` to the
// home directory.
func TestUploadStatement(t *testing.T) {
	// req: X-250 half: UPLOAD, and no markers of a suggestion yet
	home := t.TempDir()
	t.Setenv("HOME", home)
	f := &fakeNode{}
	code, out, err := runText(t, f, cli.FormatTable, "d", false, "UPLOAD RESOURCE Models VERSION 'dir/x'; USE other; UPLOAD RESOURCE models VERSION '~/m'")
	if code != cli.ExitDone || out != "version 7 of resource models is complete: 1 file, 12 bytes\n"+"version 7 of resource models is complete: 1 file, 12 bytes\n" {
		t.Fatal(code, out, err)
	}
	want := []string{"d: upload models dir/x ", "d: USE other", "other: upload models " + filepath.Join(home, "m") + " "}
	if diff := cmp.Diff(want, f.sent); diff != "" {
		t.Fatal(diff)
	}
	if !strings.Contains(err, `nervix: skipped "a\nb": it is a symbolic link`) || !strings.Contains(err, "skipped 2 more") {
		t.Fatal(err)
	}
}

func TestUploadStatementAsJSON(t *testing.T) {
	code, out, _ := runText(t, &fakeNode{}, cli.FormatJSONL, "d", false, "UPLOAD RESOURCE models VERSION 'x'")
	var line struct {
		Disposition, Reference, Text string
		Data                         transfer.UploadReport
	}
	if err := json.Unmarshal([]byte(out), &line); err != nil || code != cli.ExitDone {
		t.Fatal(code, out, err)
	}
	if line.Disposition != "completed" || line.Reference != "ref-u" || line.Data.Version != 7 || line.Data.Domain != "d" || len(line.Data.Skipped) != 1 {
		t.Fatalf("%+v", line)
	}
}

// TestUploadStatementFails: each failure has a position, an error code and an exit code. Later
// statements are treated as after any other failure.
func TestUploadStatementFails(t *testing.T) {
	for name, one := range map[string]struct {
		text, domain string
		err          error
		exit         int
		code         fault.Code
		words        string
		sent         int
	}{
		"refused":    {"UPLOAD RESOURCE models VERSION 'x'; SHOW INGESTORS", "d", remote(fault.ResourceUnknown, "there is no RESOURCE models"), cli.ExitFailed, fault.ResourceUnknown, "there is no RESOURCE models", 2},
		"folder":     {"UPLOAD RESOURCE models VERSION 'x'; SHOW INGESTORS", "d", remote(fault.ResourceFolder, "no file"), cli.ExitFailed, fault.ResourceFolder, "no file", 2},
		"uncertain":  {"UPLOAD RESOURCE models VERSION 'x'; SHOW INGESTORS", "d", &client.Error{Kind: client.ErrUncertain, Reference: "ref-u"}, cli.ExitUncertain, fault.ControlUncertain, "reference ref-u", 2},
		"cancelled":  {"UPLOAD RESOURCE models VERSION 'x'; SHOW INGESTORS", "d", &client.Error{Kind: client.ErrCancelled}, cli.ExitFailed, fault.CLICancelled, "no version was created", 1},
		"no node":    {"UPLOAD RESOURCE models VERSION 'x'; SHOW INGESTORS", "d", &client.Error{Kind: client.ErrConnect}, cli.ExitConnect, fault.CLIUnreachable, "cannot connect", 1},
		"no domain":  {"UPLOAD RESOURCE models VERSION 'x'", "", nil, cli.ExitFailed, fault.DomainUnselected, "none is selected", 0},
		"in a block": {"BEGIN; UPLOAD RESOURCE models VERSION 'x'; COMMIT", "d", nil, cli.ExitFailed, fault.TransactionContent, "cannot be part of a transaction", 2},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeNode{}
			if one.err != nil {
				f.answers = map[string]answer{"models": uploaded(one.err)}
			}
			code, _, err := runText(t, f, cli.FormatTable, one.domain, true, one.text)
			if code != one.exit || !strings.Contains(err, string("["+one.code+"]")) || !strings.Contains(err, one.words) || len(f.sent) != one.sent {
				t.Fatal(code, err, f.sent)
			}
			if strings.Contains(err, "(reference ref-u)") || strings.Count(err, "["+string(one.code)+"]") > 1 {
				t.Fatal(err)
			}
		})
	}
}

// TestUploadIsNotAtomic: --atomic rejects an upload before anything is sent.
func TestUploadIsNotAtomic(t *testing.T) {
	src, _ := ParseSource("CREATE RESOURCE models; UPLOAD RESOURCE models VERSION 'x'")
	found := notAtomic(src)
	if len(found) != 1 || found[0].statement != 2 || !strings.Contains(found[0].Message, "UPLOAD RESOURCE is not allowed in a script run with --atomic") {
		t.Fatal(found)
	}
}

// TestUploadCommand checks the exit codes, and that standard output has only the version number.
func TestUploadCommand(t *testing.T) {
	// req: X-302 half: UPLOAD
	// req: X-299 half: uploads
	for name, one := range map[string]struct {
		format string
		err    error
		exit   int
		words  string
	}{
		"complete":   {cli.FormatTable, nil, cli.ExitDone, "skipped"},
		"as JSON":    {cli.FormatJSONL, nil, cli.ExitDone, "skipped"},
		"refused":    {cli.FormatTable, remote(fault.ResourceDiskFull, "no room"), cli.ExitFailed, "no room [resource.disk_full]\n  hint: free space"},
		"new code":   {cli.FormatTable, remote("resource.new", "because"), cli.ExitFailed, "because [resource.new]"},
		"folder":     {cli.FormatTable, remote(fault.ResourceFolder, "no file"), cli.ExitUsage, "no file"},
		"old node":   {cli.FormatTable, &client.Error{Kind: client.ErrRejected, Detail: "this node does not accept uploads"}, cli.ExitFailed, "this node does not accept uploads"},
		"cancelled":  {cli.FormatTable, &client.Error{Kind: client.ErrCancelled, Cause: context.Canceled}, cli.ExitFailed, "interrupted: the upload to resource models was cancelled and no version was created; its version number will not be reused\n  hint: run the command again"},
		"uncertain":  {cli.FormatTable, &client.Error{Kind: client.ErrUncertain, Reference: "ref-u"}, cli.ExitUncertain, "repeat the command with --reference ref-u"},
		"no node":    {cli.FormatTable, &client.Error{Kind: client.ErrConnect}, cli.ExitConnect, "check that the node is running"},
		"logged out": {cli.FormatTable, &client.Error{Kind: client.ErrAuthentication}, cli.ExitAuthentication, "authentication failed"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeNode{}
			if one.err != nil {
				f.answers = map[string]answer{"models": uploaded(one.err)}
			}
			var out, told bytes.Buffer
			err := transfer.RunUpload(t.Context(), cli.Terminal{Out: &out, Err: &told}, f, cli.Options{Format: one.format}, client.UploadOptions{Domain: "d", Resource: "models", Directory: "x", Reference: "r"})
			code := cli.ExitDone
			var e *cli.ExitError
			if errors.As(err, &e) {
				code = e.Code
				fmt.Fprint(&told, e.Text)
			} else if err != nil {
				t.Fatal(err)
			}
			want := ""
			switch {
			case one.err != nil:
			case one.format == cli.FormatTable:
				want = "7\n"
			default:
				want = `{"domain":"d","resource":"models","version":7,"reference":"ref-u","files":1,"bytes":12,"archive_bytes":2048,"skipped":[{"path":"a\nb","is":"a symbolic link"}],"skipped_more":2}` + "\n"
			}
			if code != one.exit || out.String() != want || !strings.Contains(told.String(), one.words) || f.sent[0] != "d: upload models x r" {
				t.Fatal(code, out.String(), told.String(), f.sent)
			}
			if strings.Contains(told.String(), "(reference ref-u)") != (one.exit == cli.ExitUncertain) {
				t.Fatal(told.String())
			}
		})
	}
}

// runText runs a script and returns the exit code, standard output and standard error.
func runText(t *testing.T, f *fakeNode, format, domain string, keepGoing bool, text string) (code int, out, told string) {
	t.Helper()
	src, defects := ParseSource(text)
	if len(defects) > 0 {
		t.Fatal(defects)
	}
	var o, e bytes.Buffer
	b := &Batch{Session: f, Source: src, Domain: domain, keepGoing: keepGoing, Printer: Printer{cli.Terminal{In: nil, Out: &o, Err: &e, Getenv: nil}, format}}
	code = b.run(t.Context())
	return code, o.String(), e.String()
}
