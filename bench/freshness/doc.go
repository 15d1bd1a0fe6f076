// SPDX-License-Identifier: Apache-2.0

// Package freshness measures the delay from a record to the change of its total in a sink. Run it with
// `make bench-freshness`. One iteration is a second of input, after one of warm-up.
//
// Records are due at even intervals and have 100 keys. The delay of each counts from when it was due, so
// a slow producer cannot hide a stall.
package freshness
