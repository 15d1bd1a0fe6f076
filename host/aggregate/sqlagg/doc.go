// SPDX-License-Identifier: Apache-2.0

// Package sqlagg evaluates the aggregates of SQL, for groups, window frames, pattern matches and lists.
//
// Bind checks a Call and returns an Aggregate. Its Input turns each row into an item, and its Accumulator
// adds and removes items. Every aggregate can retract rows and merge accumulators. It does so in one of
// two ways, which the table in functions.go selects:
//
//   - It keeps totals: counts and sums without rounding, so that a retraction undoes its insertion.
//   - It keeps entries: the values in sorted order, each with its weight. They are in a Store, which can
//     be larger than memory.
//
// Items, entries and the states of accumulators are part of the stored format.
package sqlagg
