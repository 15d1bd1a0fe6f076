// SPDX-License-Identifier: Apache-2.0

package envflags

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// apply runs a command line, and returns the error, or the unknown variables and the flags that are set.
func apply(b Binding, arguments, variable string) string {
	var result []string
	run := func(c *cobra.Command, _ []string) (err error) {
		result, err = b.Apply(c, []string{variable})
		c.Flags().Visit(func(f *pflag.Flag) { result = append(result, fmt.Sprint(f.Name, "=", f.Value)) })
		return err
	}
	root := &cobra.Command{Use: "app", SilenceErrors: true, SilenceUsage: true}
	root.PersistentFlags().String("format", "", "")
	save := &cobra.Command{Use: "save", RunE: run}
	save.Flags().Bool("dry-run", false, "")
	save.Flags().StringArray("host", nil, "")
	draw := &cobra.Command{Use: "draw", RunE: run}
	draw.Flags().Bool("dry-run", false, "")
	draw.Flags().String("format", "", "")
	root.AddCommand(save, draw)
	root.SetArgs(strings.Fields(arguments))
	if err := root.Execute(); err != nil {
		message, _, _ := strings.Cut(err.Error(), " for ")
		return message
	}
	return strings.Join(result, " ")
}

func TestApply(t *testing.T) {
	shared := Binding{Prefix: "A_", SplitLists: true, Ignored: []string{"A_FLAGS"}}
	scoped := Binding{Prefix: "A_", PerCommand: true}
	for _, c := range []struct {
		binding                   Binding
		arguments, variable, want string
	}{
		{shared, "save", "A_DRY_RUN=1", "dry-run=true"},
		{shared, "draw", "A_DRY_RUN=1\r\n", "dry-run=true"},
		{shared, "save --dry-run=false", "A_DRY_RUN=1", "dry-run=false"},
		{shared, "save", "A_DRY_RUN=", ""},
		{shared, "save", "A_DRY_RUN=maybe", `A_DRY_RUN: invalid argument "maybe"`},
		{shared, "save", "A_HOST=a, b\n", "host=[a,b]"},
		{shared, "draw", "A_HOST=a", ""},
		{shared, "save", "A_DRYRUN=1", "A_DRYRUN: unknown variable; did you mean A_DRY_RUN?"},
		{shared, "save", "A_FORMAT_2=x", "A_FORMAT_2"},
		{shared, "save", "A_HOME=x", "A_HOME"},
		{shared, "save", "A_FLAGS=x", ""},
		{shared, "save", "A_PORT=udp://x", ""},
		{scoped, "save", "A_FORMAT=x", "format=x"},
		{scoped, "draw", "A_FORMAT=x", ""},
		{scoped, "draw", "A_DRAW_FORMAT=x", "format=x"},
		{scoped, "draw", "A_SAVE_DRY_RUN=1", ""},
		{scoped, "save", "A_SAVE_HOST=a, b", `host=["a, b"]`},
	} {
		if got := apply(c.binding, c.arguments, c.variable); got != c.want {
			t.Errorf("%q %s: got %q, want %q", c.variable, c.arguments, got, c.want)
		}
	}
}
