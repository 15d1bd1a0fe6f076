// SPDX-License-Identifier: Apache-2.0

package jaqcodec

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// NewEncoder returns an encoder for one lane. The plan needs Emitting.
func (p *Plan) NewEncoder() codec.Encoder { return p.newEncoder() }

// NewPacker is NewEncoder for an emitter with BATCH. The plan also needs Container.
func (p *Plan) NewPacker() codec.Packer {
	e := p.newEncoder()
	e.members = true
	return packer{e}
}

func (p *Plan) newEncoder() *encoder {
	return &encoder{Plan: p, json: p.Rows.NewEncoder(), payloads: column.NewPayloads()}
}

// AllowNonFinite serves codec.AllowNonFinite.
func (e *encoder) AllowNonFinite() { codec.AllowNonFinite(e.json) }

// smallRowBytes is the growth of a row that is always allowed.
const smallRowBytes = 4 << 10

type encoder struct {
	*Plan
	scratch
	json     codec.Encoder
	payloads column.Payloads
	members  bool // Encode returns the members of a packer
}

// Encode implements codec.Encoder.
func (e *encoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (codec.Encoded, error) {
	texts, err := e.json.Encode(mem, record, rows)
	if err != nil {
		return texts, err
	}
	defer texts.Release()
	out := codec.Encoded{Rows: texts.Rows[:0], Rejects: texts.Rejects}
	for i, row := range texts.Rows {
		before := len(e.payloads.Buffer())
		payload, failure := e.encode(e.payloads.Buffer(), texts.Payloads.Value(i))
		// A program can make any row large, so the growth of a batch is not known in advance.
		if failure == nil && len(payload)-before > 2*texts.Payloads.ValueLen(i)+smallRowBytes && !fits(int64(len(payload))) {
			failure = prefix(tooLarge(), 0, e.Emitting.clause)
		}
		if failure != nil {
			failure.Row = row
			out.Rejects = append(out.Rejects, *failure)
			continue
		}
		e.payloads.Commit(payload)
		out.Rows = append(out.Rows, row)
	}
	slices.SortFunc(out.Rejects, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
	if out.Payloads, err = e.payloads.Finish(mem); err != nil {
		return codec.Encoded{}, fault.New(fault.CodecSize, "jaqcodec.Encode", ident.Ref{}, err.Error(), nil)
	}
	return out, nil
}

// encode appends the payload or member of a row.
//
// A member is the length of its JSON text, that text, and the container that has only this member. A row
// is thus rejected now if it cannot be packed even alone, and packing never fails.
func (e *encoder) encode(dst, row []byte) ([]byte, *codec.Reject) {
	if !parsable(row) {
		return nil, prefix(tooLarge(), 0, e.Emitting.clause)
	}
	text, failure := e.apply(e.Emitting, e.parser.parse(row), len(row))
	switch {
	case failure != nil:
	case e.members && !parsable(text):
		failure = tooLarge()
	case e.members:
		dst = append(binary.LittleEndian.AppendUint32(dst, uint32(len(text))), text...)
		return e.container(dst, []any{e.parser.parse(text)}, len(text))
	default:
		dst, failure = e.Format.append(dst, text)
	}
	if failure != nil {
		return nil, prefix(failure, 0, e.Emitting.clause)
	}
	return dst, nil
}

// apply returns the only output of a program as JSON, which is valid until the next call. A nil program
// returns its input. size is the length of the input's text.
func (e *encoder) apply(p *Program, v any, size int) (text []byte, failure *codec.Reject) {
	if p != nil {
		outputs := 0
		e.meter.reset(encodeSteps, size)
		failure = p.run(&e.meter, v, func(output any) *codec.Reject {
			if v, outputs = output, outputs+1; outputs > 1 {
				return &codec.Reject{Reason: codec.Program, Text: "the program must yield one value, and yields several"}
			}
			return nil
		})
		if failure == nil && outputs == 0 {
			failure = &codec.Reject{Reason: codec.Program, Text: "the program must yield one value, and yields none"}
		}
	}
	if failure == nil {
		text, failure = e.writer.append(e.text[:0], 0, v)
		e.keep(text)
	}
	return text, failure
}

func (e *encoder) container(dst []byte, members []any, size int) ([]byte, *codec.Reject) {
	var v any = members
	if e.Batch == nil && e.ContainerKey != "" {
		v = map[string]any{e.ContainerKey: members}
	}
	text, failure := e.apply(e.Batch, v, size)
	if failure == nil {
		dst, failure = e.Container.append(dst, text)
	}
	if failure != nil {
		return nil, prefix(failure, 0, cmp.Or(e.Batch, e.Emitting).clause)
	}
	return dst, nil
}

type packer struct{ *encoder }

// Pack implements codec.Packer.
func (p packer) Pack(dst []byte, members [][]byte) ([]byte, bool) {
	values, size := make([]any, 0, len(members)), 0
	for _, m := range members {
		n := 4 + int(binary.LittleEndian.Uint32(m))
		if len(members) == 1 {
			return append(dst, m[n:]...), true
		}
		values, size = append(values, p.parser.parse(m[4:n])), size+n
	}
	dst, failure := p.container(dst, values, size)
	return dst, failure == nil
}
