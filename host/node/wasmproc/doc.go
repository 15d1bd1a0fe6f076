// SPDX-License-Identifier: Apache-2.0

// Package wasmproc runs WASM processors: each concrete branch has one guest instance, whose callbacks are worked one after the other
// (docs/internals/adr/0006-guest-calls.md). The guest engine, the store of checkpoints and the coordinator of resets are ports; that of the
// engine stands in wasm/protocol.
//
// The way of one callback (W-186): run, read all output, validate it as a whole, dispatch rows and hold back the success of what was decided,
// save, persist, commit, release, next. machine.go decides what follows what and what a failure means; it is pure. So are the books of
// the inputs, held.Books. The rest carries out what the machine decides: turn.go when a branch works, instance.go and guestcall.go what its guest
// does, checkpoint.go what is saved.
//
// A guest call may take seconds, so it runs in a blocking section of its lane (lanes.Lane.Enter): nothing of the lane is touched inside, and the lane
// goes on with other branches meanwhile. A branch that waits for a checkpoint, for a place in a relay or for its guest stands still;
// its lane does not.
//
// Module, limits, policies and state lifetimes change while the processor runs: a Pause holds the branches still, Follow tells what was committed, and
// Resume replaces the instances that it concerns. The node, its cursors at the relays and its counters stay.
package wasmproc
