// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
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
