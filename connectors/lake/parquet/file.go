// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/nervix-go/nervix/connectors/lake/convert"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/bounds"
	"github.com/nervix-go/nervix/plugins/wire"
)

const (
	// A block is what is decoded at a time.
	blockRows  = arrowcodec.MaxPackedRows
	blockBytes = 4 << 20
	// minColumnBuffer is the least that is read from a column at a time. Pages that exceed the buffer are
	// read without it.
	minColumnBuffer = 32 << 10
)

// fileReader decodes one file, in blocks of the codec's schema.
type fileReader struct {
	schema  *arrow.Schema
	content *verifiedFile
	file    *file.Reader
	int96   map[int]bool // see readFooter
	arrow   *pqarrow.FileReader
	columns []column         // by field of schema
	wanted  bounds.Condition // row groups that cannot satisfy it are skipped
	// reopening guards file while columns are decoded.
	reopening sync.Mutex
	// remote means that a read may wait for the network.
	remote bool

	group       int   // the row group that is being read, or -1
	start, rows int64 // its first row in the file, and its length
	next        int64 // the first row of the next block
	step        int64 // rows per block
	skipped     bool  // the row group is not wanted, and its columns are not open
}

// column binds a field of the schema to a column of the file, or to a constant.
type column struct {
	field     *pqarrow.SchemaField
	index     int          // of field in the file
	convert   convert.Func // nil if no column of the file is read
	constant  arrow.Array  // then the field's one value, repeated for a block; nil means null
	absent    string       // why nothing supplies the field, which is then null
	verifiers []*chunkVerifier
	// nullsInvalid makes a value that does not fit null, instead of failing its row.
	nullsInvalid bool
	// unread means that the field may have any value.
	unread bool
	// The current row group is read by indexes, or by scalars from chunk, or else by reader.
	indexes indexReader
	scalars scalarReader
	chunk   file.ColumnChunkReader
	reader  *pqarrow.ColumnReader
}

// block is consecutive rows of one row group. It is valid until the next one is read. A skipped
// row group is one block without rows, at the number of its last row.
type block struct {
	columns []arrowcodec.Vector
	rows    int
	faults  map[int]string   // why rows are invalid
	nulled  map[int][]string // by row, why values have become null
	first   int64            // the number of its first row in the file
}

// catch turns a panic into an error, because the library panics on many corrupt files.
func catch(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the file is corrupt: %.200v", p)
	}
}

// openColumns reads the footer of a file, whose columns will each be read through a buffer of
// bufferBytes.
func openColumns(content io.ReaderAt, size, bufferBytes int64) (*fileReader, error) {
	meta, int96, err := readFooter(content, size)
	if err != nil {
		return nil, err
	}
	// The allocator does not clear memory. It serves only pages, which are overwritten completely.
	properties := parquet.NewReaderProperties(wire.Allocator)
	properties.BufferedStreamEnabled, properties.BufferSize = true, max(bufferBytes, minColumnBuffer)
	r := &fileReader{content: &verifiedFile{ReaderAt: content}, int96: int96, group: -1}
	r.file, err = file.NewParquetReader(io.NewSectionReader(r.content, 0, size),
		file.WithReadProps(properties), file.WithMetadata(meta))
	if err == nil {
		r.arrow, err = pqarrow.NewFileReader(r.file, pqarrow.ArrowReadProperties{}, memory.DefaultAllocator)
	}
	if err != nil {
		return nil, fmt.Errorf("its schema is not supported: %w", err)
	}
	return r, nil
}

// openFile reads the footer of a file and binds its columns and directories to the fields of layout.
// readAhead is in bytes, and is divided among the columns.
func openFile(content io.ReaderAt, o object, layout arrowcodec.Layout, readAhead int64) (_ *fileReader, err error) {
	defer catch(&err)
	r, err := openColumns(content, o.size, readAhead/int64(layout.Schema.NumFields()))
	if err != nil {
		return nil, err
	}
	r.schema, r.wanted = layout.Schema, bounds.And(layout.Pushdown.Rows, layout.Pushdown.JoinKeys)
	r.remote = readAhead > 0
	if err := r.bind(o.name, layout); err != nil {
		return nil, err
	}
	r.skipUnread(layout.Pushdown.Unread)
	for _, field := range layout.Pushdown.NullInvalid {
		r.columns[field].nullsInvalid = true
	}
	return r, nil
}

// prepare checks that the column's chunks in the current row group can be decoded, and has their
// checksums verified.
func (c *column) prepare(r *fileReader) error {
	c.verifiers = nil
	for _, leaf := range leaves(c.field) {
		if err := c.prepareChunk(r, leaf); err != nil {
			return err
		}
	}
	r.content.chunks = append(r.content.chunks, c.verifiers...)
	return nil
}

