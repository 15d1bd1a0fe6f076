// SPDX-License-Identifier: Apache-2.0

// Package oracle compares the results of SQL views with DuckDB's, for written and for random queries over
// random tables, under random batch sizes, restarts, kills and rescales.
package oracle
