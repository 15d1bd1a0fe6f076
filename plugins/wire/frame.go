// SPDX-License-Identifier: Apache-2.0

package wire

import "encoding/binary"

// Kind says what a frame carries.
type Kind uint8

// The frames. S = connector to host for a source, K = host to connector for a sink; numbers are never reused.
const (
	KindSchema   Kind = 1  // sender of batches: body = IPC schema message, Count = its index (0..7)
	KindBatch    Kind = 2  // sender of batches: body = IPC record batch message, Count = schema index, Arg = attempt (sinks) or rows (sources)
	KindGrant    Kind = 3  // receiver of batches: Count = batches, Arg = bytes, body = rows (i64)
	KindAck      Kind = 4  // host to source: body = position; everything up to it is settled and durable
	KindAnswer   Kind = 5  // sink to host: body = answer list, Arg = attempt
	KindFinished Kind = 6  // source to host: everything was delivered; Arg = payloads skipped in this epoch
	KindFailed   Kind = 7  // connector to host: body = reason, Flags bit 0 = definitive
	KindClosed   Kind = 8  // connector to host: the last frame of a channel
	KindNotice   Kind = 9  // connector to a host that asked for them: body = Notice or SinkNotice of connector.proto
	KindLease    Kind = 10 // host to a connector that asked for them: Arg = the end of the lease, in ns of CLOCK_BOOTTIME
	KindCancel   Kind = 11 // host to a sink that takes it: Arg = the attempt to abandon
	KindCommit   Kind = 12 // host to a staging sink: Arg = attempt, body = none, or the next and previous token
	KindControl  Kind = 13 // host to an extended source: body = Control of connector.proto
)

const (
	// FlagDefinitive marks a KindFailed that a retry cannot mend.
	FlagDefinitive = 1
	// FlagAgain marks a KindBatch of rows that are sent again after a rejection.
	FlagAgain = 1
	// FlagLines marks a KindBatch in which a line feed follows each payload, within its value. It is no part of the payload. Only a sink whose
	// descriptor says `lines` gets such batches.
	FlagLines = 2
)

func (k Kind) valid() bool { return k >= KindSchema && k <= KindControl }

// Header is the fixed part of a frame.
type Header struct {
	Length  uint32 // bytes of the body
	Kind    Kind
	Flags   uint8
	Channel uint32
	Count   uint32
	Arg     uint64
}

// HeaderBytes is the size of an encoded header; a multiple of 8 so that bodies keep their alignment.
const HeaderBytes = 24

// sharedAt is the offset of the header byte that is 1 if the body is in shared memory.
const sharedAt = 6

func (h Header) put(b []byte) {
	binary.LittleEndian.PutUint32(b, h.Length)
	b[4], b[5], b[6], b[7] = byte(h.Kind), h.Flags, 0, 0
	binary.LittleEndian.PutUint32(b[8:], h.Channel)
	binary.LittleEndian.PutUint32(b[12:], h.Count)
	binary.LittleEndian.PutUint64(b[16:], h.Arg)
}

func parseHeader(b []byte) (Header, bool) {
	h := Header{
		Length:  binary.LittleEndian.Uint32(b),
		Kind:    Kind(b[4]),
		Flags:   b[5],
		Channel: binary.LittleEndian.Uint32(b[8:]),
		Count:   binary.LittleEndian.Uint32(b[12:]),
		Arg:     binary.LittleEndian.Uint64(b[16:]),
	}
	return h, h.Kind.valid() && b[sharedAt] <= 1 && b[7] == 0
}

// Indexes of the two schemas a source sends: rows that are all good go without the error column.
const (
	SchemaGood   = 0
	SchemaErrors = 1
)

// Limits of the layouts of one source channel.
const (
	// MaxLayoutBytes bounds one layout.
	MaxLayoutBytes = 1 << 20
	// MaxLayouts and MaxLayoutTableBytes bound the layouts that are numbered at a time.
	MaxLayouts          = 2048
	MaxLayoutTableBytes = 8 << 20
)
