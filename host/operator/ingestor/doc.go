// SPDX-License-Identifier: Apache-2.0

// Package ingestor takes payloads from a source, and decodes, timestamps, filters and routes them into
// relays. It acknowledges a position once all rows of the payloads up to it have been processed.
//
// An Ingestor has one instance for each source session. An instance lives on one lane, which owns all
// its state. The session, the store and the holders of its rows report by posting to that lane. While
// a route waits for room in a relay, the instance takes no more payloads, and credit holds the source
// back.
//
// Payloads are processed in groups of at most 1,024. All rows of a group see one reading of the clock.
// The batches of a backlog are decoded ahead on all lanes, and routed in bursts of several groups.
//
// If the ingestor feeds a stored view, each instance has a gate, which stops it between two records or
// transactions while an epoch of the view closes.
package ingestor
