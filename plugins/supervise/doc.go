// SPDX-License-Identifier: Apache-2.0

// Package supervise runs connector processes, one for each kind and domain, and gives the operators of a
// graph their sources and sinks (host/operator/connector).
//
// A Host has these parts:
//
//   - directory knows what is installed, and notices new builds and kinds.
//   - pool assigns sources and sinks to processes, and stops the unused ones.
//   - machine is the pure state machine of one process, and process drives it.
//   - A Launcher starts one incarnation of a process: GoPlugin a real one, plugins/inproc one in the host.
//   - link is the data connection of an incarnation, with its channels.
//   - A session is one source or sink of the graph. It outlives incarnations and opens a channel in each.
//     Only its goroutine calls the session's events.
//
// The host never waits for a connector without a timeout, never trusts its data, and never treats a row as
// delivered or rejected because a process died. A violation of the protocol closes the channel on which it
// occurs. The process is killed if the violation belongs to no channel, or if the process hangs or exceeds
// its memory limit. Channels and processes are restarted with backoff.
//
// Each process, session, and link has a goroutine, and each incarnation has some for its pings and memory.
// Host.Close ends all.
package supervise