func (c *column) prepareChunk(r *fileReader, leaf int) error {
	chunk := r.file.MetaData().RowGroups[r.group].Columns[leaf]
	if chunk.CryptoMetadata != nil {
		return fmt.Errorf("its column %q is encrypted, which is not supported", c.field.Field.Name)
	}
	meta := chunk.MetaData
	if _, err := compress.GetCodec(compress.Compression(meta.Codec)); err != nil {
		return fmt.Errorf("its column %q is compressed with %s, which is not supported; rewrite the file with Snappy or zstd",
			c.field.Field.Name, meta.Codec)
	}
	start := meta.DataPageOffset
	if dictionary := meta.GetDictionaryPageOffset(); dictionary > 0 {
		start = min(start, dictionary)
	}
	c.verifiers = append(c.verifiers, &chunkVerifier{start: start, next: start, end: start + meta.TotalCompressedSize})
	return nil
}

// open starts to read the current row group, as indexes if that seems possible.
func (c *column) open(r *fileReader, f arrow.Field) (err error) {
	c.indexes.close()
	if c.scalars == nil || !r.usesDictionary(c) {
		return c.openValues(r)
	}
	c.indexes.column, c.indexes.nullable = r.file.MetaData().Schema.Column(c.field.ColIndex), f.Nullable
	c.indexes.pages, err = r.file.RowGroup(r.group).GetColumnPageReader(c.field.ColIndex)
	return err
}

// abandonIndexes continues at the next block with the library's reader.
func (c *column) abandonIndexes(r *fileReader) error {
	c.indexes.close()
	r.reopening.Lock()
	err := c.openValues(r)
	r.reopening.Unlock()
	for row := r.start; row < r.next && err == nil; row += r.step {
		_, err = c.read(r.step)
	}
	return err
}

func (c *column) openValues(r *fileReader) (err error) {
	if c.scalars != nil {
		if c.chunk != nil {
			_ = c.chunk.Close() // frees its page buffers
			c.chunk = nil
		}
		pages, err := r.file.RowGroup(r.group).GetColumnPageReader(c.field.ColIndex)
		if err != nil {
			return err
		}
		descriptor := r.file.MetaData().Schema.Column(c.field.ColIndex)
		c.chunk = file.NewColumnReader(descriptor, pages, memory.DefaultAllocator, r.file.BufferPool())
		return nil
	}
	if c.reader != nil {
		c.reader.Release()
		c.reader = nil
	}
	included := map[int]bool{}
	for _, leaf := range leaves(c.field) {
		included[leaf] = true
	}
	c.reader, err = r.arrow.GetFieldReader(context.Background(), c.index, included, []int{r.group})
	return err
}

func (c *column) read(n int64) (arrow.Array, error) {
	if c.scalars != nil {
		return c.scalars.read(c.chunk, c.field.Field.Type, int(n))
	}
	chunks, err := c.reader.NextBatch(n)
	if err != nil {
		return nil, err
	} else if len(chunks.Chunks()) != 1 || int64(chunks.Len()) != n {
		return nil, fmt.Errorf("it has %d values where %d are expected", chunks.Len(), n)
	}
	return chunks.Chunk(0), nil
}

// read returns the block that contains a row, or io.EOF. Blocks do not depend on where reading
// begins. Rows before the last block are decoded again from the start of their row group.
func (r *fileReader) read(row int64) (b block, err error) {
	defer catch(&err)
	if r.group < 0 || row < r.next || row >= r.start+r.rows {
		if err := r.openGroup(row); err != nil {
			return b, err
		}
	}
	if r.skipped {
		return block{first: r.start + r.rows - 1}, nil
	}
	for r.next <= row {
		if b, err = r.decode(); err != nil {
			err = fmt.Errorf("row group %d is corrupt: %w", r.group, err)
			r.group = -1
			return b, err
		}
	}
	return b, nil
}

func (r *fileReader) openGroup(row int64) error {
	if r.group < 0 || row < r.start {
		r.group, r.start = 0, 0
	}
	groups := r.file.MetaData().RowGroups
	for ; r.group < len(groups) && row >= r.start+groups[r.group].NumRows; r.group++ {
		if groups[r.group].NumRows < 0 {
			return errors.New("the file is corrupt: a row group has a negative length")
		}
		r.start += groups[r.group].NumRows
	}
	if r.group == len(groups) {
		r.group = -1
		return io.EOF
	}
	g := groups[r.group]
	r.rows, r.next = g.NumRows, r.start
	r.step = min(max(blockBytes/max(g.TotalByteSize/r.rows, 1), 1), blockRows)
	r.content.chunks = nil
	r.skipped = !r.wanted.MayHold(r.mayOverlap)
	if r.skipped {
		return nil
	}
	for i := range r.columns {
		if c := &r.columns[i]; c.convert != nil {
			if err := c.prepare(r); err != nil {
				return err
			}
			if err := c.open(r, r.schema.Field(i)); err != nil {
				return fmt.Errorf("row group %d is corrupt: %w", r.group, err)
			}
		}
	}
	return nil
}

