// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

const (
	// nullPartition is the value that Hive, Spark, DuckDB and Arrow read as null.
	nullPartition = "__HIVE_DEFAULT_PARTITION__"
	// maxNameBytes is the longest name of a directory on common file systems.
	maxNameBytes = 255
)

// directories returns the directory of each live row under PARTITION BY, such as "day=1/city=Oslo".
func (v *evaluation) directories(plan *model.Emitter) arrow.Array {
	b := array.NewStringBuilder(v.w.Alloc())
	defer b.Release()
	b.Reserve(v.w.Env.Rows)
	var path []byte
	hasEmpty := false // the last directory has an empty string, which counts for each row
	for row := range v.w.Env.Rows {
		switch {
		case !v.isLive(row):
			path = path[:0]
		case len(path) == 0 || hasEmpty || !v.repeatsPartition(plan, row):
			counted := len(v.emptied)
			path = v.appendDirectory(path[:0], plan, row)
			hasEmpty = len(v.emptied) > counted
		}
		b.BinaryBuilder.Append(path)
	}
	return b.NewArray()
}

// repeatsPartition reports whether a row is known to have the partition values of the previous one.
func (v *evaluation) repeatsPartition(plan *model.Emitter, row int) bool {
	for _, index := range plan.Partitioning.Columns {
		column, same := v.w.Out.Columns[index], false
		switch c := column.(type) {
		case *array.String:
			same = c.Value(row) == c.Value(row-1)
		case *array.Int64:
			same = c.Value(row) == c.Value(row-1)
		case *array.Timestamp:
			same = c.Value(row) == c.Value(row-1)
		}
		if !same || column.IsNull(row) != column.IsNull(row-1) {
			return false
		}
	}
	return true
}

// appendDirectory fails the row, and returns nothing, if a value cannot be in a path.
func (v *evaluation) appendDirectory(path []byte, plan *model.Emitter, row int) []byte {
	for i, column := range plan.Partitioning.Columns {
		if i > 0 {
			path = append(path, '/')
		}
		start := len(path)
		name := string(plan.Output().Field(column).Name)
		text, null := partitionText(v.w.Out.Columns[column], row)
		// Spark rejects a whole tree for one directory without a value, and no escape stands for nothing.
		if text == "" {
			text, null = nullPartition, true
			v.emptied = append(v.emptied, uint32(row))
		}
		if slices.Contains(plan.Partitioning.Dates, column) {
			text = strings.TrimSuffix(text, "T00:00:00Z")
		}
		path = append(appendEscaped(path, plan.Output().Field(column).External()), '=')
		path = appendEscaped(path, text[:min(len(text), maxNameBytes)])
		var problem string
		switch {
		case text == nullPartition && !null:
			problem = "is the text that stands for null"
		case len(path)-start > maxNameBytes:
			problem = fmt.Sprintf("is too long: the name of a directory has at most %d bytes after escaping", maxNameBytes)
		case len(path) > plan.Partitioning.MaxBytes:
			problem = fmt.Sprintf("is too long: all directories have at most %d bytes", plan.Partitioning.MaxBytes)
		default:
			continue
		}
		at := model.Computed{Operation: runtime.OpEncode, Index: construct.NoIndex, Fields: []string{"output." + name}}
		v.fail(row, &at, runtime.CodeValidation, "partition", "PARTITION BY: the value of "+name+" "+problem)
		return path[:0]
	}
	return path
}

func partitionText(column arrow.Array, row int) (text string, null bool) {
	if column.IsNull(row) {
		return nullPartition, true
	}
	times, isTimestamp := column.(*array.Timestamp)
	switch {
	case !isTimestamp:
		return column.ValueStr(row), false
	case !types.IsWide(times.DataType()):
		return time.Unix(0, int64(times.Value(row))).UTC().Format(time.RFC3339Nano), false
	}
	t := temporal.Timestamp(times.Value(row))
	if !t.Finite() {
		return string(t.Append(nil)), false
	}
	return t.Time().Format(time.RFC3339Nano), false
}

// markEmptyPartitions marks the emitter as incomplete if it writes empty strings as null.
func (c *collection) markEmptyPartitions(v *evaluation) {
	var values []runtime.Failure
	for _, row := range v.emptied {
		if v.isLive(int(row)) {
			values = append(values, runtime.Failure{Row: row})
		}
	}
	if len(values) > 0 && c.retried == nil {
		c.faults.MarkNulled(c.l, runtime.LineageAnswers{Lineage: c.in.Lineage, Failures: values},
			"PARTITION BY writes an empty string as null; to keep it, partition by a computed field that is never empty")
	}
}

// appendEscaped percent-encodes all of ASCII but letters, digits, '-', '_' and '.'. Other characters stay,
// because Spark and Hive decode each escape as one character, not as a byte of UTF-8. A name also
// contains '=', so it is never "." or "..".
func appendEscaped(dst []byte, text string) []byte {
	const digits = "0123456789ABCDEF"
	escapeAll := strings.EqualFold(text, "null") // DuckDB reads the bare word as null
	for _, c := range []byte(text) {
		plain := unicode.IsLetter(rune(c)) || unicode.IsDigit(rune(c)) || c == '-' || c == '_' || c == '.'
		if c >= utf8.RuneSelf || plain && !escapeAll {
			dst = append(dst, c)
		} else {
			dst = append(dst, '%', digits[c>>4], digits[c&0xf])
		}
	}
	return dst
}

// A local sink opens and fsyncs a file for each partition of an attempt, however few rows it has. The more
// partitions the held rows have, the longer they therefore wait for others.
const (
	// timePerPartition is about what one such file takes.
	timePerPartition = 500 * time.Microsecond
	// From manyPartitions on, a flush may be larger by maxFlushScale. With the identities of maxAttemptRows,
	// its attempt then just fits into a frame.
	manyPartitions = 1000
	maxFlushScale  = 3
)

// partitionCounter computes a lower bound of the number of distinct directories, by one bit for each hash.
type partitionCounter struct {
	seen  []byte
	count int
}

func (c *partitionCounter) add(directories *array.String) {
	if c.seen == nil {
		c.seen = make([]byte, (math.MaxUint16+1)/8)
	}
	for row := range directories.Len() {
		if bit := int(uint16(xxh3.HashString(directories.Value(row)))); bitutil.BitIsNotSet(c.seen, bit) {
			bitutil.SetBit(c.seen, bit)
			c.count++
		}
	}
}

func (c *partitionCounter) reset() {
	clear(c.seen)
	c.count = 0
}

// countPartitions notes the directories among the computed columns of a batch, if the sink appends to local files.
func (e *Emitter) countPartitions(columns []arrow.Array) {
	if e.plan.Partitioning != nil && e.plan.Sink.Traits.LocalSink && !e.commit.stages {
		last := len(columns) - 1 - min(len(e.plan.Headers), 1) // only the headers follow them
		e.partitions.add(columns[last].(*array.String))
	}
}

// expectedFlush returns how long the sink will probably take for the held rows.
func (e *Emitter) expectedFlush() time.Duration {
	return max(e.sink.lastFlush, time.Duration(e.partitions.count)*timePerPartition)
}

// flushScale returns the factor by which the current flush and its attempts may exceed their usual size.
func (e *Emitter) flushScale() int {
	if e.partitions.count < manyPartitions || runtime.Tight(e.config.Alloc) {
		return 1
	}
	return maxFlushScale
}
