// SPDX-License-Identifier: Apache-2.0

// Package sdk is the library for writing Nervix connectors. A connector is a program whose main
// function calls [Serve] with a descriptor and constructors for a [Source], a [Sink] or both:
//
//	func main() {
//		sdk.Serve(sdk.Connector{Descriptor: descriptor, Source: func() sdk.Source { return &mySource{} }})
//	}
//
// "nervixd connector init" creates such a program. It is started by nervixd, called the host here, and
// talks to it over the plugin protocol.
//
// The package exists in two modules, of which a program can use only one. plugins/go/sdk is small, and
// does not depend on Arrow or on the server. plugins/sdk is part of the server's module. It adds
// Payloads.Value and Payloads.ByPartition, and works with the packages inproc, conformance and rowsum.
// To move to it, change "/plugins/go/" to "/plugins/" in the imports.
//
// The SDK handles the handshake, batching, flow control, epochs, the order of redeliveries and
// logging. It also kills the process and its children when the host exits for any reason. The
// connector provides the driver, the connection, the positions and the outcome of each payload. It
// keeps no durable state: after a restart, it resumes from the position that the host supplies.
//
// Each Source or Sink value serves one open source or sink, and its methods are called by one
// goroutine at a time. A process may have several of them. Errors are transient unless they are
// wrapped with [Definitive]: the host reopens the source or sink with backoff.
//
// A panic in a method is such an error too: the SDK logs its stack, discards the rows or answers of that
// call, and calls Close. Release locks that several sources or sinks share with defer. A panic on
// another goroutine ends the process, which usually serves one database.
//
// Standard output is reserved for the handshake, so the SDK redirects it to standard error. Write
// logs to Environment.Log or to standard error. The host accepts lines of up to 64 KiB and drops
// those that exceed its rate limit. Never log a payload or a secret.
//
// # Sources
//
// Begin with a [Reader], which needs only a cursor and can delete rows. A [Source] gives full control over
// batches, partitions, metadata and acknowledgements, and is the subject of the rest of this section.
//
// Open seeks to just after the stored position. If the stored identity no longer matches the input,
// it starts over and sets SourceOpened.Restarted. A position has up to 65 KiB, and begins with the
// little-endian int64 values that the descriptor names. Keep it short, because each row in flight has one.
// Validate it, because another version of the connector may have written it.
//
// A [Definitive] error of the first Open fails START, so check credentials and names there. An
// unbounded source has 8 s to open. Further features are optional:
//
//   - To keep several positions, use [Partition].
//   - To redeliver rows from memory, use [Backlog]. If the sender retries instead, implement [Failer].
//   - To supply metadata and headers, declare Source.Metadata in the descriptor, and call
//     [Batch.SetText] and its siblings. [Batch.UseLayout] supplies a CSV header or writer schema of
//     up to 1 MiB.
//   - To report skipped or lost input, call [Batch.Progress], [Batch.Unread] or [Batch.Gap].
//   - To report status, call [Batch.Lag], [Batch.CaughtUp] or [Batch.Transient]; see [Reporter].
//   - If the server keeps the positions, set SourceOpened.StoresPositions and implement
//     [Acknowledger]. Finish a pending commit within 1.5 s of Close, and do not commit a row for
//     which you returned [ErrWithdrawn]. Backups lack these positions.
//   - To read in parallel, declare Source.Parallel, and use [SourceRequest.Owns].
//   - To support START AT, keep the Seek of [Start] in the identity.
//   - To poll, implement [Poller]. Of several missed polls, only the newest is made.
//   - To support ON QUIESCE, declare Source.Quiesce and implement [Pauser]. A live ALTER or memory
//     pressure pauses a source.
//   - To let operators count each row once, declare Source.Sequence. A row must keep its number when
//     it is read again, and Open must compare SourceRequest.Verify with the content.
//
// # Sinks
//
// Open repairs any partial write that a crash left. Publish reports a payload as delivered once it
// is durable. A slow sink should return after a second with the outcomes so far. The sink itself
// enforces the Window, AckTimeout and Pool of its [SinkRequest]. With Sink.AnyValues in the
// descriptor, it receives Arrow columns in place of payloads. Lists, structs, maps and decimals are text,
// unless it has the trait NestedValues.
//
// An attempt is cancelled after 60 s, or 5 s after a longer ACK TIMEOUT or timeout_ms. The process
// is killed 15 s later.
//
// To support MODE EXACTLY ONCE, implement [Committer]. The destination must enforce the comparison
// of tokens, because a former owner's request can arrive at any time. A commit without payloads
// must also make such a request fail.
//
// # Clusters and processes
//
// Call [Lease.Check] before each visible write. Also lock the destination if possible, because a
// process can be suspended after the check. Identities and positions must not depend on the machine.
// Keep child processes in the connector's process group, so that they end with it.
//
// Nodes of release 0.2 support one instance and JSON, without polling, status or the newer metadata
// and option types.
//
// # Tests
//
// "nervixd connector verify" checks a connector against its real system, including kills and
// competing commits. Its read command must print only committed records. For Go tests, package
// inproc runs a connector in the test's process, and package conformance records both sides.
package sdk
