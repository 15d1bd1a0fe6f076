// SPDX-License-Identifier: Apache-2.0

package inference

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/test/kit/require"
)

// identity returns an inferencer whose one input and one output are the same tensor, and a column for it.
func identity(t testing.TB, tensor, rows string) (*ast.CreateInferencer, arrow.Array) {
	stmt, bad := parse.Statement(fmt.Sprintf("CREATE INFERENCER m FROM a USING RESOURCE r VERSION 1 FILE 'f' "+
		"INPUTS {'x' DENSE TENSOR%[1]s = x} OUTPUT SCHEMA {'y' DENSE TENSOR%[1]s} TO b SET y = y", tensor))
	if len(bad) > 0 {
		t.Fatal(bad)
	}
	def := stmt.(*ast.CreateInferencer)
	column, _, err := array.FromJSON(memory.DefaultAllocator, def.TensorOutputs[0].RowType().Arrow(), strings.NewReader(rows))
	require.NoError(t, err)
	return def, column
}

// echo answers each run with its input, which has the given rank.
func echo(rank int) func(request, buf []byte) ([]byte, error) {
	return func(request, _ []byte) (response []byte, _ error) {
		r := &reader{rest: request[8:]}
		for range r.int() {
			tensor := r.rest
			for range rank {
				r.int()
			}
			r.bytes()
			response = append(appendInt(appendInt(response, 0), rank), tensor[:len(tensor)-len(r.rest)]...)
		}
		return response, nil
	}
}

var tensors = [][2]string{
	{"<F32>[BATCH, 2]", "[[0,0], [1,2], [3,4], [5,6]]"},
	{"<I64>[]", "[0, 1, 2, 3]"},
	{"<BOOL>[2, BATCH, 2]", "[[[false,false],[false,false]], [[true,false],[false,true]], [[true,true],[false,false]]]"},
	{"<STRING>[DYNAMIC, BATCH]", `[["z"], ["a","bc"], [], ["","d"], ["e"]]`},
	{"<I32>[BATCH, DYNAMIC, 2, DYNAMIC]", "[[], [[[1],[2]]], [[[],[]]], [[[3],[4]]], [], [[[5,6],[7,8]],[[9,10],[11,12]]]]"},
	{"<F64>[1, DYNAMIC]", "[[[]], [[1]], [[]], [[2,3]]]"},
}

func TestTensorsRoundTrip(t *testing.T) {
	for _, c := range tensors {
		def, whole := identity(t, c[0], c[1])
		column := array.NewSlice(whole, 1, int64(whole.Len())) // bundles are often slices
		alloc := memory.NewCheckedAllocator(memory.DefaultAllocator)
		for maxRows := range 4 {
			to := transport{exchange: echo(len(def.TensorOutputs[0].Dims)), maxRows: maxRows}
			result, err := infer(def, []arrow.Array{column}, alloc, to)
			if err != nil || len(result.Rejected) > 0 || !array.Equal(result.Outputs[0], column) {
				t.Fatalf("%s, %d rows at a time: got %v, %v; want %v", c[0], maxRows, result, err, column)
			}
			result.Outputs[0].Release()
		}
		alloc.AssertSize(t, 0)
	}
}

func TestResponseInSharedMemory(t *testing.T) {
	def, column := identity(t, "<F32>[BATCH, DYNAMIC]", "[[1,2], [3], [4,5]]")
	const offset = 64
	shared := make([]byte, 1024)
	for name, reply := range map[string]func(slot, response []byte) []byte{
		"in the slot":   func(slot, response []byte) []byte { return appendInt(nil, copy(slot, response)) },
		"in the socket": func(_, response []byte) []byte { return response },
		"too long":      func(slot, _ []byte) []byte { return appendInt(nil, len(slot)+1) },
	} {
		exchange := func(request, _ []byte) ([]byte, error) {
			r := &reader{rest: request[16:]}
			at, size := r.int(), r.int()
			response, err := echo(2)(shared[at-8:], nil)
			return reply(shared[at:at+size], response), err
		}
		to := transport{exchange: exchange, room: shared[offset:], offset: offset}
		result, err := infer(def, []arrow.Array{column}, memory.DefaultAllocator, to)
		clear(shared) // the next request reuses the slot
		if (err != nil) != (name == "too long") || err == nil && !array.Equal(result.Outputs[0], column) {
			t.Errorf("%s: got %v, %v", name, result, err)
		}
	}
}

// The plugin can write to shared memory while the node decodes it.
func TestValidatedTextCannotChange(t *testing.T) {
	def, column := identity(t, "<STRING>[BATCH]", `["abcd"]`)
	response := append(appendInt(appendInt(appendInt(nil, 1), 1), 8), "\x04\x00\x00\x00abcd"...)
	o := newOutput(def.TensorOutputs[0], memory.DefaultAllocator)
	problem := o.read(&reader{rest: response}, 1)
	clear(response)
	o.add(1)
	if got := o.finish(); problem != "" || !array.Equal(got, column) {
		t.Errorf("got %v, %q", got, problem)
	}
}

func TestOutputOfAnotherShapeIsRejected(t *testing.T) {
	def, column := identity(t, "<F32>[BATCH, DYNAMIC]", "[[1,2], [3], null, [4,5]]")
	def.TensorOutputs[0].Dims[1] = 2
	result, err := infer(def, []arrow.Array{column}, memory.DefaultAllocator, transport{exchange: echo(2)})
	want := []Rejection{
		{Row: 1, Input: -1, Reason: `output "y" has the shape [1 1], which is not DENSE TENSOR<F32>[BATCH, 2]`},
		{Row: 2, Reason: `input "x" is null`},
	}
	if err != nil || !slices.Equal(result.Rejected, want) || result.Outputs[0].String() != "[[1 2] [4 5]]" {
		t.Errorf("got %v, %v", result, err)
	}
}

