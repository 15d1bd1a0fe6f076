// SPDX-License-Identifier: Apache-2.0

// Package failoversim simulates three or five voters, with or without four workers, that run a
// stateful pipeline under random faults, in the virtual time of testing/synctest.
// It contains only tests. The invariants are:
//
//   - One writer: while a node can write to the sink, no other node can.
//   - No loss: an acknowledged row is in the sink, and in the source position and the operator state
//     of every later owner.
//   - Exact counting: each row is in exactly one window.
//   - Atomic commits: every store always has the keyed state of shard 0 at one commit. Its owner makes
//     transfers between several operators to show that, and each later owner has the acknowledged ones.
//   - Progress: after the faults heal, each shard returns to its preferred owner, its replicas catch
//     up, and rows are acknowledged.
//
// Each node runs the real engine (ingestor, WASM processor, window, emitters and channels), lease,
// failure detector, placement controller, replication, recovery and registry. Its state store is real
// too, on an in-memory file system that loses unsynced writes in a crash. Half of the seeds split the
// domain into two shards.
//
// The tests of views run SQL instead, with its operators scattered over the nodes. Every row that a reader
// or sink gets must be the result over a prefix of the input, and reads must never go back.
//
// The rest is modelled:
//
//   - Raft, the network and the disks are those of package clustertest.
//   - The source, the sink and the guest are Go values. The sink checks its lease as the SDK does.
//   - Statements are committed directly, without the control plane. Membership is fixed.
//   - Timers never stop, and all nodes share one clock. The simulation in host/cluster/schedule covers
//     stopped timers and unrelated clocks.
//
// A seed fixes the faults, but not the order of goroutines that wake at the same instant. It can
// therefore take several runs of a seed to repeat a failure.
package failoversim
