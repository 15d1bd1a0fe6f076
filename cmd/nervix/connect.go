// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/x509"
	"errors"
	"strings"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// connect opens the one session of a run.
func connect(ctx context.Context, t terminal, o options) (*client.Client, error) {
	path, c, err := readContext(t, o)
	if err != nil {
		return nil, badContext(err)
	}
	return dial(ctx, path, c)
}

// dial opens a session with the context that was read from path. A command that needs the context twice
// must keep it, because the file may be a pipe.
func dial(ctx context.Context, path string, c client.Context) (*client.Client, error) {
	return dialConfig(ctx, path, c.Config())
}

// dialConfig is dial for a configuration that the caller has adjusted.
func dialConfig(ctx context.Context, path string, c client.Config) (*client.Client, error) {
	c.Program = "nervix"
	session, err := client.Dial(ctx, c)
	switch {
	case err == nil:
		return session, nil
	case errors.Is(err, client.ErrAddress):
		return nil, exit(exitUsage, "context file %s: %v", path, err)
	case errors.Is(err, client.ErrAuthentication):
		return nil, exit(exitAuthentication, "%v\n  the node at %s rejected user %s with the password in %s\n"+
			"  hint: write the current password into that file, or "+
			"name another file with --context\n"+
			"  if it is lost: ask an administrator to run ALTER USER, or run `nervixd reset-password` for admin",
			err, c.Server, c.User, path)
	case errors.As(err, new(x509.HostnameError)):
		return nil, exit(exitConnect, "%v\n  context file: %s\n  hint: start the node with --session-advertise and the host of %s", err, path, c.Server)
	case errors.As(err, new(x509.CertificateInvalidError)):
		return nil, exit(exitConnect, "%v\n  context file: %s\n  hint: compare the clocks of this machine and the node; if both are right, copy the node's context.json again", err, path)
	case errors.Is(err, client.ErrTLS):
		return nil, exit(exitConnect, "%v\n  context file: %s\n  hint: the certificate authority in the context "+
			"file does not match the node; use the context.json in the data directory of this node", err, path)
	}
	return nil, exit(exitConnect, "%v\n  server %s, context file %s\n  hint: %s", err, c.Server, path, fault.Lookup(fault.CLIUnreachable).Hint)
}

// readContext finds and reads the context file.
func readContext(t terminal, o options) (path string, c client.Context, err error) {
	if path, err = client.FindContext(o.context, t.getenv); err == nil {
		c, err = client.ReadContext(path)
	}
	return path, c, err
}

// staleContext tells what to do when the text changed the password with which the context file logs in: this session goes on, but the next
// command would be refused.
func (p printer) staleContext(o options, altered []*ast.AlterUser) {
	if len(altered) == 0 {
		return
	}
	path, c, err := readContext(p.terminal, o)
	if err != nil {
		return // it was there a moment ago, and the next command tells
	}
	stale := false
	for _, s := range altered {
		if strings.EqualFold(string(s.Name.Name), c.Username) {
			stale = s.Password.Reveal() != c.Password
		}
	}
	if stale {
		p.notef("the context file %s still holds the old password of user %s, so the next command with it will fail\n"+
			"  hint: write the new password into that file; nervixd keeps it there across restarts\n"+
			"  scheduled backups use the file of each voter; for admin, `nervixd reset-password` updates them all",
			path, c.Username)
	}
}

// badContext tells what to do about a context file that is missing or cannot be used.
func badContext(err error) error {
	return exit(exitUsage, "%v\n  hint: %s", err, fault.Lookup(fault.CodeOf(err)).Hint)
}
