// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
)

// guestCompiler returns a compiler that runs in a separate process, because a module may take
// minutes to compile and nothing can limit that in this process. profile must be resolved; lim
// holds the limits of the engine that runs the code. The child process runs the executable that
// this one was started from, because a binary that has been replaced since would generate code for
// another version.
func guestCompiler(profile engine.Profile, lim engine.Limits) engine.Compiler {
	return shim.Options{}.Isolated(profile, lim, "/proc/self/exe", "guest", "compile")
}

// guestCompileCommand is the process behind guestCompiler. It reads a module on standard input and writes code on standard output.
func guestCompileCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "compile PROFILE STACK TRUST",
		Hidden: true,
		Args:   cobra.ArbitraryArgs,
		RunE: func(_ *cobra.Command, args []string) error {
			if err := shim.CompileMain(args, os.Stdin, os.Stdout); err != nil {
				fmt.Fprintln(os.Stderr, err) // the caller takes it as the text of its error
				return failed{}
			}
			return nil
		},
	}
}
