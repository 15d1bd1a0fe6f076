// SPDX-License-Identifier: Apache-2.0

// Package guests is the job that measurements of guests compare: rows of four columns go on as they are, alone or with one generated column of
// 64-bit integers. The job exists as a WASM processor over a real guest and as a junction. A guest can also be driven without a node.
//
// The nodes are the real ones, on real lanes; what stands around them gives one prepared batch again and again and settles what comes out, and
// neither allocates nor copies. bench/wasm measures and prints; this package reads no clock.
package guests
