// SPDX-License-Identifier: Apache-2.0

// Package functions prints the documentation of the built-in functions.
package functions

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/internal/cli"
)

// Find returns the function that the only argument names, or all of them without an argument.
func Find(args []string) ([]*expr.Function, error) {
	if len(args) == 0 {
		return expr.Functions(), nil
	}
	if len(args) > 1 {
		return nil, cli.Usage("functions takes one name at most")
	}
	name, ok := expr.Canonical(strings.ToLower(args[0]))
	if ok {
		return slices.DeleteFunc(slices.Clone(expr.Functions()), func(f *expr.Function) bool { return f.Name != name }), nil
	}
	if near := expr.Suggest(name, expr.FunctionNames()); near != "" {
		return nil, cli.Usage("unknown function: did you mean " + near + "?")
	}
	return nil, cli.Usage("unknown function: `nervix functions` lists all")
}

// Explain prints the signature, summary and example of a function in an output format.
func Explain(w io.Writer, f *expr.Function, format string) error {
	if format == cli.FormatJSONL {
		return cli.WriteJSONLine(w, map[string]any{
			"name": f.Name, "aliases": f.Aliases, "signature": f.Text, "summary": f.Summary, "example": f.Example,
		})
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

// Page returns the tables of the reference page as Markdown. The list must be ordered by topic.
func Page(list []*expr.Function) string {
	var page strings.Builder
	cell := strings.NewReplacer("|", `\|`).Replace
	for i, f := range list {
		if i == 0 || f.Topic != list[i-1].Topic {
			fmt.Fprintf(&page, "\n## %s\n\n| Function | Returns | Example |\n| --- | --- | --- |\n", f.Topic)
		}
		fmt.Fprintf(&page, "| `%s` | %s | `%s` |\n", f.Text, cell(summaryWithAliases(f)), cell(f.Example))
	}
	return page.String()
}
