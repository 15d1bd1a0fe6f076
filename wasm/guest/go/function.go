// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"strconv"
	"unsafe"
)

// Scalar lists the Go types of the arguments and results of Function1, Function2 and Function3. A []byte
// is BYTES, and is valid only during the call.
type Scalar interface {
	uint8 | int8 | uint16 | int16 | uint32 | int32 | uint64 | int64 | float32 | float64 | bool | string | []byte | Time
}

// Function1 returns the guest of a WASM function with one argument, for Register. An error of f is a
// message error of that row. A UDF that declares other types than f is refused when it is created.
func Function1[A, R Scalar](f func(A) (R, error)) Processor {
	a, r := scalarOf[A](), scalarOf[R]()
	p := newFunction(r.name, []string{a.name}, func(_ *Call, args *Batch, row int, result *Generated) error {
		v, err := f(a.read(args.Column(0), row))
		return r.answer(result, v, err)
	})
	if a.number && r.number {
		p.run = func(_ *Call, args *Batch, to *answers) {
			values, n := reserve[R](to.result, args.rows), 0
			for row, x := range numbers[A](args, 0) {
				if v, err := f(x); err == nil {
					values[n], n = v, n+1
				} else {
					to.reject(row, err)
				}
			}
			keep(to.result, values[:n])
		}
	}
	return p
}

// Function2 is Function1 for two arguments.
func Function2[A, B, R Scalar](f func(A, B) (R, error)) Processor {
	a, b, r := scalarOf[A](), scalarOf[B](), scalarOf[R]()
	p := newFunction(r.name, []string{a.name, b.name}, func(_ *Call, args *Batch, row int, result *Generated) error {
		v, err := f(a.read(args.Column(0), row), b.read(args.Column(1), row))
		return r.answer(result, v, err)
	})
	if a.number && b.number && r.number {
		p.run = func(_ *Call, args *Batch, to *answers) {
			ys, values, n := numbers[B](args, 1), reserve[R](to.result, args.rows), 0
			for row, x := range numbers[A](args, 0) {
				if v, err := f(x, ys[row]); err == nil {
					values[n], n = v, n+1
				} else {
					to.reject(row, err)
				}
			}
			keep(to.result, values[:n])
		}
	}
	return p
}

// Function3 is Function1 for three arguments.
func Function3[A, B, C, R Scalar](f func(A, B, C) (R, error)) Processor {
	a, b, c, r := scalarOf[A](), scalarOf[B](), scalarOf[C](), scalarOf[R]()
	return Function(r.name, []string{a.name, b.name, c.name}, func(_ *Call, args *Batch, row int, result *Generated) error {
		v, err := f(a.read(args.Column(0), row), b.read(args.Column(1), row), c.read(args.Column(2), row))
		return r.answer(result, v, err)
	})
}

// Function returns the guest of a WASM function with any signature, including lists and nulls. The types
// are spelled as in NSPL, such as "VEC<F32> OPTIONAL". f either puts one value into result, or puts nothing
// and returns the message error of the row.
func Function(result string, args []string, f func(c *Call, args *Batch, row int, result *Generated) error) Processor {
	return newFunction(result, args, f)
}

func newFunction(result string, args []string, f func(*Call, *Batch, int, *Generated) error) *function {
	return &function{result: result, args: args, run: func(c *Call, b *Batch, to *answers) {
		for row := range b.rows {
			if err := f(c, b, row, to.result); err != nil {
				to.reject(row, err)
			}
		}
	}}
}

type function struct {
	Base
	result string
	args   []string
	run    func(*Call, *Batch, *answers)
	to     *Schema
}

// Create checks the declared signature.
func (p *function) Create(_ *Call, init *Init) (err error) {
	if n := len(init.Input.Fields); n != len(p.args) {
		return Failure("the function takes " + strconv.Itoa(len(p.args)) + " arguments, not " + strconv.Itoa(n))
	}
	for i, typ := range p.args {
		if _, err := init.Input.Require(init.Input.Fields[i].Name, typ); err != nil {
			return err
		}
	}
	p.to, err = init.RequireOutput("result", "result "+p.result)
	return err
}

