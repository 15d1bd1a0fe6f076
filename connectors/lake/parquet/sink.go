// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/connectors/lake/convert"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// sink encodes staged rows in memory and stores one file at each commit.
type sink struct {
	open   openStore
	store  store
	values []descriptor.Column
	layout arrowcodec.Layout
	schema *arrow.Schema

	writer fileWriter // nil if nothing was staged since the last commit
	buffer *bytes.Buffer
	// sealed are the files that a failed commit has left. They keep their names, so that a request
	// which succeeded unnoticed does not duplicate rows.
	sealed []sealed
	named  time.Time // the time in the last name
}

type sealed struct {
	suffix string
	data   *bytes.Buffer
}

// Open implements sdk.Sink.
func (s *sink) Open(ctx context.Context, r sdk.SinkRequest) (err error) {
	s.values, s.buffer = r.Values, new(bytes.Buffer)
	if len(r.Format.Layout) > 0 { // `connector verify` has no codec
		if s.layout, err = arrowcodec.ParseLayout(r.Format.Layout); err != nil {
			return sdk.Definitive(fmt.Errorf("the codec is not FROM PARQUET: %w", err))
		}
	}
	s.store, err = s.open(ctx, r.Client, r.Options, r.Environment, "emitter "+r.ID)
	return err
}

// Publish implements sdk.Sink.
func (s *sink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	columns := make([]arrow.Array, len(s.values))
	for i := range columns {
		columns[i] = s.stored(i, p.Value(i))
	}
	if err := s.write(columns); err != nil {
		return err
	}
	a.AllDelivered(p)
	return nil
}

// write appends rows to the file that is being encoded. The columns have their stored types.
func (s *sink) write(columns []arrow.Array) error {
	if s.writer == nil {
		if err := s.startFile(columns); err != nil {
			return err
		}
	}
	record := array.NewRecordBatch(s.schema, columns, int64(columns[0].Len()))
	defer record.Release()
	if err := s.writer.WriteBuffered(record); err != nil {
		return encodingFailure(err)
	}
	return nil
}

// startFile begins a file with the types of the given columns.
func (s *sink) startFile(columns []arrow.Array) (err error) {
	if s.schema == nil {
		fields := make([]arrow.Field, len(columns))
		for i, v := range s.values {
			_, optional := v.Base()
			fields[i] = arrow.Field{
				Name: cmp.Or(s.layout.Columns[v.Name].Name, v.Name), Type: columns[i].DataType(), Nullable: optional,
			}
		}
		s.schema = arrow.NewSchema(fields, nil)
	}
	s.writer, err = newFileWriter(s.schema, s.buffer)
	if err != nil {
		return encodingFailure(err)
	}
	return nil
}

// encodingFailure has the host open a new sink, since the staged rows of this one are incomplete.
func encodingFailure(err error) error {
	return sdk.Reopen(fmt.Errorf("cannot encode Parquet: %w", err))
}

// stored converts the values of the i-th field to the type of their column, which cannot fail.
func (s *sink) stored(i int, values arrow.Array) arrow.Array {
	rules := convert.Rules{Epoch: time.Duration(s.layout.Columns[s.values[i].Name].Unit)}
	from := values.DataType()
	if rules.Epoch == 0 && !arrow.IsNested(from.ID()) {
		return values
	}
	to := arrow.Field{Type: storedType(from, rules), Nullable: true}
	return rules.To(from, to)(convert.Borrow(values), func(int, string) {})
}

// storedType returns a type with the codec's unit of time, and with lists in place of fixed-size lists,
// which Parquet lacks.
func storedType(t arrow.DataType, rules convert.Rules) arrow.DataType {
	switch t := t.(type) {
	case *arrow.StructType:
		fields := t.Fields()
		for i := range fields {
			fields[i].Type = storedType(fields[i].Type, rules)
		}
		return arrow.StructOf(fields...)
	case *arrow.MapType:
		return arrow.MapOfFields(t.KeyField(), arrow.Field{Type: storedType(t.ItemType(), rules), Nullable: true})
	case arrow.ListLikeType:
		return arrow.ListOfField(arrow.Field{Name: "item", Type: storedType(t.Elem(), rules), Nullable: t.ElemField().Nullable})
	case *arrow.TimestampType:
		if rules.Epoch != 0 {
			return rules.Stored()
		}
	}
	return t
}

// seal ends the file that is being encoded, if there is one. prefix precedes its generated name.
func (s *sink) seal(prefix string) error {
	if s.writer == nil {
		return nil
	}
	if err := s.writer.Close(); err != nil {
		return encodingFailure(err)
	}
	s.sealed = append(s.sealed, sealed{prefix + s.nextName(), s.buffer})
	s.writer, s.buffer = nil, new(bytes.Buffer)
	return nil
}

// Commit implements sdk.Stager.
func (s *sink) Commit(ctx context.Context) error {
	if err := s.seal(""); err != nil {
		return err
	}
	for ; len(s.sealed) > 0; s.sealed = s.sealed[1:] {
		f := &s.sealed[0]
		if err := s.store.put(ctx, f.suffix, f.data.Bytes()); err != nil {
			return err
		}
		s.buffer, f.data = f.data, nil
		s.buffer.Reset()
	}
	return nil
}

// nextName returns a unique name that sorts after the earlier ones of this sink.
func (s *sink) nextName() string {
	s.named = time.UnixMicro(max(osclock.UTC().NS()/1000, s.named.UnixMicro()+1)).UTC()
	return s.named.Format("20060102T150405.000000Z") + "-" + strings.ToLower(rand.Text()[:12]) + extension
}

const extension = ".parquet"

// Close implements sdk.Sink.
func (s *sink) Close() error {
	if w, ok := s.writer.(*flatWriter); ok {
		w.encoding.Wait() // its rows were not committed, so the file is abandoned
	}
	if s.store == nil {
		return nil
	}
	return s.store.close()
}
