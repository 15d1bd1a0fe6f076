// SPDX-License-Identifier: Apache-2.0

// Package jaqcodec implements codecs WITH JAQ TRANSFORMATIONS: a jq program stands between the values of
// a payload and the rows of a schema. Rows pass through jsoncodec as JSON text, which gives them the types
// and errors of DECODE JSON.
//
// Unlike other codecs, it builds Go values for each payload, because the interpreter needs them.
package jaqcodec

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/itchyny/gojq"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

const (
	// MaxRows is the most rows that one payload may yield.
	MaxRows = 65536
	// turnSteps is how many steps a decoder aims to take before it lets other work run.
	turnSteps = 500_000
)

// Plan is a codec with programs. It must not change once it is in use.
type Plan struct {
	Format Format
	// Rows reads and writes the rows of the schema as JSON.
	Rows *jsoncodec.Plan
	// A program is nil if its clause is absent.
	Ingestion, Emitting, Batch *Program
	// Container is the format of a batch. Without a Batch program its value is the array of the members,
	// inside an object under the key ContainerKey if that is set.
	Container    Format
	ContainerKey string
}

// NewDecoder returns a decoder for one lane, which implements codec.Paced. The plan needs Ingestion.
func (p *Plan) NewDecoder() codec.Decoder {
	callRows := column.RowLimit(p.Rows.Schema().Len(), p.Rows.Schema().ArrayBytes())
	return &decoder{Plan: p, json: p.Rows.NewDecoder(), texts: column.NewPayloads(), pace: 1, callRows: callRows}
}

type decoder struct {
	*Plan
	scratch
	json codec.Decoder
	pace int
	// callRows is the most rows that the JSON decoder takes in one call.
	callRows int
	texts    column.Payloads
	// outputs describes each text. Those of a payload are collected in pending, and committed together.
	outputs []output
	pending []byte
}

// output locates one result of the program.
type output struct {
	row           int32
	value, number int // from 0: the value within the payload, and the output for that value
	end           int // in pending
}

// Pace implements codec.Paced.
func (d *decoder) Pace() int { return d.pace }

// Configure serves codec.Configure.
func (d *decoder) Configure(o codec.Options) { codec.Configure(d.json, o) }

// Decode implements codec.Decoder. A payload gives either all its rows or one reject.
func (d *decoder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if rows == nil {
		rows = jsontext.AllRows(payloads.Len())
	}
	var rejects []codec.Reject
	read, steps := 0, 1
	d.outputs = d.outputs[:0]
	for ; read < len(rows) && len(d.outputs) < codec.GroupRows && len(d.texts.Buffer()) < jsontext.CallBytes; read++ {
		first := len(d.outputs)
		failure := d.transform(rows[read], payloads.Value(int(rows[read])))
		if steps += d.meter.steps; failure != nil {
			rejects = append(rejects, *failure)
		} else if len(d.outputs) > d.callRows {
			d.outputs = d.outputs[:first]
			break
		}
		d.commit(d.outputs[first:])
	}
	if read > 0 {
		d.pace = max(1, min(2*d.pace, read*turnSteps/steps, codec.GroupRows))
	}
	texts, err := d.texts.Finish(mem)
	if err != nil {
		return codec.Decoded{}, fault.New(fault.CodecSize, "jaqcodec.Decode", ident.Ref{}, err.Error(), nil)
	}
	defer texts.Release()
	out, misfits, err := d.bind(mem, texts)
	if err != nil {
		return out, err
	}
	sources := make([]int32, len(d.outputs))
	for i, o := range d.outputs {
		sources[i] = o.row
	}
	jsontext.Restore(&out, sources, rows, read, append(rejects, misfits...))
	return out, nil
}

// bind decodes the texts. If one does not fit the schema, it decodes them again without its payload's.
func (d *decoder) bind(mem memory.Allocator, texts *array.Binary) (out codec.Decoded, misfits []codec.Reject, err error) {
	for kept := jsontext.AllRows(texts.Len()); ; {
		if out, err = d.json.Decode(mem, texts, kept); err != nil || len(out.Rejects) == 0 {
			return out, misfits, err
		}
		out.Release()
		failed := make(map[int32]bool)
		for _, r := range out.Rejects {
			if o := d.outputs[r.Row]; !failed[o.row] {
				r.Text, failed[o.row] = jsontext.WithoutOffset(r.Text), true
				misfits = append(misfits, *d.locate(&r, o, true))
			}
		}
		kept = slices.DeleteFunc(kept, func(text int32) bool { return failed[d.outputs[text].row] })
	}
}

// transform runs the program on the values of a payload, and collects the results in d.pending.
func (d *decoder) transform(row int32, payload []byte) (failure *codec.Reject) {
	first, o, ofOutput := len(d.outputs), output{row: row}, false
	yield := func(v any) (failure *codec.Reject) {
		ofOutput = true
		if _, ok := v.(map[string]any); !ok {
			return &codec.Reject{Reason: codec.Type, Text: "expected an object, found " + gojq.TypeOf(v)}
		} else if limit := min(MaxRows, d.callRows); len(d.outputs)-first == limit {
			return &codec.Reject{Reason: codec.Size, Text: fmt.Sprintf("the payload yields more than %d rows", limit)}
		}
		if d.pending, failure = d.writer.append(d.pending, 0, v); failure == nil {
			o.end, ofOutput = len(d.pending), false
			d.outputs = append(d.outputs, o)
			o.number++
		}
		return failure
	}
	d.meter.reset(decodeSteps, len(payload))
	d.pending = d.pending[:0]
	for at := 0; ; o.value, o.number = o.value+1, 0 {
		var v any
		if v, at, failure = d.Format.next(&d.scratch, payload, at); failure == nil && at < 0 {
			return nil
		} else if failure == nil {
			failure = d.Ingestion.run(&d.meter, v, yield)
		}
		if failure != nil {
			d.outputs, d.pending = d.outputs[:first], nil
			return d.locate(failure, o, ofOutput)
		}
	}
}

// commit moves the outputs of the last payload from d.pending to d.texts.
func (d *decoder) commit(outputs []output) {
	start := 0
	for _, o := range outputs {
		d.texts.Commit(append(d.texts.Buffer(), d.pending[start:o.end]...))
		start = o.end
	}
	if cap(d.pending) > jsontext.CallBytes {
		d.pending = nil
	}
}

// locate completes a failure with its payload and its place there.
func (d *decoder) locate(r *codec.Reject, o output, ofOutput bool) *codec.Reject {
	place := fmt.Sprintf("%s, value %d", d.Ingestion.clause, o.value)
	if ofOutput {
		place, r.Offset = fmt.Sprintf("%s, output %d", place, o.number), 0
	}
	return prefix(r, o.row, place)
}

func prefix(r *codec.Reject, row int32, place string) *codec.Reject {
	if r.Row, r.Text = row, place+": "+r.Text; r.Private != "" {
		r.Private = place + ": " + r.Private
	}
	return r
}
