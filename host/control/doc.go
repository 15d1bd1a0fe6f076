// SPDX-License-Identifier: Apache-2.0

// Package control executes NSPL requests: it plans them, commits their effects to the replicated
// log and has the committed revisions installed. Durable decisions are made by registry.Apply, not
// here.
//
// The package has three roles:
//
//   - The Frontend of each node serves its sessions. It parses and validates requests, answers reads
//     from the committed state and forwards everything else to the leader.
//   - The Leader executes changes. A cluster has one per Raft term (see package remote); a single node
//     has one for the life of the process.
//   - The Agent of each node passes committed revisions to the engine, and commits what running
//     operators report: permanent failures and requests to reset state.
//
// # The path of a change
//
//  1. Frontend.Execute parses the request and forwards it.
//  2. The Leader checks privileges and deduplicates by execution reference (the idempotency key): it
//     returns a stored outcome, joins a running execution or starts a new one.
//  3. It locks the domain and plans against the newest revision. A concurrent change to the same
//     domain is rejected with domain.busy rather than queued.
//  4. If running operators are affected, the domain's owner pauses and drains them.
//  5. The Leader proposes the command. If the plan has become stale, it returns to step 3.
//  6. The Agents install the revision, paused operators resume and the client gets its response.
//
// A caller that gives up ends only its wait. The execution continues, and the caller gets
// control.uncertain with the reference under which to ask again. An execution that is interrupted
// after its first effect was committed is finished by the next Leader (recovery.go).
//
// Anything nondeterministic, such as the time, VERSION LATEST or the contents of a file system, is
// resolved before step 5 and stored in the command, so replaying the log never evaluates it again.
//
// No mutex of this package is held across a call to an interface in Config.
package control
