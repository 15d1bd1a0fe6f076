// SPDX-License-Identifier: Apache-2.0

package avroschema

import "github.com/nervix-go/nervix/host/codec/varint"

// MaxDepth is the deepest nesting of records, arrays, maps and unions in a value.
const MaxDepth = 256

// The functions of this file return the offset after a value, or one of these negative codes.
const (
	Truncated = varint.Truncated // the data ends inside the value
	Malformed = varint.Overlong  // an overlong integer, a negative length, or an index out of range
	TooDeep   = -3               // the value exceeds MaxDepth
)

// Problem describes a negative offset.
func Problem(code int) string {
	switch code {
	case Truncated:
		return "the data ends inside a value"
	case TooDeep:
		return "values are nested more than 256 levels deep"
	}
	return "an integer, length or index is invalid"
}

// ReadLong reads the int or long at data[i].
func ReadLong(data []byte, i int) (v int64, next int) {
	u, next := varint.Read(data, i)
	return varint.Signed(u), next
}

// ReadBytes reads the string or bytes at data[i]. The result aliases data.
func ReadBytes(data []byte, i int) (v []byte, next int) {
	size, i := ReadLong(data, i)
	if next = advance(data, i, size); next < 0 {
		return nil, next
	}
	return data[i:next], next
}

// advance returns i+size. It passes on a negative i.
func advance(data []byte, i int, size int64) int {
	switch {
	case i < 0:
		return i
	case size < 0:
		return Malformed
	case size > int64(len(data)-i):
		return Truncated
	}
	return i + int(size)
}

// ReadBlock reads the header of a block of an array or map. A count of 0 ends the value. size is
// that of the items in bytes, or -1 if the writer did not record it.
func ReadBlock(data []byte, i int) (count, size int64, next int) {
	if count, i = ReadLong(data, i); count >= 0 {
		return count, -1, i
	}
	if size, i = ReadLong(data, i); i >= 0 && (size < 0 || -count < 0) {
		i = Malformed
	}
	return -count, size, i
}

// Skip returns the offset after the value of type t at data[i]. It takes time linear in the size of
// the value, and validates only what it needs to find the end.
func (t *Type) Skip(data []byte, i int) int { return t.skip(data, i, 0) }

func (t *Type) skip(data []byte, i, depth int) int {
	if t.Width >= 0 {
		return advance(data, i, t.Width)
	}
	switch t.Kind {
	case Int, Long, Enum:
		_, i = ReadLong(data, i)
		return i
	case Bytes, String:
		size, i := ReadLong(data, i)
		return advance(data, i, size)
	}
	if depth++; depth > MaxDepth {
		return TooDeep
	}
	switch t.Kind {
	case Record:
		for _, run := range t.runs {
			if i = run.skip(data, i, depth); i < 0 {
				break
			}
		}
		return i
	case Union:
		branch, i := ReadLong(data, i)
		if i < 0 {
			return i
		}
		if uint64(branch) >= uint64(len(t.Branches)) {
			return Malformed
		}
		return t.Branches[branch].skip(data, i, depth)
	}
	return t.skipBlocks(data, i, depth)
}

func (t *Type) skipBlocks(data []byte, i, depth int) int {
	for i >= 0 {
		var count, size int64
		switch count, size, i = ReadBlock(data, i); {
		case i < 0 || count == 0:
			return i
		case size >= 0:
			i = advance(data, i, size)
		case t.Kind == Array && t.Items.Width == 0: // any count is valid, so it must not drive a loop
		default:
			for ; count > 0 && i >= 0; count-- {
				if t.Kind == Map {
					if _, i = ReadBytes(data, i); i < 0 {
						break
					}
				}
				i = t.Items.skip(data, i, depth)
			}
		}
	}
	return i
}
