// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"math/bits"
	"strconv"
)

// These kernels take and return a bytea as hexadecimal digits.

var errBytePosition = invalid("the position is outside the bytea")

// trimBytes removes the bytes of the second argument from the sides that the third names.
func trimBytes(c *Call) (string, error) {
	value, _ := hex.DecodeString(c.Args[0])
	unwanted, _ := hex.DecodeString(c.Args[1])
	for c.Args[2] != "trailing" && len(value) > 0 && bytes.IndexByte(unwanted, value[0]) >= 0 {
		c.Spend(len(unwanted))
		value = value[1:]
	}
	for c.Args[2] != "leading" && len(value) > 0 && bytes.IndexByte(unwanted, value[len(value)-1]) >= 0 {
		c.Spend(len(unwanted))
		value = value[:len(value)-1]
	}
	return hex.EncodeToString(value), nil
}

// locateBits finds a "byte" or a "bit" in a value. Positions count from 0, and from the least bit of a byte.
func locateBits(value []byte, position int64, unit string) (index, shift int64, mask byte, _ error) {
	index, mask = position, 0xff
	if unit == "bit" {
		index, shift, mask = position/8, position%8, 1
	}
	if position < 0 || index >= int64(len(value)) {
		return 0, 0, 0, errBytePosition
	}
	return index, shift, mask, nil
}

func getBits(c *Call) (string, error) {
	value, _ := hex.DecodeString(c.Args[0])
	index, shift, mask, err := locateBits(value, c.Ints[1], c.Args[2])
	if err != nil {
		return "", err
	}
	return strconv.Itoa(int(value[index] >> shift & mask)), nil
}

func setBits(c *Call) (string, error) {
	value, _ := hex.DecodeString(c.Args[0])
	index, shift, mask, err := locateBits(value, c.Ints[1], c.Args[3])
	if err != nil {
		return "", err
	}
	if c.Args[3] == "bit" && c.Ints[2] != 0 && c.Ints[2] != 1 {
		return "", invalid("a bit must be 0 or 1")
	}
	value[index] = value[index]&^(mask<<shift) | byte(c.Ints[2])<<shift
	return hex.EncodeToString(value), nil
}

func countBits(c *Call) (string, error) {
	value, _ := hex.DecodeString(c.Args[0])
	count := 0
	for _, b := range value {
		count += bits.OnesCount8(b)
	}
	return strconv.Itoa(count), nil
}

// floatBytes returns the IEEE 754 encoding of a float4 or float8, with the sign first.
func floatBytes(c *Call) (string, error) {
	size := 64
	if c.Args[1] == "float4" {
		size = 32
	}
	x, err := strconv.ParseFloat(c.Args[0], size)
	switch {
	case err != nil || math.IsNaN(x):
		return "", invalid("the bytes of NaN are not defined")
	case size == 32:
		return fmt.Sprintf("%08x", math.Float32bits(float32(x))), nil
	}
	return fmt.Sprintf("%016x", math.Float64bits(x)), nil
}
