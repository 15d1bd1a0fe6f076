// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// Drop is `DROP kind [IF EXISTS] name [, More] [CASCADE]` for every kind that has a DROP, DOMAIN and
// USER included.
type Drop struct {
	Node
	Kind ident.Kind
	Name Ident
	// More has the further names of DROP TABLE, VIEW, INDEX or TYPE.
	More []Ident
	// Signature is nil unless DROP ROUTINE lists parameters.
	Signature *Signature
	// Cascade also drops all that depends on a table or view.
	IfExists, Cascade bool
	// Materialized is DROP MATERIALIZED VIEW. Database is DROP DATABASE, which also stops the domain.
	Materialized, Database bool
	// KeepIndexes leaves the indexes of a table or view for its replacement. It is not part of the text.
	KeepIndexes bool
}

func (*Drop) statement() {}

// Names returns Name and More.
func (s *Drop) Names() []Ident { return append([]Ident{s.Name}, s.More...) }
