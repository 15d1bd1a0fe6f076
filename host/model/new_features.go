// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"

	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// NewSyntax names a clause of a CREATE statement that version 0.2 cannot parse, or returns "" if there
// is none. During a rolling upgrade such a statement must not be queued, because a transaction stores
// it as written. Candidate.NewFeature answers the same question for expanded definitions.
func NewSyntax(stmt ast.Statement) string {
	if name := cmp.Or(formatSyntax(stmt), newTypeIn(stmt)); name != "" {
		return name
	}
	def, ok := stmt.(ast.Definition)
	if !ok {
		return ""
	}
	x := expand(catalog.Catalog{}, def)
	if x.changed {
		return omittedClause
	}
	return x.newClause()
}

const omittedClause = "omitting a clause that has a default"

// newClause names the first part that version 0.2 cannot parse. Every clause or kind of operator
// added to the language needs a case here.
func (x *expansion) newClause() string {
	for _, part := range x.parts {
		switch v := part.(type) {
		case *ast.Connection:
			if v.Inline() {
				return string(v.Form) + " without a client"
			}
		case *ast.Coding:
			if v.Format != "" {
				return string(v.Format) + " without a codec"
			}
		case *ast.MessagePolicy:
			if v.Policy == ast.PolicyWarn {
				return "ON MESSAGE ERROR WARN (the default policy)"
			}
		case *ast.BranchDecl:
			if v.Omitted {
				return omittedClause
			}
		case *ast.Route:
			if v.Branch.Omitted {
				return omittedClause
			}
		}
	}
	return ""
}

// newFeature records that the definition uses something that version 0.2 rejects. Stored definitions
// count too: replacing a schema can make one depend on a new typing rule.
func (r *report) newFeature(name string) { r.c.newFeature = cmp.Or(r.c.newFeature, name) }
