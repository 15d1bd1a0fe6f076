// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import "encoding/binary"

const tokenSize = 24

// Token has the bytes of a commit token. The empty Token means that a sink has none.
type Token string

// tokenFields are the parts of a Token, which has them in this order and big-endian.
type tokenFields struct {
	generation uint64
	counter    uint64 // of the commits within the generation, from 0, or from 1 after a lapse
	stateTag   uint32 // Config.StateTag of its writer
	random     uint32
}

func (f tokenFields) token() Token {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, tokenSize), f.generation)
	b = binary.BigEndian.AppendUint64(b, f.counter)
	b = binary.BigEndian.AppendUint32(b, f.stateTag)
	return Token(binary.BigEndian.AppendUint32(b, f.random))
}

// fields returns zeros if t is empty or malformed.
func (t Token) fields() tokenFields {
	if len(t) != tokenSize {
		return tokenFields{}
	}
	b, be := []byte(t), binary.BigEndian
	return tokenFields{be.Uint64(b), be.Uint64(b[8:]), be.Uint32(b[16:]), be.Uint32(b[20:])}
}
