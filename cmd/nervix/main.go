// SPDX-License-Identifier: Apache-2.0

// Command nervix is the command line client of a Nervix node.
//
//	nervix                     opens a shell on a terminal
//	nervix -c TEXT | -f FILE   executes NSPL statements, one request each
//	nervix init FILE           prints a program for a JSON file
//	nervix apply FILE          makes domains equal to a file
//	nervix export              prints domains as such a file
//	nervix graph [FILE]        draws a graph
//	nervix status              shows the node and its connectors
//	nervix check FILE          reads a file without a node
//	nervix domain-clock        follows the clock of a domain
//	nervix subscribe RELAY     prints the rows of a relay
//	nervix upload RESOURCE DIR sends a folder as a new version of a resource
//	nervix version             prints version, commit, Go and grammar version
//
// The whole input is parsed before anything is sent. A transaction opened by BEGIN belongs to the one session of the run, and the node
// reverts it when the run ends without COMMIT.
//
// Standard output carries results only; everything else goes to standard error. What may hold a password is never printed.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/nervix-go/nervix/host/kernel/plain"
)

// The exit codes of nervix.
const (
	exitDone           = 0
	exitFailed         = 1
	exitUsage          = 2
	exitUncertain      = 3
	exitConnect        = 4
	exitAuthentication = 5
	exitChanges        = 6 // apply --plan found some
)

func main() {
	log.SetOutput(io.Discard) // quic-go gives advice on socket buffers
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(run(ctx, os.Args[1:], terminal{os.Stdin, os.Stdout, os.Stderr, os.Getenv}))
}

// endAtSignal lets the first signal end the process wherever it is, for commands that have nothing to put in order.
func endAtSignal(ctx context.Context) error {
	// Not signal.Reset: a job in the background of a script would ignore SIGINT again.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { // lives as long as the process
		<-signals
		fmt.Fprintln(os.Stderr, "nervix: interrupted")
		os.Exit(exitFailed)
	}()
	if ctx.Err() != nil {
		return exit(exitFailed, "interrupted")
	}
	return nil
}

// terminal is what a run reads from and writes to.
type terminal struct {
	in       io.Reader
	out, err io.Writer
	getenv   func(string) string
}

// exitError ends the run with a code. An empty text means that the reason was told already.
type exitError struct {
	code int
	text string
}

func (e *exitError) Error() string { return e.text }

func exit(code int, format string, args ...any) error {
	return &exitError{code, fmt.Sprintf(format, args...)}
}

// usage is a wrong command line. It must not quote an argument, which could be a statement with a password.
func usage(text string) error { return exit(exitUsage, "%s (see nervix --help)", text) }

// told ends the run with a code whose reason was told; nil for exitDone.
func told(code int) error {
	if code == exitDone {
		return nil
	}
	return &exitError{code: code}
}

func run(ctx context.Context, args []string, t terminal) int {
	t.out, t.err = plain.Writer{To: t.out}, plain.Writer{To: t.err}
	root := rootCommand(t)
	root.SetArgs(args)
	env := bindEnvironment(root, t)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitDone
	}
	var e *exitError
	if !errors.As(err, &e) {
		e = &exitError{exitFailed, err.Error()}
	}
	if e.text != "" {
		fmt.Fprintln(t.err, "nervix:", env.Explain(e))
	}
	return e.code
}
