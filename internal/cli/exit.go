// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// The exit codes of nervix.
const (
	ExitDone           = 0
	ExitFailed         = 1
	ExitUsage          = 2
	ExitUncertain      = 3
	ExitConnect        = 4
	ExitAuthentication = 5
	ExitChanges        = 6 // apply --plan found some
)

// ExitError ends a command with an exit code. Text is empty if the reason has been printed.
type ExitError struct {
	Code int
	Text string
}

// Error implements error.
func (e *ExitError) Error() string { return e.Text }

// Exitf returns an *ExitError with a formatted text.
func Exitf(code int, format string, args ...any) error {
	return &ExitError{code, fmt.Sprintf(format, args...)}
}

// Usage returns the error for an invalid command line. The text must not quote an argument, which
// could be a statement with a password.
func Usage(text string) error { return Exitf(ExitUsage, "%s (see nervix --help)", text) }

// SilentExit returns an *ExitError whose reason has been printed, or nil for ExitDone.
func SilentExit(code int) error {
	if code == ExitDone {
		return nil
	}
	return &ExitError{Code: code}
}

// SessionExit adds the exit code to an error of the client.
func SessionExit(err error) error {
	switch {
	case errors.Is(err, client.ErrAuthentication):
		return Exitf(ExitAuthentication, "%v", err)
	case errors.Is(err, client.ErrConnect), errors.Is(err, client.ErrTLS), errors.Is(err, client.ErrProtocol),
		errors.Is(err, client.ErrClosed):
		return Exitf(ExitConnect, "%v", err)
	}
	return Exitf(ExitFailed, "%v", err)
}

// Diagnostic returns a diagnostic without a position, with the default hint of its code.
func Diagnostic(stage fault.Stage, code fault.Code, message string) fault.Diagnostic {
	return fault.Diagnostic{Stage: stage, Code: code, Message: message, Hint: fault.Lookup(code).Hint}
}

// ReasonOf returns the message of an error without its code.
func ReasonOf(err error) string {
	var f *fault.Error
	if !errors.As(err, &f) {
		return err.Error()
	}
	return strings.TrimSuffix(f.Error(), " ["+string(f.Code)+"]")
}

// ExitOnSignal makes the first SIGINT or SIGTERM exit the process, for commands that need no cleanup.
// It returns an error if ctx has already ended.
func ExitOnSignal(ctx context.Context) error {
	// Not signal.Reset: a job in the background of a script would ignore SIGINT again.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { // lives as long as the process
		<-signals
		fmt.Fprintln(os.Stderr, "nervix: interrupted")
		os.Exit(ExitFailed)
	}()
	if ctx.Err() != nil {
		return Exitf(ExitFailed, "interrupted")
	}
	return nil
}