// decodedColumn is one column of a block.
type decodedColumn struct {
	arrowcodec.Vector
	faults map[int]string // by row
	err    error
}

// decode returns the next block. Its columns are fetched and decoded in parallel.
func (r *fileReader) decode() (block, error) {
	n := min(r.step, r.start+r.rows-r.next)
	decoded := make([]decodedColumn, len(r.columns))
	var taken atomic.Int64
	work := func() {
		for i := int(taken.Add(1) - 1); i < len(decoded); i = int(taken.Add(1) - 1) {
			decoded[i] = r.columns[i].decode(r, r.schema.Field(i), n)
		}
	}
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), r.slowColumns()) - 1 {
		workers.Go(work)
	}
	work()
	workers.Wait()

	b := block{first: r.next, rows: int(n), faults: map[int]string{}, nulled: map[int][]string{}}
	b.columns = make([]arrowcodec.Vector, len(decoded))
	for i, d := range decoded {
		name := r.schema.Field(i).Name
		if d.err != nil && slices.ContainsFunc(r.columns[i].verifiers, func(v *chunkVerifier) bool { return v.damaged }) {
			d.err = errors.New("a page has a wrong checksum; restore the file from a good copy")
		}
		if d.err != nil {
			return b, fmt.Errorf("column %q: %w", name, d.err)
		}
		b.columns[i] = d.Vector
		for row, reason := range d.faults {
			reason = fmt.Sprintf("field %q %s", name, reason)
			if r.columns[i].nullsInvalid {
				b.nulled[row] = append(b.nulled[row], reason)
			} else if b.faults[row] == "" {
				b.faults[row] = reason
			}
		}
	}
	r.next += n
	return b, nil
}

// slowColumns counts the columns whose next block is likely to take longer than waking a goroutine: those that
// may have to fetch a page, and those with text or nested values.
func (r *fileReader) slowColumns() (n int) {
	for i := range r.columns {
		c := &r.columns[i]
		_, text := c.scalars.(*stringReader)
		if c.convert != nil && (r.remote || r.next == r.start || c.indexes.pages == nil && (text || c.scalars == nil)) {
			n++
		}
	}
	return n
}

// record returns the rows of a block with expanded dictionaries. The caller releases it.
func (r *fileReader) record(b block) arrow.RecordBatch {
	if b.rows == 0 {
		return array.NewRecordBuilder(memory.DefaultAllocator, r.schema).NewRecordBatch()
	}
	columns := make([]arrow.Array, len(b.columns))
	for i, v := range b.columns {
		f := r.schema.Field(i)
		switch {
		case v.Values == nil:
			columns[i] = batch.Blank(f.Type, b.rows, f.Nullable)
		case v.Indexes != nil:
			columns[i] = batch.TakeColumn(v.Values, v.Indexes, wire.Allocator)
			defer columns[i].Release()
		default:
			columns[i] = v.Values
		}
	}
	return array.NewRecordBatch(r.schema, columns, int64(b.rows))
}

// decode returns the next n values of a field. Different columns may be decoded concurrently.
func (c *column) decode(r *fileReader, f arrow.Field, n int64) (d decodedColumn) {
	defer catch(&d.err)
	if (c.unread || c.absent != "") && !batch.IsNested(f.Type) {
		return d
	}
	if c.convert == nil {
		if c.constant == nil || int64(c.constant.Len()) < n {
			c.constant = convert.Nulls(f.Type, int(n))
		}
		d.Values = array.NewSlice(c.constant, 0, n)
		return d
	}
	if c.indexes.pages != nil {
		if vector, ok := c.indexes.read(c, int(n)); ok {
			return decodedColumn{Vector: vector}
		}
		if err := c.abandonIndexes(r); err != nil {
			return decodedColumn{err: err}
		}
	}
	values, err := c.read(n)
	if err != nil {
		return decodedColumn{err: err}
	}
	d.faults = map[int]string{}
	d.Values = c.convert(values, func(row int, reason string) {
		if d.faults[row] == "" {
			d.faults[row] = reason
		}
	})
	if c.nullsInvalid && len(d.faults) > 0 {
		d.Values = withNulls(d.Values, d.faults)
	}
	return d
}

// withNulls returns a copy of a column in which the rows with a fault are null.
func withNulls(values arrow.Array, faults map[int]string) arrow.Array {
	var spans []batch.Span
	for row := range values.Len() {
		from := 0
		if faults[row] != "" {
			from = batch.NullColumn
		}
		spans = batch.AppendSpan(spans, from, row, row+1)
	}
	return batch.Splice(values.DataType(), []arrow.ArrayData{values.Data()}, spans, memory.DefaultAllocator)
}
