// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/wire"
)

// A constant travels once and is written out for each row, so credit does not bound what it takes.
const (
	// maxConstantBytes bounds the constants of a source together.
	maxConstantBytes = 16 << 10
	// maxRepeatedBytes bounds them over the rows of a batch.
	maxRepeatedBytes = wire.DefaultMaxBody
)

// sourceColumns turns the frames of one epoch into batches of the port. Columns that do not travel (the error column, metadata that is
// constant or that the connector lacks) are added as slices of arrays that are made once. It belongs to the goroutine of its session.
type sourceColumns struct {
	full    *arrow.Schema
	readers [2]*arrowipc.Reader
	seen    [2]bool
	// from says for each metadata column of full which metadata column of the wire it is, or fromConstant, or fromNowhere.
	from          []int
	constants     map[string]string
	constantBytes int
	cached        []arrow.Array // per column of full, nil unless it does not travel
	cachedLen     int
}

const (
	fromNowhere  = -1
	fromConstant = -2
)

// SourceSchema is the schema of the batches that a source with these metadata columns hands over.
func SourceSchema(metadata []descriptor.Column) *arrow.Schema {
	return wire.SourceSchema(metadata, func(string) bool { return false }, true)
}

// newSourceColumns finds the wanted metadata columns among the offered ones, by name and type.
func newSourceColumns(offered, wanted []descriptor.Column, constants map[string]string) (*sourceColumns, error) {
	c := &sourceColumns{full: SourceSchema(wanted), constants: constants}
	constant := func(name string) bool { _, ok := constants[name]; return ok }
	for i, errorsToo := range []bool{wire.SchemaGood: false, wire.SchemaErrors: true} {
		r, err := arrowipc.NewReader(wire.SourceSchema(offered, constant, errorsToo), arrowipc.Limits{})
		if err != nil {
			return nil, err
		}
		c.readers[i] = r
	}
	var travelling []descriptor.Column
	for _, m := range offered {
		if !constant(m.Name) {
			travelling = append(travelling, m)
		} else if m.Type != descriptor.ColumnString {
			return nil, fmt.Errorf("metadata column %s is constant but not a string", m.Name)
		}
	}
	for _, m := range wanted {
		from := slices.Index(travelling, m)
		if from == fromNowhere && slices.Contains(offered, m) {
			from = fromConstant
			c.constantBytes += len(constants[m.Name])
		}
		c.from = append(c.from, from)
	}
	if c.constantBytes > maxConstantBytes {
		return nil, fmt.Errorf("the connector's constant metadata has %d bytes, the limit is %d", c.constantBytes, maxConstantBytes)
	}
	c.cached = make([]arrow.Array, c.full.NumFields())
	return c, nil
}

func (c *sourceColumns) schema(index int, body *memory.Buffer) error {
	if index < 0 || index >= len(c.readers) || body == nil {
		return errors.New("a schema that was not agreed")
	}
	got, err := arrowipc.ParseSchema(body.Bytes())
	if err != nil {
		return err
	}
	c.seen[index] = true
	return arrowipc.Same(c.readers[index].Schema(), got)
}

// decode checks a batch; the result retains body.
func (c *sourceColumns) decode(index int, body *memory.Buffer, upgrading func() bool) (arrow.RecordBatch, error) {
	if index < 0 || index >= len(c.readers) || !c.seen[index] || body == nil {
		return nil, errors.New("a batch of a schema that was not sent")
	}
	got, err := c.readers[index].Decode(body)
	if err != nil {
		return nil, err
	}
	defer got.Release()
	rows := int(got.NumRows())
	positions, ok := got.Column(connector.SourcePosition).(*array.Binary)
	if !ok || rows == 0 {
		return nil, errors.New("a batch without rows")
	}
	offsets, longest := positions.ValueOffsets(), int32(0)
	for i := range rows {
		longest = max(longest, offsets[i+1]-offsets[i])
	}
	if err := checkPositionSize(int(longest), upgrading); err != nil {
		return nil, err
	}
	if rows*c.constantBytes > maxRepeatedBytes {
		return nil, fmt.Errorf("a batch of %d rows with %d bytes of constant metadata each, the limit is %d in all", rows, c.constantBytes, maxRepeatedBytes)
	}
	c.extend(rows)
	columns := make([]arrow.Array, c.full.NumFields())
	columns[connector.SourcePayload], columns[connector.SourcePosition] = got.Column(connector.SourcePayload), positions
	wireMeta := 2
	if index == wire.SchemaErrors {
		columns[connector.SourceError] = got.Column(2)
		wireMeta = 3
	}
	for i, from := range c.from {
		if from >= 0 {
			columns[connector.SourceMetadata+i] = got.Column(wireMeta + from)
		}
	}
	for i, cached := range c.cached {
		if columns[i] == nil {
			part := array.NewSlice(cached, 0, int64(rows))
			defer part.Release()
			columns[i] = part
		}
	}
	return array.NewRecordBatch(c.full, columns, int64(rows)), nil
}

// extend makes the arrays that do not travel long enough.
func (c *sourceColumns) extend(rows int) {
	if rows <= c.cachedLen {
		return
	}
	c.cachedLen = max(rows, 2*c.cachedLen, 256)
	c.dropCached()
	c.cached[connector.SourceError] = nulls(arrow.BinaryTypes.String, c.cachedLen)
	for i, from := range c.from {
		switch field := c.full.Field(connector.SourceMetadata + i); from {
		case fromConstant:
			text := strings.ToValidUTF8(c.constants[field.Name], "\uFFFD") // no protobuf has checked that of a built-in connector
			c.cached[connector.SourceMetadata+i] = repeated(text, c.cachedLen)
		case fromNowhere:
			c.cached[connector.SourceMetadata+i] = nulls(field.Type, c.cachedLen)
		}
	}
}

func nulls(t arrow.DataType, n int) arrow.Array {
	b := array.NewBuilder(memory.DefaultAllocator, t)
	defer b.Release()
	b.AppendNulls(n)
	return b.NewArray()
}

func repeated(text string, n int) arrow.Array {
	b := array.NewStringBuilder(memory.DefaultAllocator)
	defer b.Release()
	b.Reserve(n)
	b.ReserveData(n * len(text))
	for range n {
		b.Append(text)
	}
	return b.NewArray()
}

func (c *sourceColumns) dropCached() {
	for i, a := range c.cached {
		if a != nil {
			a.Release()
			c.cached[i] = nil
		}
	}
}

// release frees the arrays made here; batches handed over keep their own references. It may be called on nil.
func (c *sourceColumns) release() {
	if c != nil {
		c.dropCached()
		c.cachedLen = 0
	}
}

// checkPositionSize rejects a position that the store cannot keep. During a rolling upgrade, that includes
// one that a replica or the next owner could not read.
func checkPositionSize(bytes int, upgrading func() bool) error {
	switch {
	case bytes > connector.MaxPositionBytes:
		return fmt.Errorf("a position of %d bytes, the limit is %d", bytes, connector.MaxPositionBytes)
	case bytes > connector.MaxReleasedPositionBytes && upgrading():
		return fmt.Errorf("a position of %d bytes, the limit is %d until all nodes are upgraded",
			bytes, connector.MaxReleasedPositionBytes)
	}
	return nil
}
