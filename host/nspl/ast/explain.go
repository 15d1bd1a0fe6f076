// SPDX-License-Identifier: Apache-2.0

package ast

// Explain is `EXPLAIN [VERBOSE] statement [FORMAT ..]`. Statement is a query, or one that a transaction may hold.
type Explain struct {
	Node
	Verbose bool
	// Analyze is set for `EXPLAIN ANALYZE query`, which runs the query.
	Analyze   bool
	Statement Statement
	Format    Format
}

// DescribeTransaction is `DESCRIBE TRANSACTION ['id'] [OPERATION n] [FORMAT ..]`. Omitted parts are
// nil.
type DescribeTransaction struct {
	Node
	ID        *Text
	Operation *Uint
	Format    Format
}

// ShowTransactions is `SHOW TRANSACTIONS [FORMAT ..]`.
type ShowTransactions struct {
	Node
	Format Format
}

func (*Explain) statement()             {}
func (*DescribeTransaction) statement() {}
func (*ShowTransactions) statement()    {}

// ExplainView is `EXPLAIN [ANALYZE] VIEW name [FORMAT ..]`.
type ExplainView struct {
	Node
	Analyze bool
	Name    Ident
	Format  Format
}

func (*ExplainView) statement() {}
