// SPDX-License-Identifier: Apache-2.0

// Package copies tests that captured PostgreSQL tables, a view over them and their copies are right,
// or marked as wrong, after random migrations, odd values, constraints on the target, restores and
// kills. PostgreSQL computes the expected rows.
package copies
