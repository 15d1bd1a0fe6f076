// SPDX-License-Identifier: Apache-2.0

package bucket

import "encoding/binary"

// Position is a place in an object.
type Position struct {
	// Offset, Line and Previous belong to the reader of the format. All are zero at the start.
	Offset, Line int64
	Previous     byte

	end    ending
	number uint32 // of the object's partition
}

// ending marks the position that follows the rows of an object. It is stored with the position.
type ending byte

const (
	notEnded ending = iota
	completed
	abandoned
)

// PositionBytes is the size of an encoded Position.
const PositionBytes = 22

func (p Position) put(b []byte) []byte {
	binary.LittleEndian.PutUint64(b, uint64(p.Offset))
	binary.LittleEndian.PutUint64(b[8:], uint64(p.Line))
	b[16], b[17] = p.Previous, byte(p.end)
	binary.LittleEndian.PutUint32(b[18:], p.number)
	return b[:PositionBytes]
}

// ParsePosition decodes a result of Part.Encode. Anything else gives the zero Position.
func ParsePosition(b []byte) Position {
	if len(b) != PositionBytes {
		return Position{}
	}
	e := binary.LittleEndian
	return Position{int64(e.Uint64(b)), int64(e.Uint64(b[8:])), b[16], ending(b[17]), e.Uint32(b[18:])}
}

// Part is an object that a source reads. Each is a partition, so the host stores its position.
type Part struct {
	Object
	// At is where reading resumes. The source advances it as it delivers rows.
	At Position

	id        objectID
	number    uint32 // 0 until it is announced
	complete  bool
	inFlight  bool // from Begin until its last position is acknowledged
	reported  bool // as not read
	unnamed   bool // it was reported as one of unreadObjects.unnamed
	errorOnly bool // made by ErrorPart
	backoff   Backoff
}

// Encode writes a position in p to b, which has at least PositionBytes, and returns those bytes.
func (p *Part) Encode(b []byte, at Position) []byte {
	at.end, at.number = notEnded, p.number
	return at.put(b)
}

// Has reports whether a position is one of p.
func (p *Part) Has(at Position) bool { return at.number == p.number }

// InFlight reports whether p has been begun and is not completely acknowledged.
func (p *Part) InFlight() bool { return p.inFlight }
