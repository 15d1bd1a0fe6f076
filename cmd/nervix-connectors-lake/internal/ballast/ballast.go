// SPDX-License-Identifier: Apache-2.0

// Package ballast raises the heap's target, so that the garbage collector does not run for every
// few pages that the Parquet library allocates.
//
// It imports nothing, so it is initialized before the libraries. Their initialization then needs no
// collection, and the ballast gets fresh pages. The runtime would clear used ones, which makes all
// of them resident.
package ballast

// Bytes is never accessed.
var Bytes []byte

func init() { Bytes = make([]byte, 48<<20) }
