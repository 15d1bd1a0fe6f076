// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"context"
	"hash/crc32"
	"io"
	"sync"

	"github.com/apache/thrift/lib/go/thrift"
)

// maxPageHeader is the size of the largest page header that the library accepts.
const maxPageHeader = 16 << 20

// verifiedFile checks the page checksums, which the library ignores, in the bytes that the library
// reads anyway. It relies on each column chunk being read from front to back.
//
// A chunk appears to end just before the last byte of a page with a wrong checksum. The library thus
// decodes the pages before it, however far it reads ahead, and fails at that page.
type verifiedFile struct {
	io.ReaderAt
	mu     sync.Mutex       // guards the verifiers while columns are decoded
	chunks []*chunkVerifier // of the current row group
}

// ReadAt implements io.ReaderAt.
func (f *verifiedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.ReaderAt.ReadAt(p, offset)
	end := offset + int64(n)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.chunks {
		if !c.damaged && offset <= c.next && c.next < min(end, c.end) {
			c.consume(p[c.next-offset : min(end, c.end)-offset])
		}
		if c.damaged && c.start <= offset && offset < c.end && end >= c.next {
			return int(max(c.next-1-offset, 0)), io.EOF
		}
	}
	return n, err
}

// chunkVerifier follows the pages of one column chunk.
type chunkVerifier struct {
	start, end int64 // of the chunk in the file
	next       int64 // the offset of the first byte that was not consumed
	damaged    bool  // the page that ends at next has a wrong checksum

	header []byte // the beginning of an incomplete page header
	page   pageHeader
	left   int    // the bytes of the page that are yet to come
	sum    uint32 // of those that came
}

func (c *chunkVerifier) consume(data []byte) {
	for len(data) > 0 && !c.damaged {
		var n int
		if c.left == 0 {
			n = c.consumeHeader(data)
		} else {
			n = min(c.left, len(data))
			c.left -= n
			if c.page.hasChecksum {
				c.sum = crc32.Update(c.sum, crc32.IEEETable, data[:n])
				c.damaged = c.left == 0 && c.sum != c.page.checksum
			}
		}
		data, c.next = data[n:], c.next+int64(n)
	}
}

// consumeHeader returns the number of bytes of data that belong to the header of the next page.
func (c *chunkVerifier) consumeHeader(data []byte) int {
	before, all := len(c.header), data
	if before > 0 {
		all = append(c.header, data...)
	}
	rest := bytes.NewBuffer(all)
	page, err := readPageHeader(compactProtocol(rest))
	if err == nil && page.size >= 0 {
		c.header, c.page, c.left, c.sum = nil, page, int(page.size), 0
		return len(data) - rest.Len()
	}
	if len(all) > maxPageHeader {
		c.end = c.start // the library rejects this header too
	}
	c.header = bytes.Clone(all)
	return len(data)
}

type pageHeader struct {
	size        int32 // of the stored page, after the header
	checksum    uint32
	hasChecksum bool
}

func readPageHeader(p thrift.TProtocol) (h pageHeader, err error) {
	const sizeField, checksumField = 3, 4
	ctx := context.Background()
	_, _ = p.ReadStructBegin(ctx) // reads nothing
	for {
		_, kind, id, err := p.ReadFieldBegin(ctx)
		switch {
		case err != nil || kind == thrift.STOP:
			return h, err
		case id == sizeField && kind == thrift.I32:
			h.size, err = p.ReadI32(ctx)
		case id == checksumField && kind == thrift.I32:
			var sum int32
			sum, err = p.ReadI32(ctx)
			h.checksum, h.hasChecksum = uint32(sum), true
		default:
			err = p.Skip(ctx, kind)
		}
		if err != nil {
			return h, err
		}
	}
}
