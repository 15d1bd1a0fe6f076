// SPDX-License-Identifier: Apache-2.0

// Package capture has what the sources that read the log of a database share: chunked snapshots,
// the JSON of table changes, and delivery to the host.
//
// One goroutine of a source reads the log and appends each change as an [Entry] to a [Chunk]. A
// [Queue] passes the chunks to the host, and keeps them until they are acknowledged.
//
// A snapshot reads a table in key order, one query at a time, between the transactions of the log.
// It needs no long transaction and resumes at its [Cursor] after a crash. Each row is current at
// its place in the stream:
//
//  1. The stream pauses until queries see every transaction that it has delivered. A commit reaches
//     the log before it becomes visible.
//  2. A query reads some rows into a [Page], and the end of the log, which is their horizon.
//  3. The stream continues to the horizon, and updates or removes the rows that change on the way.
//  4. The remaining rows join the stream, followed by a [Checkpoint].
package capture
