// SPDX-License-Identifier: Apache-2.0

// Package codectest builds codecs from NSPL, and runs them on values written as text, for tests.
package codectest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/storage/resource/protosource"
	"github.com/nervix-go/nervix/test/kit/require"
)

// Try returns the codec c of statements that are separated by semicolons. Every resource holds one
// file with the text proto.
func Try(statements, proto string) (*model.Codec, error) {
	return TryEach(proto, strings.Split(statements, ";")...)
}

// TryEach is Try for statements that may contain semicolons.
func TryEach(proto string, statements ...string) (*model.Codec, error) {
	var changes []ast.Statement
	for _, text := range statements {
		stmt, bad := parse.Statement(text)
		if len(bad) > 0 {
			return nil, bad
		}
		changes = append(changes, stmt)
	}
	checked, bad := model.Check("test", nil, changes, model.CompileProtobuf(func(c *ast.ProtobufCodec) ([]byte, error) {
		tree, _ := protosource.Directory(fstest.MapFS{"test.proto": {Data: []byte(proto)}})
		return protosource.Compile(context.Background(), tree, c.Files(), c.Includes(), c.Message.Value)
	}))
	var messages []error
	for _, d := range bad {
		messages = append(messages, errors.New(d.Message))
	}
	if messages != nil {
		return nil, errors.Join(messages...)
	}
	return checked.Graph.Codec("c"), nil
}

// New is Try for valid statements.
func New(t testing.TB, statements, proto string) *model.Codec {
	t.Helper()
	c, err := Try(statements, proto)
	require.NoError(t, err)
	return c
}

// Payloads returns a column of payloads, which needs no release.
func Payloads(payloads ...[]byte) *array.Binary {
	b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	b.AppendValues(payloads, nil)
	return b.NewBinaryArray()
}

// Decode returns one line for each payload: its values, formatted by Row, or "!reason: text". It
// fails the test if a column is invalid or memory leaks.
func Decode(t testing.TB, d codec.Decoder, payloads ...[]byte) []string {
	t.Helper()
	mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer mem.AssertSize(t, 0)
	got, err := d.Decode(mem, Payloads(payloads...), nil)
	require.NoError(t, err)
	defer got.Release()
	if got.Len()+len(got.Rejects) != len(payloads) {
		t.Fatalf("%d rows and %d rejects from %d payloads", got.Len(), len(got.Rejects), len(payloads))
	}
	for _, c := range got.Columns {
		if err := array.ValidateFull(c); err != nil || c.Len() != got.Len() {
			t.Fatalf("a column has %d values for %d rows: %v", c.Len(), got.Len(), err)
		}
	}
	lines := make([]string, len(payloads))
	for i, row := range got.Rows {
		lines[row] = rowAt(got.Columns, i)
	}
	for _, r := range got.Rejects {
		if lines[r.Row] = "!" + r.Reason.String() + ": " + r.Text; r.Offset < 0 || r.Offset > len(payloads[r.Row]) {
			t.Fatalf("offset %d in a payload of %d bytes", r.Offset, len(payloads[r.Row]))
		}
	}
	return lines
}

// Encode encodes rows that are given as a JSON array of objects. For each row it returns either a
// payload, or nil and a line as that of Decode.
func Encode(t testing.TB, c *model.Codec, rows string) (payloads [][]byte, rejects []string) {
	t.Helper()
	record, _, err := array.RecordFromJSON(memory.DefaultAllocator, c.Schema.Arrow(), strings.NewReader(rows))
	require.NoError(t, err)
	return encode(t, c, record)
}

