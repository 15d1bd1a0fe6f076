// SPDX-License-Identifier: Apache-2.0

// Package exec runs queries once, over the rows of a query.Snapshot.
//
// A query has the same compiler as a view, and runs its machines where package finite has no operator. Its plan
// is a tree of stages. Running it opens a cursor for each stage, which pulls batches from its inputs on the
// caller's goroutine. So nothing is read before it is needed, and a LIMIT ends the scans below it.
//
// Unlike in a view, no stage sees a retraction. The input is finite, so a cursor withholds the results that its
// machine may still retract. A row that fails is therefore never a transient state, and fails the query.
//
// Sensitive columns are not read at all. The compiler drops the results that depend on them, and rejects a query
// that still needs one. Their places in the result are filled with nulls.
package exec
