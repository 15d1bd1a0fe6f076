// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"encoding/binary"
	"math"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

const errBuckets argumentError = "the argument of NTILE must be positive"

// arguments describes the call of a window function that is not an aggregate; see model.WindowCall.
type arguments struct {
	function        model.WindowFunction
	value, fallback operand
	count           rowCount
	// values is nil without IGNORE NULLS.
	values *valueIndex
	frame  *frame
}

// direction returns the sign by which the offset of lag or lead counts later rows.
func (a *arguments) direction() int {
	if a.function == model.WindowLag {
		return -1
	}
	return 1
}

// appendFallback appends the default of lag or lead.
func (a *arguments) appendFallback(dst []byte, row *storedRow) []byte {
	if a.fallback == noOperand {
		return dst
	}
	return append(dst, row.operand(a.fallback)...)
}

// A place locates a row among size sorted rows. Its numbers count from 1.
type place struct{ rowNumber, rank, denseRank, lastPeer, size int64 }

// appendRanking appends the result of a function that depends only on a row's place.
func (a *arguments) appendRanking(dst []byte, row *storedRow, p place) ([]byte, error) {
	switch a.function {
	case model.WindowRowNumber:
		return stateful.AppendWords(dst, p.rowNumber), nil
	case model.WindowRank:
		return stateful.AppendWords(dst, p.rank), nil
	case model.WindowDenseRank:
		return stateful.AppendWords(dst, p.denseRank), nil
	case model.WindowPercentRank:
		return appendFraction(dst, p.rank-1, p.size-1), nil
	case model.WindowCumeDist:
		return appendFraction(dst, p.lastPeer, p.size), nil
	default:
		return a.appendBucket(dst, row, p)
	}
}

func appendFraction(dst []byte, part, whole int64) []byte {
	var fraction float64
	if whole > 0 {
		fraction = float64(part) / float64(whole)
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(fraction))
}

// appendBucket implements ntile. The first buckets are one row larger than the others.
func (a *arguments) appendBucket(dst []byte, row *storedRow, p place) ([]byte, error) {
	count, present := a.count.of(row)
	switch {
	case !present || p.size == 0:
		return dst, nil
	case count <= 0:
		return dst, errBuckets
	}
	buckets := min(int64(count), p.size)
	smallSize, largeBuckets := p.size/buckets, p.size%buckets
	earlier := min(p.rowNumber, p.size) - 1
	return stateful.AppendWords(dst, 1+max(earlier/(smallSize+1), (earlier-largeBuckets)/smallSize)), nil
}

// position implements the functions of a row's place in its partition. The summary is the row number, the
// rank and the dense rank as varints.
type position struct {
	pageReader
	arguments
	// anchor is the place of the row before first.
	anchor place
}

func (f *position) start(g *page, first int, summary []byte) {
	f.page, f.first = g, first
	cutVarints(summary, &f.anchor.rowNumber, &f.anchor.rank, &f.anchor.denseRank)
}

func (f *position) place(i int) place {
	g := f.page
	rowNumber := func(index int) int64 { return f.anchor.rowNumber + int64(index-f.first+1) }
	p := place{
		rowNumber: rowNumber(i), rank: f.anchor.rank, denseRank: int64(g.group[i]) + 1,
		lastPeer: rowNumber(g.groupStart(i, 1) - 1), size: g.partition.size,
	}
	if firstPeer := g.groupStart(i, 0); firstPeer >= f.first {
		p.rank = rowNumber(firstPeer)
	}
	if f.first > 0 {
		p.denseRank = f.anchor.denseRank + int64(g.group[i]-g.group[f.first-1])
	}
	return p
}

func (f *position) appendResult(dst []byte, i int) ([]byte, error) {
	return f.appendRanking(dst, &f.page.rows[i], f.place(i))
}

// appendSummary leaves out what the function does not read, because a change of it would prolong a pass.
func (f *position) appendSummary(dst []byte, i int) []byte {
	p := f.place(i)
	switch f.function {
	case model.WindowDenseRank:
		return appendVarints(dst, 0, 0, p.denseRank)
	case model.WindowRank, model.WindowPercentRank:
		return appendVarints(dst, p.rowNumber, p.rank)
	default:
		return appendVarints(dst, p.rowNumber)
	}
}

// neighbor implements lag and lead.
type neighbor struct {
	pageReader
	arguments
}

func (f *neighbor) appendResult(dst []byte, i int) ([]byte, error) {
	rows := f.page.rows
	offset, present := f.count.of(&rows[i])
	if !present {
		return dst, nil
	}
	at := f.values.step(f.page, i, f.direction()*offset)
	if at < 0 || at >= len(rows) {
		return f.appendFallback(dst, &rows[i]), nil
	}
	return append(dst, rows[at].operand(f.value)...), nil
}

// frameValue implements first_value, last_value and nth_value. The summary is the number of rows that
// count, up to n, as a varint, and the result over those.
type frameValue struct {
	pageReader
	arguments
	summarized   bool
	earlierCount int64
	earlierValue []byte
}

func (f *frameValue) start(g *page, first int, summary []byte) {
	f.page, f.first = g, first
	f.earlierValue = cutVarints(summary, &f.earlierCount)
}

// pick returns the result over the summarized rows and the given ones. It is empty for a null.
func (f *frameValue) pick(rows frameRows, n int) []byte {
	value := f.earlierValue
	n -= int(f.earlierCount)
	for _, part := range rows {
		numbers := f.values.numbers(part)
		wanted := n
		if f.function == model.WindowLastValue {
			wanted = numbers.len()
		}
		if wanted >= 1 && wanted <= numbers.len() {
			value = f.page.rows[f.values.row(numbers.from+wanted-1)].operand(f.value)
		}
		n -= numbers.len()
	}
	return value
}

func (f *frameValue) appendResult(dst []byte, i int) ([]byte, error) {
	rows, err := f.frame.rows(f.page, f.first, i)
	if err != nil {
		return dst, err
	}
	n, _ := f.count.of(&f.page.rows[i])
	return append(dst, f.pick(rows, n)...), nil
}

func (f *frameValue) appendSummary(dst []byte, i int) []byte {
	if !f.summarized {
		return dst
	}
	rows, n := span{f.first, i + 1}, f.count.constant
	count := min(f.earlierCount+int64(f.values.numbers(rows).len()), int64(n))
	return append(appendVarints(dst, count), f.pick(frameRows{rows}, n)...)
}
