// SPDX-License-Identifier: Apache-2.0

// Package sql compiles SQL tables and views to NSPL definitions. It is pure and deterministic.
//
// A query is compiled in two passes:
//
//  1. Binding (select.go, from.go) resolves names and builds a tree of relations. Each expression becomes a
//     value: an NSPL expression in which the implicit casts of SQL are written out. A name stands for a
//     value, so subqueries leave no trace, and a condition moves down the tree as soon as it is bound.
//  2. Lowering (lower_*.go) asks each relation for the columns that its parent needs, and gets a stream:
//     a relay, with filters and expressions that are yet to be applied. One reingestor applies them before
//     the next stateful operator. Streams also track retractions and event time, which select the operator.
//
// The first error unwinds by a panic with a private type, which the exported functions recover.
package sql
