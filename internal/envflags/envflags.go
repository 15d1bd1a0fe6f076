// SPDX-License-Identifier: Apache-2.0

// Package envflags sets the flags of a command from environment variables.
package envflags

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
)

var (
	// serviceVariable matches the names that Kubernetes defines for each Service.
	serviceVariable = regexp.MustCompile(`_SERVICE_HOST$|_PORT(_|$)`)
	// flagMention matches a flag in an error message.
	flagMention = regexp.MustCompile(`--[a-z][a-z-]*`)
)

// A Binding maps variables to the flags of one program. Set the exported fields, then call Apply.
type Binding struct {
	// Prefix begins every name: with "APP_", APP_LOG_LEVEL sets --log-level.
	Prefix string
	// PerCommand puts the subcommand that declares a flag into the name, as in APP_BACKUP_OUTPUT.
	PerCommand bool
	// SplitLists makes commas separate the values of a repeatable flag.
	SplitLists bool
	// Ignored lists the variables that Apply neither uses nor reports.
	Ignored []string

	applied map[string]string // the variable that set each flag
}

// Apply sets the flags of c that the command line has not set. entries are as os.Environ returns
// them. Empty variables and those of other commands are skipped, so all can share one environment.
//
// The error names each invalid value and misspelled variable. Other unknown variables with the
// prefix are only returned, because they may belong to the user's scripts.
func (b *Binding) Apply(c *cobra.Command, entries []string) (unknown []string, _ error) {
	flags := map[string][]*pflag.Flag{}
	b.collect(c.Root(), b.Prefix, flags)
	b.applied = map[string]string{}
	var problems []string
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, b.Prefix) || value == "" || slices.Contains(b.Ignored, name) {
			continue
		}
		for _, f := range flags[name] {
			if c.Flags().Lookup(f.Name) != f || f.Changed {
				continue
			}
			if err := b.set(c.Flags(), f, value); err != nil {
				problems = append(problems, name+": "+err.Error())
			}
			b.applied[f.Name] = name
		}
		if flags[name] != nil || serviceVariable.MatchString(name) {
			continue
		}
		if intended := b.correctSpelling(name, slices.Sorted(maps.Keys(flags))); intended != "" {
			problems = append(problems, name+": unknown variable; did you mean "+intended+"?")
		} else {
			unknown = append(unknown, name)
		}
	}
	if len(problems) > 0 {
		clear(b.applied) // leaves nothing for Explain to repeat
		return nil, errors.New(strings.Join(problems, "; "))
	}
	return unknown, nil
}

// Name converts a flag or a command to its form in a variable: log-level becomes LOG_LEVEL.
func Name(word string) string { return strings.ToUpper(strings.ReplaceAll(word, "-", "_")) }

// collect adds the flags that c and its subcommands declare, by variable.
func (b *Binding) collect(c *cobra.Command, prefix string, flags map[string][]*pflag.Flag) {
	if b.PerCommand && c.HasParent() {
		prefix += Name(c.Name()) + "_"
	}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" && f.Name != "version" {
			variable := prefix + Name(f.Name)
			flags[variable] = append(flags[variable], f)
		}
	})
	for _, sub := range c.Commands() {
		b.collect(sub, prefix, flags)
	}
}

// set parses a value. It drops a final line break, which files of variables and Secrets often add.
func (b *Binding) set(flags *pflag.FlagSet, f *pflag.Flag, value string) error {
	_, repeatable := f.Value.(pflag.SliceValue)
	if !repeatable || !b.SplitLists {
		return flags.Set(f.Name, strings.TrimRight(value, "\r\n"))
	}
	for item := range strings.SplitSeq(value, ",") {
		if err := flags.Set(f.Name, strings.TrimSpace(item)); err != nil {
			return err
		}
	}
	return nil
}

// correctSpelling returns the known variable that name misspells, or "". A suffix, as in
// APP_CONTEXT_2, is taken to be deliberate.
func (b *Binding) correctSpelling(name string, known []string) string {
	maxEdits := 1
	if len(name) > len(b.Prefix)+6 {
		maxEdits = 2
	}
	nearest := slices.MinFunc(known, func(x, y string) int { return ident.Edits(name, x) - ident.Edits(name, y) })
	if ident.Edits(name, nearest) > maxEdits || strings.HasPrefix(name, nearest) {
		return ""
	}
	return nearest
}

// Applied reports whether a variable has set the named flag.
func (b *Binding) Applied(flag string) bool { return b.applied[flag] != "" }

// Explain adds to err which of the flags that it mentions came from the environment.
func (b *Binding) Explain(err error) error {
	mentioned := flagMention.FindAllString(err.Error(), -1)
	for _, flag := range slices.Sorted(maps.Keys(b.applied)) {
		if slices.Contains(mentioned, "--"+flag) {
			err = fmt.Errorf("%w\n  note: %s sets --%s", err, b.applied[flag], flag)
		}
	}
	return err
}
