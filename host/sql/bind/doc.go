// SPDX-License-Identifier: Apache-2.0

// Package bind turns the syntax tree of a query into a typed plan. It resolves names, and asks package
// scalar for the types of expressions. The plan follows the query as it is written; package rules
// optimizes it.
//
// Three types carry the work:
//
//   - A scope is a bound query or table: a plan node, and names for expressions over its columns. A name
//     need not have a column of its own. It gets one if its value is large or volatile.
//   - A clause binds expressions. It knows which names are visible, and which constructs are allowed.
//   - A block collects what the expressions of one SELECT need from the plan: aggregates, window
//     functions, subqueries and UNNEST. Each of those stands in its expression as a column.
//
// Start reading at Binder.selectFrom.
package bind
