// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/plain"
)

// Connect opens a session with the context file. The caller closes it. Errors have an exit code.
func Connect(ctx context.Context, t Terminal, o Options) (*client.Client, error) {
	path, c, err := ReadContext(t, o)
	if err != nil {
		return nil, BadContext(err)
	}
	return DialWithNotes(ctx, t, path, c)
}

// DialWithNotes is Dial for a session that says on standard error why a statement waits.
func DialWithNotes(ctx context.Context, t Terminal, path string, c client.Context) (*client.Client, error) {
	config := c.Config()
	config.Waiting = func(cause string) { fmt.Fprintln(t.Err, "note: the statement waits for", plain.Line(cause)) }
	return DialConfig(ctx, path, config)
}

// Dial opens a session with the context that was read from path. A command that needs the context twice
// must keep it, because the file may be a pipe.
func Dial(ctx context.Context, path string, c client.Context) (*client.Client, error) {
	return DialConfig(ctx, path, c.Config())
}

// DialConfig is Dial for a configuration that the caller has adjusted.
func DialConfig(ctx context.Context, path string, c client.Config) (*client.Client, error) {
	c.Program = "nervix"
	session, err := client.Dial(ctx, c)
	switch {
	case err == nil:
		return session, nil
	case errors.Is(err, client.ErrAddress):
		return nil, Exitf(ExitUsage, "context file %s: %v", path, err)
	case errors.Is(err, client.ErrAuthentication):
		return nil, Exitf(ExitAuthentication, "%v\n  the node at %s rejected user %s with the password in %s\n"+
			"  hint: write the current password into that file, or "+
			"name another file with --context\n"+
			"  if it is lost: ask an administrator to run ALTER USER, or run `nervixd reset-password` for admin",
			err, c.Server, c.User, path)
	case errors.As(err, new(x509.HostnameError)):
		return nil, Exitf(ExitConnect, "%v\n  context file: %s\n"+
			"  hint: start the node with --session-advertise and the host of %s", err, path, c.Server)
	case errors.As(err, new(x509.CertificateInvalidError)):
		return nil, Exitf(ExitConnect, "%v\n  context file: %s\n  hint: compare the clocks of this machine and the node; "+
			"if both are right, copy the node's context.json again", err, path)
	case errors.Is(err, client.ErrTLS):
		return nil, Exitf(ExitConnect, "%v\n  context file: %s\n  hint: the certificate authority in the context "+
			"file does not match the node; use the context.json in the data directory of this node", err, path)
	}
	return nil, Exitf(ExitConnect, "%v\n  server %s, context file %s\n  hint: %s",
		err, c.Server, path, fault.Lookup(fault.CLIUnreachable).Hint)
}

// ReadContext finds and reads the context file.
func ReadContext(t Terminal, o Options) (path string, c client.Context, err error) {
	if path, err = client.FindContext(o.Context, t.Getenv); err == nil {
		c, err = client.ReadContext(path)
	}
	return path, c, err
}

// BadContext adds an exit code and a hint to the error of a missing or invalid context file.
func BadContext(err error) error {
	return Exitf(ExitUsage, "%v\n  hint: %s", err, fault.Lookup(fault.CodeOf(err)).Hint)
}
