// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// checkIncludingTypes rejects the clause INCLUDING TYPES of a mirror or table if it could have no effect.
// It must not be called for stored definitions, which are built without their dialect.
func (c *candidate) checkIncludingTypes(def ast.Definition) fault.Diagnostics {
	var span fault.Span
	switch def := def.(type) {
	case *ast.CreateMirror:
		if !def.IncludingTypes {
			return nil
		}
		span = def.Name.Span
	case *ast.CreateTable:
		if def.Like == nil || !def.Like.IncludingTypes {
			return nil
		}
		span = def.Like.Span
		if !def.Captured() {
			return infer.SourceError(span, "INCLUDING TYPES needs a source that is the table of a database",
				"remove the clause, and declare the columns that need another type")
		}
	}
	if c.dialect != ast.Postgres {
		return infer.SourceError(span, "INCLUDING TYPES needs a database of PostgreSQL's dialect",
			"remove the clause, or use a database that was created with DIALECT postgres")
	}
	return nil
}
