// SPDX-License-Identifier: Apache-2.0

// Package remote reads the definitions and the health of a cluster's objects with LIST, SHOW and
// DESCRIBE.
package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/cli/runner"
	"github.com/nervix-go/nervix/internal/desired"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Catalog reads the objects of a cluster through a session. A failed statement is a *cli.ExitError.
type Catalog struct{ Session runner.Session }

// Entry is an element of the data of a LIST.
type Entry struct {
	Name       ident.Name      `json:"name"`
	Definition string          `json:"definition"`
	Descriptor json.RawMessage `json:"descriptor"`
	Owner      string          `json:"owner"`
	Status     string          `json:"status"`
	Starts     uint64          `json:"start_version"`
	Failed     uint64          `json:"failed_starts"`
	Imported   bool            `json:"imported"`
	// ExactDefinition replaces a Definition that the node has simplified for older programs.
	ExactDefinition string `json:"exact_definition"`
	// Incomplete counts the incomplete tables, views and emitters of a domain.
	Incomplete int `json:"incomplete"`
	// ConnectOnly is set for a domain on which the user lacks READ.
	ConnectOnly bool             `json:"connect_only"`
	LoginRules  ident.LoginRules `json:"login_rules"`
	// StorageName is empty unless the object is stored under another name, as after a rename.
	StorageName ident.Name `json:"storage_name"`
}

// Ask executes a read-only statement and returns its text. Unless target is nil, it decodes the JSON
// result into it.
func (c Catalog) Ask(ctx context.Context, domain ident.Domain, s ast.Statement, target any) (string, error) {
	text := print.Statement(s)
	out, err := c.Session.Execute(ctx, client.Command{Text: text, Domain: string(domain), JSON: target != nil})
	r := runner.Result{Parsed: parse.Parsed{Stmt: s}}
	r.SetOutcome(ctx, out, err)
	if !r.Completed() {
		if listsUnknownKind(s, r.Diagnostics) {
			return "", nil
		}
		return "", cli.Exitf(r.ExitCode, "%s: %v", text, r.Diagnostics)
	}
	if target == nil {
		return r.Text, nil
	}
	return r.Text, json.Unmarshal([]byte(r.Data), target)
}

// listsUnknownKind reports whether a LIST failed because the node is too old to have such objects.
func listsUnknownKind(s ast.Statement, errs fault.Diagnostics) bool {
	list, ok := s.(*ast.ListObjects)
	_, listsGrants := s.(*ast.ListGrants)
	return (listsGrants || ok && list.Kind >= ident.KindTable) && len(errs) > 0 && errs[0].Stage == fault.StageParse
}

// Grants returns the privileges on the tables, views and schemas of a domain.
func (c Catalog) Grants(ctx context.Context, domain ident.Domain) (grants []ident.Grant, err error) {
	_, err = c.Ask(ctx, domain, &ast.ListGrants{}, &grants)
	return grants, err
}

// ListDomains lists the domain of that name, or all for an empty one, if the user may read them.
func (c Catalog) ListDomains(ctx context.Context, name ident.Domain) (found []Entry, err error) {
	_, err = c.Ask(ctx, "", &ast.ListDomains{}, &found)
	return slices.DeleteFunc(found, func(d Entry) bool { return d.ConnectOnly || name != "" && d.Name != name }), err
}

// ReadDomain reads a whole domain.
func (c Catalog) ReadDomain(ctx context.Context, d Entry) (desired.Actual, error) {
	stored := registry.Domain{Generation: ident.Generation(d.Starts), FailedStarts: d.Failed, Imported: d.Imported}
	a := desired.Actual{
		Running: d.Status != "STOPPED", Started: stored.HasRun(), Starts: stored.Starts(), CanFlush: stored.CanFlush(),
		FailedStarts: d.Failed, LoginRules: d.LoginRules, Versions: map[ident.Name][]desired.Version{},
	}
	text, err := c.Ask(ctx, "", &ast.ShowCreate{Kind: ident.KindDomain, Name: ast.Ident{Name: d.Name}}, nil)
	if err != nil {
		return a, err
	}
	if a.Create, err = storedAs[*ast.CreateDomain](d.Name, text); err != nil {
		return a, err
	}
	if a.Definitions, err = c.readDefinitions(ctx, d.Name); err != nil {
		return a, err
	}
	for _, def := range a.Definitions {
		if def.DefKind() == ident.KindResource && err == nil {
			a.Versions[def.DefName()], err = c.versions(ctx, d.Name, def.Head().Name)
		}
	}
	return a, err
}

// maxListings bounds how often readDefinitions lists a domain that keeps changing.
const maxListings = 10

// readDefinitions returns the definitions that a domain had at one time.
//
// They are listed kind by kind, and a commit in between, such as the switch of a changed view, would give a
// mixture of two revisions. So it lists them until two listings are equal. If the domain never rests, it uses the
// last listing; the node still checks each statement that is planned from it.
func (c Catalog) readDefinitions(ctx context.Context, domain ident.Domain) ([]ast.Definition, error) {
	var entries []Entry
	for listing := range maxListings {
		next, err := c.listDefinitions(ctx, domain)
		if err != nil {
			return nil, err
		}
		if listing > 0 && slices.EqualFunc(entries, next, isSameDefinition) {
			break
		}
		entries = next
	}

	var all []ast.Definition
	for _, one := range entries {
		def, err := storedAs[ast.Definition](one.Name, one.Definition)
		if err == nil && ast.ProtobufOf(def) == nil { // a plan does not compare compiled .proto files
			err = planner.SetDescriptor(def, string(one.Descriptor))
		}
		if err != nil {
			return nil, err
		}
		def.Head().SetNames(def.DefName(), one.StorageName)
		all = append(all, def)
	}
	return all, nil
}