// ProcessBatch answers every row.
func (p *function) ProcessBatch(c *Call, b *Batch) error {
	out := c.Output()
	to := &answers{batch: b, result: out.GenerateAt(p.to, 0)}
	to.route = out.Route(p.to).FromGenerated(to.result)
	if p.run(c, b, to); to.decided == 0 && b.rows > 0 {
		to.route.whole, to.route.rows = b, uint32(b.rows)
	} else {
		to.route.whole = nil
		to.carryUntil(b.rows)
	}
	return c.Emit(out)
}

// answers is the output for one batch. Rows are carried one by one only if one is rejected.
type answers struct {
	batch   *Batch
	result  *Generated
	route   *Route
	decided int // rows before it are carried or rejected
}

func (a *answers) carryUntil(row int) {
	for ; a.decided < row; a.decided++ {
		a.route.Carry(a.batch.Entry(a.decided))
	}
}

// reject makes err the message error of a row. Rows must ascend.
func (a *answers) reject(row int, err error) {
	a.carryUntil(row)
	a.route.MessageError(a.batch.Entry(row), err.Error())
	a.decided++
}

// A function of numbers reads and writes the memory of its columns, because every call is expensive in
// WebAssembly. Create has checked that T is the column's type.

// numbers returns the values of an argument.
func numbers[T any](args *Batch, i int) []T {
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(args.Column(i).values))), args.rows)
}

// reserve returns room for the values of an empty column.
func reserve[T any](g *Generated, rows int) []T {
	if size := max(rows*int(unsafe.Sizeof(*new(T))), 16); cap(g.values.B)-len(g.values.B) < size {
		g.values.B = append(g.values.B, make([]byte, size)...)[:len(g.values.B)] // from 16 bytes on, it is aligned
	}
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(g.values.B))), rows)
}

// keep makes a prefix of what reserve returned the values of the column.
func keep[T any](g *Generated, values []T) {
	g.values.B, g.rows = g.values.B[:len(values)*int(unsafe.Sizeof(*new(T)))], uint32(len(values))
}

// scalar reads and writes the values of one type.
type scalar[T any] struct {
	name   string
	read   func(*Column, int) T
	put    func(*Generated, T)
	number bool // a column holds the values as an array of T
}

func (s scalar[T]) answer(result *Generated, v T, err error) error {
	if err == nil {
		s.put(result, v)
	}
	return err
}

func scalarOf[T Scalar]() scalar[T] {
	for _, s := range []any{
		scalar[uint8]{"U8", (*Column).Uint8, (*Generated).Uint8, true},
		scalar[int8]{"I8", (*Column).Int8, (*Generated).Int8, true},
		scalar[uint16]{"U16", (*Column).Uint16, (*Generated).Uint16, true},
		scalar[int16]{"I16", (*Column).Int16, (*Generated).Int16, true},
		scalar[uint32]{"U32", (*Column).Uint32, (*Generated).Uint32, true},
		scalar[int32]{"I32", (*Column).Int32, (*Generated).Int32, true},
		scalar[uint64]{"U64", (*Column).Uint64, (*Generated).Uint64, true},
		scalar[int64]{"I64", (*Column).Int64, (*Generated).Int64, true},
		scalar[float32]{"F32", (*Column).Float32, (*Generated).Float32, true},
		scalar[float64]{"F64", (*Column).Float64, (*Generated).Float64, true},
		scalar[bool]{"BOOL", (*Column).Bool, (*Generated).Bool, false},
		scalar[string]{"STRING", (*Column).String, (*Generated).String, false},
		scalar[[]byte]{"BYTES", (*Column).Bytes, (*Generated).Bytes, false},
		scalar[Time]{"DATETIME", (*Column).Time, (*Generated).Time, false},
	} {
		if s, ok := s.(scalar[T]); ok {
			return s
		}
	}
	panic("guest: a type of Scalar is missing above")
}
