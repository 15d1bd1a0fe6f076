// SPDX-License-Identifier: Apache-2.0

package main

import (
	_ "embed"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/expr"
)

//go:embed functions_head.txt
var functionsHead string

func functionsCommand(t terminal, o *options) *cobra.Command {
	var markdown bool
	c := &cobra.Command{
		Use:     "functions [NAME]",
		Short:   "List the built-in functions, or describe one",
		Example: "  nervix functions regexp_replace",
		RunE: func(_ *cobra.Command, args []string) error {
			list, err := namedFunctions(args)
			if err != nil {
				return err
			}
			if markdown {
				_, err = io.WriteString(t.out, functionsPage(list))
				return err
			}
			for _, f := range list {
				if err := explainFunction(t.out, f, o.format); err != nil {
					return err
				}
			}
			return nil
		},
		ValidArgs: expr.FunctionNames(),
	}
	c.Flags().BoolVar(&markdown, "markdown", false, "print the reference page as Markdown")
	return c
}

func namedFunctions(args []string) ([]*expr.Function, error) {
	if len(args) == 0 {
		return expr.Functions(), nil
	}
	if len(args) > 1 {
		return nil, usage("functions takes one name at most")
	}
	name, ok := expr.Canonical(strings.ToLower(args[0]))
	if ok {
		return slices.DeleteFunc(slices.Clone(expr.Functions()), func(f *expr.Function) bool { return f.Name != name }), nil
	}
	if near := expr.Suggest(name, expr.FunctionNames()); near != "" {
		return nil, usage("unknown function: did you mean " + near + "?")
	}
	return nil, usage("unknown function: `nervix functions` lists all")
}

func explainFunction(w io.Writer, f *expr.Function, format string) error {
	if format == formatJSONL {
		return writeLine(w, map[string]any{"name": f.Name, "aliases": f.Aliases, "signature": f.Text, "summary": f.Summary, "example": f.Example})
	}
	_, err := fmt.Fprintf(w, "%s\n    %s\n    example: %s\n", f.Text, summaryWithAliases(f), f.Example)
	return err
}

func summaryWithAliases(f *expr.Function) string {
	if len(f.Aliases) == 0 {
		return f.Summary
	}
	return f.Summary + "; also named `" + strings.Join(f.Aliases, "`, `") + "`"
}

// functionsPage is docs/reference/functions.md.
func functionsPage(list []*expr.Function) string {
	var page strings.Builder
	page.WriteString(functionsHead)
	cell := strings.NewReplacer("|", `\|`).Replace
	for i, f := range list {
		if i == 0 || f.Topic != list[i-1].Topic {
			fmt.Fprintf(&page, "\n## %s\n\n| Function | Returns | Example |\n| --- | --- | --- |\n", f.Topic)
		}
		fmt.Fprintf(&page, "| `%s` | %s | `%s` |\n", f.Text, cell(summaryWithAliases(f)), cell(f.Example))
	}
	return page.String()
}
