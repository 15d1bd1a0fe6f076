// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/envflags"
)

const variablePrefix = "NERVIX_"

// bindEnvironment makes every command of root read its flags from the environment before it runs.
//
// A command's own flags have its name in their variables, because --format and --without-state mean
// different things to different commands.
func bindEnvironment(root *cobra.Command, t cli.Terminal) *envflags.Binding {
	env := &envflags.Binding{
		Prefix: variablePrefix, PerCommand: true,
		Ignored: []string{"NERVIX_CONTEXT"}, // client.FindContext reads it
	}
	checkFlags := root.PersistentPreRunE
	root.PersistentPreRunE = func(c *cobra.Command, args []string) error {
		// These flags exclude each other, so one on the command line overrides the variables of all.
		if slices.ContainsFunc([]string{"command", "file", "suggest"}, c.Flags().Changed) {
			env.Ignored = append(env.Ignored, "NERVIX_COMMAND", "NERVIX_FILE", "NERVIX_SUGGEST")
		}
		unknown, err := env.Apply(c, os.Environ())
		if err != nil {
			return cli.Usage(err.Error())
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			unscoped := variablePrefix + envflags.Name(f.Name)
			if c.HasParent() && !f.Changed && f.Name != "help" && slices.Contains(unknown, unscoped) {
				t.Notef("%s is ignored; the variable for --%s is %s",
					unscoped, f.Name, variablePrefix+envflags.Name(c.Name()+"-"+f.Name))
			}
		})
		return checkFlags(c, args)
	}
	return env
}
