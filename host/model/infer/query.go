// SPDX-License-Identifier: Apache-2.0

// Package infer derives the columns of a table with LIKE SOURCE from what its source reports.
//
// Such a table keeps its text. The report is stored beside it, in ast.Create.Inferred, and
// WithInferred turns that into columns whenever the text is parsed.
package infer

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Query asks a connector for the tables of its source. Its fields are as in sdk.DescribeRequest, but
// Client still has its secret references.
type Query struct {
	Domain          ident.Domain
	Kind            string
	Client, Options map[string]string
	Format          string
}

// Describer answers a Query. It may block for seconds.
type Describer func(Query) (descriptor.Catalog, error)

// QueryFor returns the query for a connection, or an error if its client, which must exist, cannot answer it.
func QueryFor(c catalog.Catalog, source ast.Connection) (Query, fault.Diagnostics) {
	client := c.Client(&ast.CreateIngestor{Source: ast.Source{Connection: source}})
	if errs := CheckClientType(c, source.Client, client, source.Form); errs != nil {
		return Query{}, errs
	}
	if client.Terms() != nil && !client.Traits().Describes {
		return Query{}, SourceError(source.Span, "a "+string(client.Type)+" source does not describe its columns",
			"declare them; LIKE SOURCE needs a connector with the trait Describes, such as POSTGRES, KAFKA or FILE")
	}
	return Query{
		Domain: c.Domain, Kind: client.Type.Kind(), Client: client.Config.Texts(), Options: source.Options.Texts(),
	}, nil
}

// CheckClientType rejects a named client that does not fit the short form in which it is used.
func CheckClientType(c catalog.Catalog, name ast.Ident, client *ast.CreateClient, form ast.ClientType) fault.Diagnostics {
	if client.DefName() == "" || form == "" || form == client.Type {
		return nil
	}
	message := fmt.Sprintf("CLIENT %s is of type %s; a client of type %s is needed here", name.Name, client.Type, form)
	d := fault.At(fault.StageCheck, fault.ModelClient, name.Span, message, "")
	d.Related = []ident.Ref{c.Ref(client)}
	return fault.Diagnostics{d}
}

// SourceError returns an error about a source or its description.
func SourceError(span fault.Span, message, hint string) fault.Diagnostics {
	return fault.Diagnostics{fault.At(fault.StagePlan, fault.SQLSource, span, message, hint)}
}
