// SPDX-License-Identifier: Apache-2.0

package codec

// Packer is the Encoder of an emitter with BATCH, for formats whose container is not a plain JSON array.
// What Encode returns are members, which only Pack can read.
type Packer interface {
	Encoder
	// Pack appends the container of members, in order, and reports whether it could. It always can for a
	// single member.
	Pack(dst []byte, members [][]byte) ([]byte, bool)
}

// Paced is a Decoder whose cost per payload is up to the user.
type Paced interface {
	// Pace returns how many payloads to decode before other work on the goroutine gets a turn.
	Pace() int
}
