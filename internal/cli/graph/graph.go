// SPDX-License-Identifier: Apache-2.0

// Package graph draws the operators and relays of a file or of a cluster.
package graph

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/inspect/picture"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/remote"
	"github.com/nervix-go/nervix/internal/cli/runner"
)

var pictureFormats = map[string]func(*picture.Picture) (string, error){
	"svg":     (*picture.Picture).SVG,
	"mermaid": func(p *picture.Picture) (string, error) { return p.Mermaid(), nil },
	"dot":     func(p *picture.Picture) (string, error) { return p.DOT(), nil },
}

// Draw prints a graph as svg, mermaid or dot. It draws the only element of files or, if there is
// none, the domains of the node.
func Draw(ctx context.Context, t cli.Terminal, o cli.Options, format string, files []string) (err error) {
	var p picture.Picture
	switch {
	case pictureFormats[format] == nil:
		return cli.Usage("the formats of graph are svg, mermaid and dot")
	case len(files) > 1:
		return cli.Usage("graph takes one file at most")
	case len(files) == 1:
		err = drawFile(&p, runner.Printer{Terminal: t, Format: cli.FormatTable}, files[0], o.SelectedDomain())
	default:
		err = drawNode(ctx, &p, t, o)
	}
	if err != nil {
		return err
	}
	if p.Len() == 0 {
		return cli.Exitf(cli.ExitFailed, "there is nothing to draw: no relay or operator in %s", cmp.Or(o.Domain, "any domain"))
	}
	text, err := pictureFormats[format](&p)
	if err == nil {
		_, err = io.WriteString(t.Out, text)
	}
	return err
}

// drawFile draws the definitions at the end of a script. It validates nothing, so it accepts a draft.
func drawFile(p *picture.Picture, out runner.Printer, path string, only ident.Domain) error {
	src, err := out.ReadSource(path, runner.ParseSource)
	if err != nil {
		return err
	}
	domain, defined := only, map[ident.Ref]ast.Definition{}
	for _, one := range src.Statements {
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

func drawNode(ctx context.Context, p *picture.Picture, t cli.Terminal, o cli.Options) error {
	session, err := cli.Connect(ctx, t, o)
	if err != nil {
		return err
	}
	defer func() { _ = session.Close() }()
	c := remote.Catalog{Session: session}
	domains, err := c.ReadDomains(ctx, o.SelectedDomain())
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
			describe := &ast.Describe{Kind: def.DefKind(), Name: def.Head().Name, Format: ast.FormatJSON}
			if _, err := c.Ask(ctx, name, describe, &seen); err != nil {
				return err
			}
			p.Observe(ident.Ref{Domain: name, Kind: def.DefKind(), Name: def.DefName()}, seen)
		}
	}
	return nil
}
