// SPDX-License-Identifier: Apache-2.0

package listing

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Text is a definition as a user may see it: secret options are for those who may create it.
func Text(s *registry.State, user ident.Name, d *registry.Domain, def *registry.Definition) (string, error) {
	client := def
	for _, k := range def.Dependencies {
		if k.Kind == ident.KindClient {
			client = d.Definitions.At(k)
		}
	}
	if client.Descriptor == "" || s.May(user, ident.RightAdmin, "") {
		return def.Text, nil
	}
	terms, err := descriptor.FromStored(client.Descriptor)
	if err != nil {
		return "", err
	}
	stmt, err := planner.Parse(def.Text, def.Descriptor)
	if err != nil {
		return "", err
	}
	options, known := new(ast.Map), terms.Client
	if c, ok := stmt.(*ast.CreateClient); ok {
		options = &c.Config
	} else if c, sink := ast.ConnectionOf(stmt); c != nil && !s.May(user, ident.RightWrite, d.Name) {
		side, _ := terms.Side(sink)
		options, known = &c.Options, side.Options
	}
	if *options = options.WithoutSecrets(def.Key.Name, known); !slices.ContainsFunc(options.Entries, ast.MapEntry.Hidden) {
		return def.Text, nil
	}
	return print.Statement(stmt), nil
}
