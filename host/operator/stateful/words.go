// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"encoding/binary"
)

// WordSize is the length of a word, a little-endian int64 in a stored value.
const WordSize = 8

// Word returns word i of a value.
func Word(value []byte, i int) int64 { return int64(binary.LittleEndian.Uint64(value[i*WordSize:])) }

// PutWord sets word i of a value.
func PutWord(value []byte, i int, word int64) {
	binary.LittleEndian.PutUint64(value[i*WordSize:], uint64(word))
}

// AppendWords appends words to a value.
func AppendWords(value []byte, words ...int64) []byte {
	for _, word := range words {
		value = binary.LittleEndian.AppendUint64(value, uint64(word))
	}
	return value
}

// AppendSized appends the length of part as a uvarint, and then part.
func AppendSized(value, part []byte) []byte {
	return append(binary.AppendUvarint(value, uint64(len(part))), part...)
}

// CutSized splits off what AppendSized wrote.
func CutSized(value []byte) (part, rest []byte) {
	size, head := binary.Uvarint(value)
	end := head + int(size)
	return value[head:end:end], value[end:]
}

// TimeOfKey returns the time at the start of key; see AppendTimeKey.
func TimeOfKey(key []byte) int64 { return int64(binary.BigEndian.Uint64(key) ^ 1<<63) }
