// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
)

// The seeds are shared by indexes and filters, so that a lookup hashes its key once. They are random, so
// that no input can be made to collide. No hash is stored.
var (
	hashSeed  = maphash.MakeSeed()
	wordSeeds = [...]uint64{seedWord(0), seedWord(1), seedWord(2), seedWord(3), seedWord(4)}
)

func seedWord(n int) uint64 { return maphash.Comparable(hashSeed, n) }

// hashKey returns the hash of an entry key. Most keys are covered by a few overlapping words, which are
// mixed in less time than the calls of maphash take.
func hashKey(key []byte) uint64 {
	var first, last, middle uint64
	le, n := binary.LittleEndian, len(key)
	switch {
	case n < 4 || n > 32:
		return maphash.Bytes(hashSeed, key)
	case n < 8:
		first, last = uint64(le.Uint32(key)), uint64(le.Uint32(key[n-4:]))
	default:
		first, last = le.Uint64(key), le.Uint64(key[n-8:])
		if n > 16 {
			middle = fold(le.Uint64(key[8:])^wordSeeds[0], le.Uint64(key[n-16:])^wordSeeds[1])
		}
	}
	return fold(fold(first^wordSeeds[2], last^wordSeeds[3])^middle, wordSeeds[4]^uint64(n))
}

// fold combines the halves of a product.
func fold(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}
