// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/hivepath"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// maxRelaxedDecoders bounds the decoders that a group keeps for different sets of directory keys.
const maxRelaxedDecoders = 16

// directoryField is a field of the codec's schema that a key=value directory names.
type directoryField struct {
	column int
	hivepath.Directory
}

// decodeUnder decodes rows that have the same layout. The key=value directories of their file supply
// the fields that a row has no value for.
func (g *group) decodeUnder(layout []byte, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	directory, layout := hivepath.CutPrefix(layout)
	fields := g.directoryFields(directory)
	decoder := g.decoderFor(fields)
	if d, ok := decoder.(codec.LayoutDecoder); ok {
		d.SetLayout(layout)
		g.reportMissingFields(d, fields)
	}
	if len(rows) > 0 && len(fields) == 0 {
		g.reportSimilarKeys(payloads.Value(int(rows[0])))
	}
	if g.ahead != nil && len(fields) == 0 && payloads == g.payloads() {
		if decoded, ok := g.ahead.take(layout, rows); ok {
			return decoded, nil
		}
	}
	decoded, err := decoder.Decode(g.i.config.Alloc, payloads, rows)
	for _, f := range fields {
		if err == nil && decoded.Len() > 0 && decoded.Columns[f.column].NullN() > 0 {
			err = g.supply(&decoded, f)
		}
	}
	return decoded, err
}

// directoryFields matches keys to fields in any case, because Hive writes keys in lower case.
func (g *group) directoryFields(directory []byte) (fields []directoryField) {
	if len(directory) == 0 {
		return nil
	}
	for _, d := range hivepath.Parse(string(directory)) {
		column := slices.IndexFunc(g.i.plan.Codec.RowSchema().Fields(), func(f types.Field) bool {
			return strings.EqualFold(f.External(), d.Key)
		})
		if column >= 0 {
			fields = append(fields, directoryField{column, d})
		}
	}
	return fields
}

// decoderFor returns a decoder that accepts rows without the given fields, if the codec allows that.
func (g *group) decoderFor(fields []directoryField) codec.Decoder {
	c := g.i.plan.Codec
	var required []int
	for _, f := range fields {
		if !c.RowSchema().Field(f.column).Optional {
			required = append(required, f.column)
		}
	}
	if len(required) == 0 || c.NewDecoderFor == nil {
		return g.decoder
	}
	key := fmt.Sprint(required)
	if g.relaxed[key] != nil {
		return g.relaxed[key]
	}
	if g.relaxed == nil || len(g.relaxed) == maxRelaxedDecoders {
		g.relaxed = map[string]codec.Decoder{}
	}
	relaxed := slices.Clone(c.RowSchema().Fields())
	for _, column := range required {
		relaxed[column].Optional = true
	}
	g.relaxed[key] = codec.Configure(c.NewDecoderFor(types.NewSchema(c.Schema.Name(), relaxed)), g.i.plan.Decoding)
	return g.relaxed[key]
}

// supply replaces the nulls of a column with the directory's value. If that does not fit the field, it
// rejects those rows or reports their nulls instead. After an error, decoded is released.
func (g *group) supply(decoded *codec.Decoded, f directoryField) error {
	alloc := g.i.config.Alloc
	field, column := g.i.plan.Codec.Schema.Arrow().Field(f.column), decoded.Columns[f.column]
	value, problem := f.Column(alloc, field, 1)
	if problem != nil {
		reason := fmt.Sprintf("field %q has no value, and that of its directory %v", field.Name, problem)
		if g.i.plan.Decoding.NullsInvalid(f.column) {
			g.keepNulls(decoded, f.column, reason)
		} else {
			g.rejectNulls(decoded, column, reason)
		}
		return nil
	}
	defer value.Release()
	both, err := array.Concatenate([]arrow.Array{value, column}, alloc)
	if err != nil {
		decoded.Release()
		*decoded = codec.Decoded{}
		return err
	}
	defer both.Release()
	picks := make([]int32, column.Len()) // 0 is the directory's value
	for row := range picks {
		if column.IsValid(row) {
			picks[row] = int32(row) + 1
		}
	}
	decoded.Columns[f.column] = batch.TakeColumn(both, picks, alloc)
	column.Release()
	return nil
}

// keepNulls lists the nulls of a field as replaced values.
func (g *group) keepNulls(decoded *codec.Decoded, field int, reason string) {
	for row, payload := range decoded.Rows {
		if decoded.Columns[field].IsNull(row) {
			why := codec.Reject{Row: payload, Reason: codec.Type, Text: reason}
			decoded.Nulled = g.i.plan.Decoding.AppendNulled(decoded.Nulled, field, why)
		}
	}
	slices.SortStableFunc(decoded.Nulled, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
}

func (g *group) rejectNulls(decoded *codec.Decoded, column arrow.Array, reason string) {
	var kept, payloads []int32
	for row, payload := range decoded.Rows {
		if column.IsValid(row) {
			kept, payloads = append(kept, int32(row)), append(payloads, payload)
		} else {
			decoded.Rejects = append(decoded.Rejects, codec.Reject{Row: payload, Reason: codec.Type, Text: reason})
		}
	}
	slices.SortStableFunc(decoded.Rejects, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
	decoded.Rows = payloads
	for c, all := range decoded.Columns {
		if len(kept) == 0 {
			decoded.Columns[c] = array.NewSlice(all, 0, 0)
		} else {
			decoded.Columns[c] = batch.TakeColumn(all, kept, g.i.config.Alloc)
		}
		all.Release()
	}
}