// Transcode decodes valid payloads and encodes the rows again. It drops the first payload by slicing
// the record, so that the encoder reads columns with an offset.
func Transcode(t testing.TB, from codec.Decoder, to *model.Codec, payloads [][]byte) [][]byte {
	t.Helper()
	got, err := from.Decode(memory.DefaultAllocator, Payloads(payloads...), nil)
	if err != nil || len(got.Rejects) > 0 {
		t.Fatal(err, got.Rejects)
	}
	record := array.NewRecordBatch(to.Schema.Arrow(), got.Columns, int64(got.Len()))
	encoded, rejects := encode(t, to, record.NewSlice(1, record.NumRows()))
	if text := strings.Join(rejects, ""); text != "" {
		t.Fatal(text)
	}
	return encoded
}

func encode(t testing.TB, c *model.Codec, record arrow.RecordBatch) (payloads [][]byte, rejects []string) {
	t.Helper()
	mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer mem.AssertSize(t, 0)
	got, err := c.NewEncoder().Encode(mem, record, nil)
	require.NoError(t, err)
	defer got.Release()
	payloads, rejects = make([][]byte, record.NumRows()), make([]string, record.NumRows())
	for i, row := range got.Rows {
		payloads[row] = append([]byte{}, got.Payloads.Value(i)...)
	}
	for _, r := range got.Rejects {
		rejects[r.Row] = "!" + r.Reason.String() + ": " + r.Text
	}
	return payloads, rejects
}

func rowAt(columns []arrow.Array, row int) string {
	values := make([]any, len(columns))
	for i, c := range columns {
		values[i] = valueAt(c, row)
	}
	return Row(values...)
}

func valueAt(c arrow.Array, i int) any {
	if c.IsNull(i) {
		return nil
	}
	switch c := c.(type) {
	case array.ListLike:
		list := []any{}
		for from, to := c.ValueOffsets(i); from < to; from++ {
			list = append(list, valueAt(c.ListValues(), int(from)))
		}
		return list
	case *array.Timestamp:
		return time.Unix(0, int64(c.Value(i)))
	case *array.Decimal128:
		return json.Number(decimal.AppendRow(nil, c.Data(), i))
	case *array.Float32:
		return c.Value(i)
	case *array.Float64:
		return c.Value(i)
	case *array.Uint8:
		return c.Value(i)
	case *array.Int8:
		return c.Value(i)
	}
	return c.GetOneForMarshal(i)
}

// Row formats values, separated by spaces: null, quoted strings, 0x and the digits of bytes, RFC 3339
// times in UTC, lists in brackets, and anything else as fmt does.
func Row(values ...any) string {
	texts := make([]string, len(values))
	for i, v := range values {
		switch v := v.(type) {
		case nil:
			texts[i] = "null"
		case string:
			texts[i] = fmt.Sprintf("%q", v)
		case []byte:
			texts[i] = fmt.Sprintf("0x%x", v)
		case time.Time:
			texts[i] = v.UTC().Format(time.RFC3339Nano)
		case []any:
			texts[i] = "[" + Row(v...) + "]"
		default:
			texts[i] = fmt.Sprint(v)
		}
	}
	return strings.Join(texts, " ")
}

// Matches reports whether a line of Decode equals want or, if want is a reject, begins with its reason
// and contains its text.
func Matches(got, want string) bool {
	if reason, text, _ := strings.Cut(want, ": "); strings.HasPrefix(want, "!") {
		return strings.HasPrefix(got, reason+": ") && strings.Contains(got, text)
	}
	return got == want
}

// Mutations returns count copies of the payloads, each with a few bytes changed, added or removed.
// The result depends only on the arguments.
func Mutations(payloads [][]byte, count int) [][]byte {
	r, mutated := rand.New(rand.NewPCG(3, 4)), make([][]byte, count)
	for i := range mutated {
		p := slices.Clone(payloads[i%len(payloads)])
		for n := 1 + r.IntN(2); n > 0 && len(p) > 0; n-- {
			switch at := r.IntN(len(p)); r.IntN(4) {
			case 0:
				p = slices.Delete(p, at, at+1)
			case 1:
				p = slices.Insert(p, at, byte(r.Uint32()))
			default:
				p[at] ^= 1 << r.IntN(8)
			}
		}
		mutated[i] = p
	}
	return mutated
}
