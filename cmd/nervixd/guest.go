// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/process"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
	"github.com/nervix-go/nervix/wasm/verify"
)

// guestCommand holds what a node knows about guest modules without running a pipeline.
func guestCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "guest",
		Short: "Check guest modules of WASM processors",
		RunE:  noCommand,
	}
	cmd.AddCommand(guestVerifyCommand(), guestCompileCommand())
	return cmd
}

// guestVerifyCommand is `nervixd guest verify FILE`. Exits: 0 all checks hold, 1 some fail, 2 not a readable module.
func guestVerifyCommand() *cobra.Command {
	limits := verify.Limits()
	tool := verify.Tool{Out: plain.Writer{To: os.Stdout}, Err: plain.Writer{To: os.Stderr}, Options: verify.Options{
		Open: shim.Open, Profile: engine.ProfileGuard, Limits: limits,
		Compiler: daemon.GuestCompiler(engine.ProfileGuard, limits)}}
	cmd := &cobra.Command{
		Use:   "verify FILE.wasm",
		Short: "Check a WASM module against the guest ABI",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return process.Usage("specify one module file")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch tool.Run(cmd.Context(), args[0]) {
			case verify.ExitHolds:
				return nil
			case verify.ExitFails:
				return process.ReportedError{}
			default:
				return process.ReportedUsageError{}
			}
		},
	}
	cmd.Flags().StringVar(&tool.Format, "format", "text", "text or jsonl")
	cmd.Flags().StringVar(&tool.SchemasFile, "schemas", "",
		"file with CREATE SCHEMA statements the guest was written for: one named input, one named like each relay")
	return cmd
}

// guestOptions are the flags about guests.
type guestOptions struct {
	max            int
	profile        string
	recoveryBudget time.Duration
	onnxLibrary    string
}

func (o *guestOptions) flags(f *pflag.FlagSet) {
	var lim engine.Limits
	lim.EnsureDefaults()
	f.IntVar(&o.max, "max-guests", lim.Stores, "maximum number of guest instances; "+
		"each branch of a WASM processor has one, and so has each running call of a WASM function")
	f.StringVar(&o.profile, "guest-profile", "auto",
		"layout of guest memory: guard (fastest code), dense (up to 100,000 guests) or auto")
	f.DurationVar(&o.recoveryBudget, "recovery-budget", 0,
		"after a failover, erase a processor's state if restoring its live branches takes more "+
			"CPU time per core than this (0: no limit)")
	onnxLibraryFlag(f, &o.onnxLibrary)
}

func (o *guestOptions) check() error {
	if o.recoveryBudget < 0 {
		return process.Usage("--recovery-budget must not be negative: use a duration such as 5s, or 0 for no limit")
	}
	if o.max < 1 {
		return process.Usage("--max-guests must be at least 1")
	}
	if _, err := engine.ParseProfile(o.profile); err != nil {
		return process.Usage(fmt.Sprintf("--guest-profile %q is unknown: use auto, guard or dense", o.profile))
	}
	return nil
}

func (o *guestOptions) options() daemon.GuestOptions {
	return daemon.GuestOptions{
		Max: o.max, Profile: o.profile, Compiler: daemon.GuestCompiler, RecoveryBudget: o.recoveryBudget,
		ONNXLibrary: o.onnxLibrary,
	}
}

// guestCompileCommand is the process behind GuestCompiler. It reads a module on standard input and
// writes code on standard output.
func guestCompileCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "compile PROFILE STACK TRUST",
		Hidden: true,
		Args:   cobra.ArbitraryArgs,
		RunE: func(_ *cobra.Command, args []string) error {
			if err := shim.CompileMain(args, os.Stdin, os.Stdout); err != nil {
				fmt.Fprintln(os.Stderr, err) // the caller takes it as the text of its error
				return process.ReportedError{}
			}
			return nil
		},
	}
}
