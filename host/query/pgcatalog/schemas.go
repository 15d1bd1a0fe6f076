// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// splitName returns the schema of a user's relation or index, and its name in that.
func (c *catalog) splitName(full string) (schema, name string) {
	schema, name, _ = strings.Cut(full, ".")
	if name == "" || schema != c.TemporarySchema && !slices.Contains(c.Schemas, schema) {
		return publicSchema, full
	}
	return schema, name
}

func (c *catalog) schemaOID(name string) int64 { return c.oidOf(schemaObject, "", name) }

func (x *Reader) searchPath() []string {
	if x.session.SearchPath == nil {
		return []string{publicSchema}
	}
	return x.session.SearchPath()
}

// implicitPath returns all schemas in which an unqualified name is looked up.
func (c *catalog) implicitPath() []string {
	path := append([]string{catalogSchema}, c.path...)
	if c.TemporarySchema != "" {
		return slices.Insert(path, 0, c.TemporarySchema)
	}
	return path
}

// search returns the OID of the object that an unqualified name stands for, or 0.
func (c *catalog) search(kind objectKind, name string) int64 {
	oid := c.oidOf(kind, "", name)
	for _, schema := range c.implicitPath() {
		oid = cmp.Or(oid, c.oidOf(kind, schema, name))
	}
	return oid
}

func (c *catalog) isVisible(o *object) bool { return c.search(o.kind, o.name) == o.oid }

// shortName returns the name of an object, with its schema only if that is needed.
func (c *catalog) shortName(o *object) string {
	if c.isVisible(o) {
		return pgfunc.QuoteName(o.name)
	}
	return o.qualifiedName()
}

func (o *object) qualifiedName() string {
	return pgfunc.QuoteName(o.schema) + "." + pgfunc.QuoteName(o.name)
}

// viewDefinition returns the query of a view, or NULL for another object. A stored query omits the schema
// public, which the result has wherever search_path would not find the relation.
func (c *catalog) viewDefinition(o *object) value {
	if o.relation == nil || o.relation.Query == "" {
		return nil
	}
	text := o.relation.Query
	if !slices.Equal(c.path, []string{publicSchema}) {
		for _, offset := range slices.Backward(c.hiddenNames(text)) {
			text = text[:offset] + publicSchema + "." + text[offset:]
		}
	}
	return " " + text + ";"
}

// hiddenNames returns, in ascending order, the offsets of those names in a query that need the schema public.
func (c *catalog) hiddenNames(text string) (offsets []int) {
	stmt, _ := parse.Statement(text)
	q, ok := stmt.(*ast.QueryStatement)
	if !ok {
		return nil
	}
	for _, item := range q.Query.Tables() {
		if o := c.byKey[objectKey{classObject, publicSchema, item.Name.Text}]; o != nil && !c.isVisible(o) {
			offsets = append(offsets, item.Name.Span.Offset)
		}
	}
	slices.Sort(offsets)
	return offsets
}
