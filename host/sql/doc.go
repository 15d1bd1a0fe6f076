// SPDX-License-Identifier: Apache-2.0

// Package sql compiles tables and views to NSPL definitions. It is pure: equal statements in equal
// environments give equal definitions.
//
// A query passes through three stages, which exchange the typed plans of package plan:
//
//  1. Package bind resolves names, and builds the plan as it was written. Package scalar types its
//     expressions. This stage decides the columns and the key of a view.
//  2. Package rules rewrites the plan: subqueries become joins, filters move down, joins are ordered,
//     unused columns go, and equal subplans are shared.
//  3. Package stream derives which rows can be retracted and which have an event time. From that it chooses
//     the operators and their partitioning, and builds their definitions.
//
// The files in testdata show each stage for many queries.
//
// The definitions are the stored plan, and outlive the compiler that made them. So a query learns about a
// table or view from its stored schema and its ast.Layout, and an NSPL function never changes its meaning.
//
// The first error unwinds by a panic, which the functions of this package recover; see plan.Context.
package sql