func TestTextWithNULIsRejected(t *testing.T) {
	for tensor, rows := range map[string]string{
		"<STRING>[BATCH]":          `["\u0000", "a", "b\u0000c", ""]`,
		"<STRING>[BATCH, DYNAMIC]": `[["\u0000"], [], ["a", "b\u0000"], [""]]`,
	} {
		def, whole := identity(t, tensor, rows)
		to := transport{exchange: echo(len(def.TensorOutputs[0].Dims))}
		result, err := infer(def, []arrow.Array{array.NewSlice(whole, 1, 4)}, memory.DefaultAllocator, to)
		want := []Rejection{{Row: 1, Reason: `input "x" contains the character U+0000`}}
		if err != nil || !slices.Equal(result.Rejected, want) || result.Outputs[0].Len() != 2 {
			t.Errorf("%s: got %v, %v", tensor, result, err)
		}
	}
}

func TestRaggedInputAndInvalidOutputText(t *testing.T) {
	def, column := identity(t, "<STRING>[BATCH, DYNAMIC, DYNAMIC]", `[[["a"],["b"]], [["a","b"],[]], [["?"],["c"]]]`)
	corrupt := func(request, buf []byte) ([]byte, error) {
		response, err := echo(3)(request, buf)
		return bytes.ReplaceAll(response, []byte("?"), []byte{0xff}), err
	}
	result, err := infer(def, []arrow.Array{column}, memory.DefaultAllocator, transport{exchange: corrupt})
	want := []Rejection{
		{Row: 1, Reason: `input "x" is ragged: its lists differ in length`},
		{Row: 2, Input: -1, Reason: `output "y" is not valid UTF-8`},
	}
	if err != nil || !slices.Equal(result.Rejected, want) || result.Outputs[0].Len() != 1 {
		t.Errorf("got %v, %v", result, err)
	}
}

func TestRequestsShrinkUntilTheyFit(t *testing.T) {
	def, column := identity(t, "<I64>[BATCH]", "["+strings.Repeat("7,", 99)+"7]")
	s := &Session{runtime: &Runtime{Log: slog.New(slog.DiscardHandler)}}
	var sizes []int
	exchange := func(request, buf []byte) ([]byte, error) {
		rows := (&reader{rest: request[16:]}).int()
		if sizes = append(sizes, rows); rows > 24 {
			return nil, &limitError{error: errors.New("too slow")}
		}
		return echo(1)(request, buf)
	}
	for range 3 {
		_, err := infer(def, []arrow.Array{column}, memory.DefaultAllocator, transport{exchange: exchange, maxRows: s.maxRows()})
		if exceeded, ok := errors.AsType[*limitError](err); ok {
			s.shrinkRequests(exceeded.rows)
		}
	}
	if want := slices.Concat([]int{100, 25}, slices.Repeat([]int{6}, 16), []int{4}); !slices.Equal(sizes, want) {
		t.Errorf("requests of %v rows, want %v", sizes, want)
	}
	if s.shrunkAt = s.shrunkAt.Add(-2 * shrinkPeriod); s.maxRows() != 0 {
		t.Error("the restriction does not expire")
	}
	if s.shrinkRequests(1); s.maxRows() != 0 {
		t.Error("a single row restricts the others")
	}
}

func TestSignatureMismatches(t *testing.T) {
	def, _ := identity(t, "<F32>[BATCH, 2]", "[]")
	x, y := Value{"x", "F32", []int64{-1, 2}}, Value{"y", "F32", []int64{-1, -1}}
	if err := (Signature{[]Value{x}, []Value{{"z", "a map", nil}, y}}).Check(def); err != nil {
		t.Error(err)
	}
	for want, s := range map[string]Signature{
		`input "w" is not declared`:                       {[]Value{x, {"w", "I64", []int64{-1}}}, []Value{y}},
		`input "x" has rank 1, not 2`:                     {[]Value{{"x", "F32", []int64{-1}}}, []Value{y}},
		`input "x" has the length 1 in axis 0, not BATCH`: {[]Value{{"x", "F32", []int64{1, 2}}}, []Value{y}},
		`output "y" holds F64, not F32`:                   {[]Value{x}, []Value{{"y", "F64", []int64{-1, 2}}}},
		`output "y" does not exist`:                       {[]Value{x}, nil},
	} {
		if err := s.Check(def); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// FuzzResponse checks that no response of a plugin crashes the node or yields an invalid column.
func FuzzResponse(f *testing.F) {
	for i, c := range tensors {
		def, column := identity(f, c[0], c[1])
		record := func(request, buf []byte) ([]byte, error) {
			response, err := echo(len(def.TensorOutputs[0].Dims))(request, buf)
			f.Add(uint8(i), slices.Clone(response))
			return response, err
		}
		_, _ = infer(def, []arrow.Array{column}, memory.DefaultAllocator, transport{exchange: record})
	}
	f.Fuzz(func(t *testing.T, which uint8, response []byte) {
		c := tensors[int(which)%len(tensors)]
		def, column := identity(t, c[0], c[1])
		respond := func(_, _ []byte) ([]byte, error) { return slices.Clone(response), nil }
		result, err := infer(def, []arrow.Array{column}, memory.DefaultAllocator, transport{exchange: respond})
		if err != nil {
			return
		}
		if got := result.Outputs[0]; got.Len()+len(result.Rejected) != column.Len() || array.ValidateFull(got) != nil {
			t.Errorf("got %d values and %d rejections: %v", got.Len(), len(result.Rejected), array.ValidateFull(got))
		}
	})
}
