// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/inspect/picture"
)

const graphHelp = `Draw the domain selected by --domain, or all domains, to standard output.

With FILE (- for standard input), no server is needed. Without FILE, the graph comes from the server.
For a running domain, edges show rows per second and total rows, relays show their fill level, and
blocked operators are red. Dashed edges carry error records. A table or view is one box.`

var pictureFormats = map[string]func(*picture.Picture) (string, error){
	"svg":     (*picture.Picture).SVG,
	"mermaid": func(p *picture.Picture) (string, error) { return p.Mermaid(), nil },
	"dot":     func(p *picture.Picture) (string, error) { return p.DOT(), nil },
}

func graphCommand(t terminal, o *options) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "graph [FILE]",
		Short:   "Draw the graph of a file or of a running domain",
		Long:    graphHelp,
		Example: "  nervix graph pipeline.nspl > pipeline.svg\n  nervix graph --domain weather --format mermaid",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if err := endAtSignal(cmd.Context()); err != nil {
				return err
			}
			var p picture.Picture
			switch {
			case pictureFormats[format] == nil:
				return usage("the formats of graph are svg, mermaid and dot")
			case len(args) > 1:
				return usage("graph takes one file at most")
			case len(args) == 1:
				err = drawFile(&p, printer{t, formatTable}, args[0], o.selected())
			default:
				err = drawNode(cmd.Context(), &p, t, *o)
			}
			if err != nil {
				return err
			}
			if p.Len() == 0 {
				return exit(exitFailed, "there is nothing to draw: no relay or operator in %s", cmp.Or(o.domain, "any domain"))
			}
			text, err := pictureFormats[format](&p)
			if err == nil {
				_, err = io.WriteString(t.out, text)
			}
			return err
		},
	}
	c.Flags().StringVar(&format, "format", "svg", "svg, mermaid or dot")
	return c
}

// drawFile draws what a text has defined at its end. It judges nothing, so that a draft can be looked at.
func drawFile(p *picture.Picture, out printer, path string, only ident.Domain) error {
	src, err := out.readSource(path, parseSource)
	if err != nil {
		return err
	}
	domain, defined := only, map[ident.Ref]ast.Definition{}
	for _, one := range src.statements {
		switch s := one.Stmt.(type) {
		case *ast.Use:
			domain = s.Name.Name
		case ast.Definition:
			defined[ident.Ref{Domain: domain, Kind: s.DefKind(), Name: s.DefName()}] = s
		case *ast.Drop:
			delete(defined, ident.Ref{Domain: domain, Kind: s.Kind, Name: s.Name.Name})
		}
	}
	byDomain := map[ident.Domain][]ast.Definition{}
	for ref, def := range defined {
		if only == "" || ref.Domain == only {
			byDomain[ref.Domain] = append(byDomain[ref.Domain], def)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byDomain)) {
		slices.SortFunc(byDomain[name], func(a, b ast.Definition) int { return a.Where().Offset - b.Where().Offset })
		p.Add(name, byDomain[name])
	}
	return nil
}

func drawNode(ctx context.Context, p *picture.Picture, t terminal, o options) error {
	session, err := connect(ctx, t, o)
	if err != nil {
		return err
	}
	defer func() { _ = session.Close() }()
	c := catalog{session}
	domains, err := c.chosen(ctx, o.selected())
	if err != nil {
		return err
	}
	for _, d := range domains {
		name := d.Create.DefName()
		p.Add(name, d.Definitions)
		for _, def := range d.Definitions {
			if !d.Running || !picture.Drawn(def) {
				continue
			}
			var seen picture.Observation
			if _, err := c.ask(ctx, name, &ast.Describe{Kind: def.DefKind(), Name: def.Head().Name, Format: ast.FormatJSON}, &seen); err != nil {
				return err
			}
			p.Observe(ident.Ref{Domain: name, Kind: def.DefKind(), Name: def.DefName()}, seen)
		}
	}
	return nil
}