func isSameDefinition(a, b Entry) bool {
	return a.Definition == b.Definition && a.StorageName == b.StorageName && bytes.Equal(a.Descriptor, b.Descriptor)
}

// listDefinitions reads all pages of all kinds.
func (c Catalog) listDefinitions(ctx context.Context, domain ident.Domain) (all []Entry, err error) {
	for _, kind := range parse.DomainKinds() {
		s := &ast.ListObjects{Kind: kind, Definitions: true}
		for {
			var page []Entry
			_, err := c.Ask(ctx, domain, s, &page)
			if ast.IsInlined(kind) && fault.CodeOf(err) == fault.SyntaxUnexpected { // release 0.6 lacks these kinds
				break
			}
			if err != nil {
				return nil, err
			}
			if len(page) == 0 {
				break
			}
			for _, one := range page {
				one.Definition = cmp.Or(one.ExactDefinition, one.Definition)
				all = append(all, one)
			}
			s.After = &ast.Ident{Name: page[len(page)-1].Name}
		}
	}
	return all, nil
}

// Connectors returns the descriptors available to a new client of the domain, which may be empty.
func (c Catalog) Connectors(ctx context.Context, domain ident.Domain) (planner.Connectors, error) {
	var list []struct{ Descriptor descriptor.Descriptor }
	_, err := c.Ask(ctx, domain, &ast.ListObjects{Kind: ident.KindConnector}, &list)
	all := planner.Connectors{}
	for _, one := range list {
		all[one.Descriptor.Kind] = &one.Descriptor
	}
	return all, err
}

func (c Catalog) versions(ctx context.Context, domain ident.Domain, resource ast.Ident) ([]desired.Version, error) {
	var seen struct{ Versions []desired.Version }
	_, err := c.Ask(ctx, domain, &ast.Describe{Kind: ident.KindResource, Name: resource, Format: ast.FormatJSON}, &seen)
	slices.SortFunc(seen.Versions, func(a, b desired.Version) int { return cmp.Compare(a.Number, b.Number) })
	return slices.DeleteFunc(seen.Versions, func(v desired.Version) bool { return v.Checksum == "" }), err
}

// ModuleChecksum returns the checksum of a module in a completed version, or "" if the node does not list it.
func (c Catalog) ModuleChecksum(ctx context.Context, domain ident.Domain, m model.Module) (string, error) {
	var seen struct {
		Modules []struct{ File, Checksum string }
	}
	s := &ast.Describe{
		Kind: ident.KindResource, Name: ast.Ident{Name: m.Resource}, Version: &ast.Uint{Value: m.Version}, Format: ast.FormatJSON,
	}
	_, err := c.Ask(ctx, domain, s, &seen)
	for _, one := range seen.Modules {
		if one.File == m.File {
			return one.Checksum, nil
		}
	}
	return "", err
}

// IsStoredClient reports whether a client equals the stored one, whose URLs the user sees only in part.
// Its secret options must be placeholders. The node denies a writer any other definition of a client.
func (c Catalog) IsStoredClient(ctx context.Context, domain ident.Domain, def *ast.CreateClient) (bool, error) {
	text := "EXPLAIN CREATE IF NOT EXISTS" + strings.TrimPrefix(print.Statement(def), "CREATE")
	out, err := c.Session.Execute(ctx, client.Command{Text: text, Domain: string(domain)})
	r := runner.Result{Parsed: parse.Parsed{Stmt: &ast.Explain{Statement: def}}}
	r.SetOutcome(ctx, out, err)
	isDenied := slices.ContainsFunc(r.Diagnostics, func(d fault.Diagnostic) bool { return d.Code == fault.UserDenied })
	if !r.Completed() && !isDenied {
		return false, cli.Exitf(r.ExitCode, "comparing CLIENT %s: %v", def.DefName(), r.Diagnostics)
	}
	return r.Completed(), nil
}

// storedAs parses the text that a node has stored for an object.
func storedAs[T ast.Statement](name ident.Name, text string) (T, error) {
	s, defects := parse.Statement(text)
	def, ok := s.(T)
	if len(defects) > 0 || !ok {
		return def,
			fmt.Errorf("the node's definition of %s cannot be read: %v\n  hint: use a nervix of the node's version",
				name, defects)
	}
	return def, nil
}

// ReadDomains reads the domain of that name, which must exist, or all for an empty one.
func (c Catalog) ReadDomains(ctx context.Context, name ident.Domain) ([]desired.Actual, error) {
	found, err := c.ListDomains(ctx, name)
	if err == nil && name != "" && len(found) == 0 {
		err = cli.Exitf(cli.ExitFailed, "there is no domain %q\n  hint: LIST DOMAINS shows them", name)
	}
	all := make([]desired.Actual, len(found))
	for i := 0; i < len(found) && err == nil; i++ {
		all[i], err = c.ReadDomain(ctx, found[i])
	}
	return all, err
}
