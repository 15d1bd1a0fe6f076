// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/desired"
	"github.com/nervix-go/nervix/internal/envtemplate"
)

const exportHelp = `Print the domain selected by --domain, or all domains, as a program for nervix apply.

Resource versions are identified by checksum. Resource files, users, source positions and guest state
are not exported.`

func exportCommand(t terminal, o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "export",
		Short: "Print pipelines as a file for apply",
		Long:  exportHelp,
		Args:  none("export takes no arguments; select a domain with --domain"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := connect(cmd.Context(), t, *o)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			domains, err := catalog{c}.chosen(cmd.Context(), o.selected())
			if err != nil {
				return err
			}
			var texts []string
			for _, d := range domains {
				var comments string
				warnings := catalog{c}.guestWarnings(cmd.Context(), d)
				for _, warning := range warnings {
					fmt.Fprintln(t.err, warning)
					comments += "-- " + warning + "\n"
				}
				texts = append(texts, comments+envtemplate.Escape(d.Export()))
			}
			_, err = io.WriteString(t.out, strings.Join(texts, "\n"))
			return err
		},
	}
}

// guestWarnings returns a line for each WASM processor whose guest knows earlier names or fields. NSPL
// cannot express those, so a processor that is created from an export shows its guest the actual ones.
func (c catalog) guestWarnings(ctx context.Context, d desired.Actual) (lines []string) {
	domain := d.Create.Name.Name
	for _, def := range d.Definitions {
		if def.DefKind() != ident.KindWASM {
			continue
		}
		var seen struct {
			Differences string `json:"guest_fields"`
		}
		describe := &ast.Describe{Kind: ident.KindWASM, Name: def.Head().Name, Format: ast.FormatJSON}
		if err := askBriefly(ctx, c, domain, describe, &seen); err != nil {
			return append(lines, fmt.Sprintf("warning: the WASM processors of domain %s cannot be described now, "+
				"so it is unknown whether their guests depend on earlier names and fields", domain))
		}
		if seen.Differences != "" {
			lines = append(lines, fmt.Sprintf("warning: the guest of WASM PROCESSOR %s in domain %s knows earlier "+
				"names and fields (%s). A processor created from this export sees the actual ones; rebuild the module "+
				"for them, or copy the domain with BACKUP and RESTORE", def.DefName(), domain, plain.Line(seen.Differences)))
		}
	}
	return lines
}

// chosen reads the domain of that name, which must exist, or all for an empty one.
func (c catalog) chosen(ctx context.Context, name ident.Domain) ([]desired.Actual, error) {
	found, err := c.domains(ctx, name)
	if err == nil && name != "" && len(found) == 0 {
		err = exit(exitFailed, "there is no domain %q\n  hint: LIST DOMAINS shows them", name)
	}
	all := make([]desired.Actual, len(found))
	for i := 0; i < len(found) && err == nil; i++ {
		all[i], err = c.domain(ctx, found[i])
	}
	return all, err
}
