// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// CreateIngestor is `CREATE INGESTOR name [PARALLELISM n] FROM source DECODE .. [TIMESTAMP ..]
// [FILTER WHERE ..] routes [ON GENERAL ERROR ..]`.
type CreateIngestor struct {
	Create
	Parallelism Parallelism

	Source    Source
	Decode    Coding
	Timestamp *Timestamp
	Filter    Expr
	Routes    []Route
	OnGeneral GeneralPolicy
}

// Timestamp is `TIMESTAMP AT` with a bare field in At or any other expression in Expr. With neither, it is
// `TIMESTAMP NOW`.
type Timestamp struct {
	Node
	At   *Ident
	Expr Expr
}

// IsNow reports whether the clause is TIMESTAMP NOW. t is nil for an omitted clause.
func (t *Timestamp) IsNow() bool { return t != nil && t.At == nil && t.Expr == nil }

// DefKind is KindIngestor.
func (*CreateIngestor) DefKind() ident.Kind { return ident.KindIngestor }

// References names the client, the codec, and the relays and branches of the routes.
func (c *CreateIngestor) References() []Reference { return nodeReferences(c) }
