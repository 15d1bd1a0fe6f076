// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// packedRecords is a compact copy of delivered records, kept for redelivery. A kgo.Record is larger
// than a typical payload, has pointers for the garbage collector to follow, and keeps its whole fetch
// response in memory.
type packedRecords struct {
	// data has each record's offset, leader epoch, timestamp, key, value and headers. Numbers are
	// varints. Offsets and timestamps are relative to the bases.
	data []byte
	// starts has the index in data of each record.
	starts                 []uint32
	baseOffset, baseMillis int64
}

// packRecords copies at least one record. scratch is a buffer that it reuses between calls.
func packRecords(records []*kgo.Record, scratch *[]byte) packedRecords {
	p := packedRecords{
		starts:     make([]uint32, len(records)),
		baseOffset: records[0].Offset, baseMillis: records[0].Timestamp.UnixMilli(),
	}
	b := (*scratch)[:0]
	for i, r := range records {
		p.starts[i] = uint32(len(b))
		b = binary.AppendVarint(b, r.Offset-p.baseOffset)
		b = binary.AppendVarint(b, int64(r.LeaderEpoch))
		b = binary.AppendVarint(b, r.Timestamp.UnixMilli()-p.baseMillis)
		b = appendNullable(b, r.Key)
		b = appendNullable(b, r.Value)
		b = binary.AppendVarint(b, int64(len(r.Headers)))
		for _, h := range r.Headers {
			b = appendNullable(b, []byte(h.Key))
			b = appendNullable(b, h.Value)
		}
	}
	*scratch = b
	p.data = append(p.data, b...)
	return p
}

// record returns the record at index i, without its partition. It shares the memory of p.
func (p packedRecords) record(i int) *kgo.Record {
	in := packedReader(p.data[p.starts[i]:])
	r := new(kgo.Record)
	r.Offset = p.baseOffset + in.number()
	r.LeaderEpoch = int32(in.number())
	r.Timestamp = time.UnixMilli(p.baseMillis + in.number())
	r.Key = in.nullable()
	r.Value = in.nullable()
	for range in.number() {
		name := string(in.nullable())
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: in.nullable()})
	}
	return r
}

func appendNullable(b, value []byte) []byte {
	if value == nil {
		return binary.AppendVarint(b, -1)
	}
	return append(binary.AppendVarint(b, int64(len(value))), value...)
}

// packedReader is the unread part of packedRecords.data.
type packedReader []byte

func (r *packedReader) number() int64 {
	value, size := binary.Varint(*r)
	*r = (*r)[size:]
	return value
}

func (r *packedReader) nullable() []byte {
	size := r.number()
	if size < 0 {
		return nil
	}
	value := (*r)[:size:size]
	*r = (*r)[size:]
	return value
}
