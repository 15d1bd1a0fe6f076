// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// comment returns that of the column at a position, or for 0 that of the object, which may be nil.
func (o *object) comment(position int64) value {
	if o == nil || position < 0 || position > int64(len(o.attributes)) {
		return nil
	}
	key := ast.LabelComment
	if position > 0 {
		key = ast.LabelColumnComment + o.attributes[position-1].name
	}
	if text, ok := o.labels[key]; ok {
		return text
	}
	return nil
}

func descriptionRows(c *catalog, emit func(columns)) {
	emit(columns{ // pg_dump would remove a comment that is missing
		"objoid": schemaOIDs[publicSchema], "classoid": c.oidOf(classObject, catalogSchema, "pg_namespace"),
		"description": "standard public schema",
	})
	catalogs := map[objectKind]string{classObject: "pg_class", typeObject: "pg_type", functionObject: "pg_proc"}
	for _, o := range slices.Concat(c.byKind[classObject], c.byKind[typeObject], c.byKind[functionObject]) {
		for position := int64(0); o.labels != nil && position <= int64(len(o.attributes)); position++ {
			if text := o.comment(position); text != nil {
				class := c.oidOf(classObject, catalogSchema, catalogs[o.kind])
				emit(columns{"objoid": o.oid, "classoid": class, "objsubid": position, "description": text})
			}
		}
	}
}
