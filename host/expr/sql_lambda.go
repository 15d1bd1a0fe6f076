// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/expr/nested"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// let evaluates a value once, for a body that reads it several times.
type let struct {
	value  node
	lambda *lambda
}

func (x *let) eval(r *run, sel []byte) column {
	value := x.value.eval(r, sel)
	value.ownValid = false // every use shares the bitmap
	variables := []column{value}
	for _, capture := range x.lambda.captures {
		variables = append(variables, capture.eval(r, sel))
	}
	outer := r.variables
	r.variables = variables
	result := x.lambda.body.eval(r, sel)
	r.variables = outer
	return result
}

// listLambda applies a lambda to the elements of a list.
type listLambda struct {
	site
	lambda *lambda
	work   func(*lambdaRun)
}

const (
	// chunkElements is the most elements for which a body is evaluated at once.
	chunkElements = 1024
	// maxRepeatedCapture is the most bytes that the copies of a row's captures may take. The elements of
	// a row above it get chunks of their own, in which the captures are constants and are not copied.
	maxRepeatedCapture = 16 << 10
)

// A lambdaRun is a listLambda at work on a batch. It flattens the lists into chunks, which the body sees
// as ordinary batches with one row for each element.
type lambdaRun struct {
	*listLambda
	run            *run
	rows           int
	sel            []byte
	args, captured []valueReader
	out            *nested.Builder
	// failures has the first failure of each row.
	failures map[int]Failure

	// chunk lists the pending elements. variables has a builder for each parameter and capture.
	chunk, spare []elementIndex
	variables    []*nested.Builder
}

// An elementIndex identifies an element of the list in a row.
type elementIndex struct{ row, index int }

func (x *listLambda) eval(r *run, sel []byte) column {
	args, constantArgs := r.readValues(x.args, x.types, sel)
	captured, constantCaptures := r.readValues(x.lambda.captures, x.lambda.captureTypes, sel)
	konst := constantArgs && constantCaptures && !x.lambda.volatile
	l := &lambdaRun{
		listLambda: x, run: r, rows: r.rowsOf(konst), args: args, captured: captured,
		out: nested.NewBuilder(x.result, &r.mem.row), failures: map[int]Failure{},
	}
	if !konst {
		l.sel = sel
	}
	for _, t := range slices.Concat(x.lambda.parameterTypes, x.lambda.captureTypes) {
		l.variables = append(l.variables, nested.NewBuilder(t, &r.mem.row))
	}
	x.work(l)
	result := r.built(l.out, x.result, konst)
	for row, failure := range l.failures {
		r.reject(&result, sel, row, failure.Kind, failure.Text)
	}
	return result
}

// list returns the list of a row. It is null if the row is not selected or has failed.
func (l *lambdaRun) list(row int) nested.Value {
	if !validAt(l.sel, row) || l.failed(row) {
		return nested.Value{}
	}
	return l.args[0].value(row)
}

func (l *lambdaRun) failed(row int) bool {
	_, failed := l.failures[row]
	return failed
}

func (l *lambdaRun) capturedBytes(row int) (size int) {
	for i := range l.captured {
		size += l.captured[i].value(row).Size()
	}
	return size
}

// add appends an element to the chunk, with the arguments of the lambda that precede its position.
func (l *lambdaRun) add(at elementIndex, args ...nested.Value) {
	l.chunk = append(l.chunk, at)
	for i, arg := range args {
		l.variables[i].Append(arg)
	}
	if len(l.lambda.parameterTypes) > len(args) {
		l.variables[len(args)].AppendInt(at.index + 1)
	}
}

// flush evaluates the body for the chunk, and visits the results of the rows that have not failed.
// A result is valid only during its visit, which may add to the next chunk.
func (l *lambdaRun) flush(visit func(at elementIndex, result nested.Value)) {
	r, chunk := l.run, l.chunk
	if len(chunk) == 0 {
		return
	}
	l.chunk, l.spare = l.spare[:0], chunk
	r.mem.row.Spend(chunkElements + stride*len(chunk))
	l.repeatCaptures(chunk)

	// The body runs with the rows and failures of the chunk in place of those of the batch.
	before := r.mark()
	n, failed, list, variables := r.n, r.failed, r.list, r.variables
	r.n, r.failed, r.list, r.variables = len(chunk), nil, nil, l.columns(chunk[0].row)
	results, _ := r.readValues([]node{l.lambda.body}, []types.Type{l.lambda.result}, nil)
	slices.SortFunc(r.list, func(a, b Failure) int { return a.Row - b.Row })
	for _, failure := range r.list {
		if row := chunk[failure.Row].row; !l.failed(row) {
			l.failures[row] = failure
		}
	}
	r.n, r.failed, r.list, r.variables = n, failed, list, variables
	charged := r.allocated - before.allocated

	for i, at := range chunk {
		if !l.failed(at.row) {
			visit(at, results[0].value(i))
		}
	}
	r.rewind(before, charged)
}

// repeatCaptures copies the captures for each element, except those that are constant in the chunk.
func (l *lambdaRun) repeatCaptures(chunk []elementIndex) {
	if chunk[0].row == chunk[len(chunk)-1].row {
		return
	}
	for i, copies := range l.variables[len(l.lambda.parameterTypes):] {
		if capture := &l.captured[i]; !capture.konst {
			for _, at := range chunk {
				copies.Append(capture.value(at.row))
			}
		}
	}
}

