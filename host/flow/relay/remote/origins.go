// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"encoding/binary"
	"math"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/operator/upstream"
)

// The origins of a batch are empty if no row has one. Otherwise each row has four varints: its writer,
// the differences of its sequence and its earlier time from those of the previous row, and its index.
// Writer 0 stands for no origin. A writer's first row is followed by its stream and floor.

func originsOf(run lineage.Run) *origin.Table {
	if c, ok := run.Block.(origin.Carrier); ok {
		return c.Origins()
	}
	return nil
}

// appendOrigins appends the origins of the rows of a lineage.
func appendOrigins(dst []byte, l lineage.Lineage) []byte {
	var numbers map[*origin.Writer]uint64
	for _, run := range l.Runs() {
		if numbers == nil && originsOf(run) != nil {
			numbers = map[*origin.Writer]uint64{nil: 0}
		}
	}
	if numbers == nil {
		return dst
	}
	var previous origin.Member
	var current *origin.Writer
	var number uint64
	for _, run := range l.Runs() {
		table := originsOf(run)
		for i := range run.Members.Len() {
			m, w, known := origin.Member{Earlier: origin.NoTime}, (*origin.Writer)(nil), true
			if table != nil {
				m = table.At(run.Members.At(i))
				w = table.Writers[m.Writer]
			}
			if w != current {
				number, known = numbers[w]
				if !known {
					number = uint64(len(numbers))
					numbers[w] = number
				}
				current = w
			}
			dst = binary.AppendUvarint(dst, number)
			dst = binary.AppendVarint(dst, int64(m.Sequence-previous.Sequence))
			dst = binary.AppendVarint(dst, m.Earlier-previous.Earlier)
			dst = binary.AppendUvarint(dst, uint64(m.Index))
			previous = m
			if !known {
				dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(w.Stream)), w.Floor())
			}
		}
	}
	return dst
}

// decodeOrigins returns the origins of a batch, or nil. Their writers are those of streams.
func decodeOrigins(section []byte, rows uint32, streams *upstream.Streams) (*origin.Table, error) {
	if len(section) == 0 {
		return nil, nil
	}
	if uint64(len(section)) < 4*uint64(rows) {
		return nil, errMalformed
	}
	t := &origin.Table{Writers: []*origin.Writer{nil}, Members: make([]origin.Member, rows)}
	v, m := varints{rest: section}, origin.Member{}
	for i := range t.Members {
		m.Writer = uint32(v.unsigned(uint64(len(t.Writers))))
		m.Sequence += uint64(v.signed())
		m.Earlier += v.signed()
		m.Index = uint32(v.unsigned(math.MaxUint32))
		t.Members[i] = m
		if int(m.Writer) == len(t.Writers) {
			stream, floor := v.unsigned(math.MaxUint64), v.unsigned(math.MaxUint64)
			if v.bad {
				break
			}
			t.Writers = append(t.Writers, streams.Raise(origin.Stream(stream), floor))
		}
	}
	if v.bad || len(v.rest) > 0 {
		return nil, errMalformed
	}
	return t, nil
}

func appendAbandoned(dst []byte, all []upstream.Abandoned) []byte {
	for _, a := range all {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(a.Stream)), a.Floor)
	}
	return dst
}

func decodeAbandoned(section []byte) (all []upstream.Abandoned, err error) {
	v := varints{rest: section}
	for len(v.rest) > 0 {
		stream := origin.Stream(v.unsigned(math.MaxUint64))
		all = append(all, upstream.Abandoned{Stream: stream, Floor: v.unsigned(math.MaxUint64)})
	}
	if v.bad {
		return nil, errMalformed
	}
	return all, nil
}
