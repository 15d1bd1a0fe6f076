// SPDX-License-Identifier: Apache-2.0

// Package runtime is what all runtime nodes share: inputs that take batches from relays, branches that are worked on lanes, outlets that
// build, buffer and publish the batches of routes, and the message-error policies. Node kinds embed Base (host/node/<kind>);
// relays, clocks and connectors are ports that the engine connects.
//
// A bundle has the keys of one partition (Partition). A node kind without state works bundles as they are, in one unit of work a partition. For a
// kind with state a dealer takes them apart, and each concrete branch is a unit. Unbranched rows, and all rows of an emitter, are one unit, which has
// one batch in work and one waiting for each input. Every unit is a Branch: it is worked by one lane and in order of arrival. While its
// publication waits for a place in a relay it is parked, and its lane works others (ADR 0009).
//
// Locks: Node.mu guards the branch table and the arrivals of all branches. No node kind and no relay is called under it.
package runtime