// columns returns the variables of a chunk that starts in the given row, and empties their builders.
func (l *lambdaRun) columns(row int) (variables []column) {
	for i, t := range l.lambda.parameterTypes {
		variables = append(variables, l.run.built(l.variables[i], t, false))
	}
	for i, t := range l.lambda.captureTypes {
		if copies := l.variables[len(variables)]; copies.Len() > 0 {
			variables = append(variables, l.run.built(copies, t, false))
		} else {
			variables = append(variables, l.run.constantAt(&l.captured[i].column, t, row))
		}
	}
	return variables
}

// constantAt returns one row of a column as a constant, without copying it.
func (r *run) constantAt(c *column, t types.Type, row int) column {
	one := column{kind: c.kind, n: 1, konst: true}
	switch {
	case c.konst:
		return *c
	case !validAt(c.valid, row):
		return r.nulls(c.kind)
	case t.IsNested():
		return r.own(array.NewSlice(c.src, int64(row), int64(row+1)), t, true)
	case c.kind == types.Bool:
		one.bits = []byte{byte(loop.Bit(bitAt(c.bits, row)))}
	case textual(c.kind):
		one.offs, one.text = []int32{0, int32(len(c.span(row)))}, c.span(row)
	default:
		one.fixed = c.fixed[row*width(c.kind):][:width(c.kind)]
	}
	return one
}

func (l *lambdaRun) transform() {
	l.buildLists(func(_ elementIndex, result nested.Value) { l.out.Elements().Append(result) })
}

func (l *lambdaRun) filter() {
	l.buildLists(func(at elementIndex, result nested.Value) {
		if result.IsTrue() {
			l.out.Elements().Append(l.list(at.row).At(at.index))
		}
	})
}

// buildLists visits the result for each element in order, while the output list of its row is open.
func (l *lambdaRun) buildLists(emit func(at elementIndex, result nested.Value)) {
	start := 0 // of the open list, in bytes
	closeBefore := func(row int) {
		for open := l.out.Len(); open < row; open++ {
			if l.list(open).IsNull() {
				l.out.Truncate(open)
				l.out.AppendNull()
			} else {
				l.out.End()
			}
			start = l.out.Written()
		}
	}
	visit := func(at elementIndex, result nested.Value) {
		closeBefore(at.row)
		emit(at, result)
		if l.out.Written()-start > types.MaxPayload {
			l.failures[at.row] = Failure{Kind: Overflow, Text: "list_transform: " + builtin.TooLong.Text}
		}
	}
	for row := range l.rows {
		list, captured := l.list(row), l.capturedBytes(row)
		alone := captured*list.Len() > maxRepeatedCapture
		if alone {
			l.flush(visit)
		}
		for i := 0; i < list.Len() && !l.failed(row); i++ {
			l.add(elementIndex{row, i}, list.At(i))
			if len(l.chunk) == chunkElements || len(l.chunk)*captured > UnmeteredBytes {
				l.flush(visit)
			}
		}
		if alone {
			l.flush(visit)
		}
	}
	l.flush(visit)
	closeBefore(l.rows)
}

// reduce folds many lists side by side: each chunk has the next element of every unfinished list.
func (l *lambdaRun) reduce() {
	// Short lists finish first. positions has the place of each row among the finished, of which the
	// first is null.
	positions := make([]int, l.rows)
	finished := nested.NewBuilder(l.result, &l.run.mem.row)
	finished.AppendNull()
	advance := func(at elementIndex, accumulator nested.Value) {
		at.index++
		if list := l.list(at.row); at.index < list.Len() {
			l.add(at, accumulator, list.At(at.index))
			return
		}
		positions[at.row] = finished.Len()
		finished.Append(accumulator)
	}
	drain := func() {
		for len(l.chunk) > 0 {
			l.flush(advance)
		}
	}
	for row := range l.rows {
		list := l.list(row)
		alone := l.capturedBytes(row) > maxRepeatedCapture
		if alone {
			drain()
		}
		switch {
		case list.IsNull():
		case len(l.args) > 1:
			advance(elementIndex{row, -1}, l.args[1].value(row))
		case list.Len() > 0:
			advance(elementIndex{row, 0}, list.At(0))
		default:
			l.failures[row] = Failure{Kind: InvalidArgument, Text: "list_reduce: the list is empty; pass an initial value"}
		}
		if alone || len(l.chunk) == chunkElements {
			drain()
		}
	}
	drain()
	results := nested.View(l.run.built(finished, l.result, false).src.Data(), l.result)
	for _, position := range positions {
		l.out.Append(results.At(position))
	}
}

// A memoryMark records how much working memory an evaluation holds.
type memoryMark struct{ slabs, slab, used, total, owned, made, allocated int }

func (r *run) mark() memoryMark {
	return memoryMark{len(r.mem.slabs), r.mem.slab, r.mem.used, r.mem.total, len(r.owned), r.made, r.allocated}
}

// rewind frees the columns that were made since a mark, for which the given bytes were charged.
// New slabs of the usual size are kept for reuse, and stay charged.
func (r *run) rewind(to memoryMark, charged int) {
	for _, a := range r.owned[to.owned:] {
		a.Release()
	}
	r.owned = slices.Delete(r.owned, to.owned, len(r.owned))
	s := r.mem
	kept := len(slices.DeleteFunc(s.slabs[to.slabs:], func(slab []byte) bool { return len(slab) > slabBytes }))
	s.slabs = s.slabs[:to.slabs+kept]
	s.slab, s.used, s.total = to.slab, to.used, to.total+kept*slabBytes
	r.made = to.made
	r.allocated -= charged - kept*slabBytes
}
