// SPDX-License-Identifier: Apache-2.0

// Package plan defines the typed plan of a query: a tree of nodes, each of which computes rows from
// those of its inputs. Package bind builds a plan, package rules rewrites it, and package stream turns
// it into operators.
//
// Every plan has these properties, which Validate checks:
//
//   - Nodes and expressions are immutable. A rewrite returns new ones.
//   - Exactly one node defines each Column. Nodes refer to columns by identity and not by position, so
//     adding, removing or reordering columns changes no expression.
//   - An expression reads only the columns of its node's inputs. Inside the subquery of an Apply, it can
//     also read those of the outer row.
//   - A node has one parent, unless it is the input of Share nodes.
//
// A column has the same type wherever it is read. So a column that is read above an outer join which
// pads it with nulls must already be optional below the join; see Context.Nullable.
package plan
