// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/internal/local"
)

const environmentHelp = `Every flag has an environment variable: NERVIXD_LINK_LISTEN sets --link-listen,
and so on. Flags take precedence, and empty variables are ignored. Separate the
values of a repeatable flag with commas.`

// foreignVariable matches names with our prefix that others define: the systemd unit, and Kubernetes
// for a Service whose name begins with nervixd.
var foreignVariable = regexp.MustCompile(`^NERVIXD_FLAGS$|_SERVICE_HOST$|_PORT(_|$)`)

// flagMention matches a flag in an error message.
var flagMention = regexp.MustCompile(`--[a-z][a-z-]*`)

// environment sets flags from NERVIXD_* variables.
type environment struct {
	// applied lists the flags that were set, with their dashes.
	applied []string
	// unknown lists the variables that neither name nor resemble a flag of any command.
	unknown []string
}

func variableOf(flag string) string {
	return local.VariablePrefix + strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(flag, "--"), "-", "_"))
}

// collectVariables maps the variables of a command and its subcommands to their flags.
func collectVariables(c *cobra.Command, flags map[string]string) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" && f.Name != "version" {
			flags[variableOf(f.Name)] = f.Name
		}
	})
	for _, sub := range c.Commands() {
		collectVariables(sub, flags)
	}
}

// apply sets the flags of c that the command line has not set. entries are as os.Environ returns
// them. An invalid value and a misspelled name are usage errors. Variables of other commands are
// ignored, so that all commands can share one environment.
func (e *environment) apply(c *cobra.Command, entries []string) error {
	flags := map[string]string{}
	collectVariables(c.Root(), flags)
	var problems []string
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, local.VariablePrefix) || value == "" {
			continue
		}
		var err error
		if flag, known := flags[name]; known {
			err = e.set(c.Flags(), flag, value)
		} else if !foreignVariable.MatchString(name) {
			err = e.checkSpelling(name, slices.Sorted(maps.Keys(flags)))
		}
		if err != nil {
			problems = append(problems, name+": "+err.Error())
		}
	}
	if len(problems) > 0 {
		return usage(strings.Join(problems, "; "))
	}
	return nil
}

func (e *environment) set(flags *pflag.FlagSet, name, value string) error {
	f := flags.Lookup(name)
	if f == nil || f.Changed {
		return nil
	}
	values := []string{value}
	if _, repeatable := f.Value.(pflag.SliceValue); repeatable {
		values = strings.Split(value, ",")
	}
	for _, v := range values {
		if err := flags.Set(name, v); err != nil {
			return err
		}
	}
	e.applied = append(e.applied, "--"+name)
	return nil
}

// checkSpelling rejects an unknown name that resembles a known one. Other names may belong to the
// user's scripts, so they are only recorded.
func (e *environment) checkSpelling(name string, known []string) error {
	maxEdits := 1
	if len(name) > len(local.VariablePrefix)+6 {
		maxEdits = 2
	}
	nearest := slices.MinFunc(known, func(a, b string) int { return ident.Edits(name, a) - ident.Edits(name, b) })
	if ident.Edits(name, nearest) <= maxEdits {
		return errors.New("unknown variable; did you mean " + nearest + "?")
	}
	e.unknown = append(e.unknown, name)
	return nil
}

// explain adds to err which of the flags that it mentions came from the environment.
func (e *environment) explain(err error) error {
	mentioned := flagMention.FindAllString(err.Error(), -1)
	for _, flag := range e.applied {
		if slices.Contains(mentioned, flag) {
			err = fmt.Errorf("%w\n  note: %s sets %s", err, variableOf(flag), flag)
		}
	}
	return err
}
