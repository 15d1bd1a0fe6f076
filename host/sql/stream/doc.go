// SPDX-License-Identifier: Apache-2.0

// Package stream turns a rewritten plan into the NSPL definitions that compute it.
//
// Each node is asked for the columns that its parent needs, and answers with a stream: a relay, with
// conditions and expressions that are yet to be applied. Filter and Project only add to those. A node
// that needs an operator takes three steps:
//
//	r := g.newRecord(s, carried)               // list the fields that the operator reads
//	in := g.send(r, g.partitionBy(r, keys))    // one reingestor filters, computes and partitions them
//	out := g.generate(in, step{...}, needed)   // the operator, and a relay for its results
//
// A stream also tells whether its rows can be retracted, which columns bound their event time, and by
// which columns they are partitioned. These select the operator, and decide whether rows must be shuffled.
//
// The definitions depend only on the plan and on the columns that it uses. Package model relies on that
// to keep the state of a view when a table gains a column.
package stream
