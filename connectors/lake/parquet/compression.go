// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/klauspost/compress/s2"
	"github.com/pierrec/lz4/v4"
)

func init() {
	raw, _ := compress.GetCodec(compress.Codecs.Lz4Raw)
	compress.RegisterCodec(compress.Codecs.Lz4, legacyLZ4{raw})
	snappy, _ := compress.GetCodec(compress.Codecs.Snappy)
	compress.RegisterCodec(compress.Codecs.Snappy, fastSnappy{snappy})
}

// fastSnappy replaces the library's Snappy encoder, which spends much time for slightly smaller pages.
type fastSnappy struct{ compress.Codec }

// EncodeLevel implements compress.Codec.
func (fastSnappy) EncodeLevel(dst, src []byte, _ int) []byte { return s2.EncodeSnappy(dst, src) }

// DecodeWithError is what compress.Decode uses in place of Decode, which panics.
func (fastSnappy) DecodeWithError(dst, src []byte) ([]byte, error) {
	if len(src) == 0 { // some writers store a page of only nulls this way
		return dst[:0], nil
	}
	return s2.Decode(dst, src)
}

// legacyLZ4 decodes the deprecated codec LZ4, which writers have taken to mean Hadoop's framing, an
// LZ4 frame, or a bare block.
type legacyLZ4 struct{ compress.Codec }

// DecodeWithError implements compress.ErrorCodec. dst has the size of the page.
func (legacyLZ4) DecodeWithError(dst, src []byte) ([]byte, error) {
	if decodeHadoopLZ4(dst, src) {
		return dst, nil
	}
	if bytes.HasPrefix(src, []byte("\x04\x22\x4d\x18")) {
		n, err := io.ReadFull(lz4.NewReader(bytes.NewReader(src)), dst)
		return dst[:n], err
	}
	n, err := lz4.UncompressBlock(src, dst)
	if err != nil {
		return nil, err
	}
	return dst[:n], nil
}

// decodeHadoopLZ4 reports whether src has Hadoop's framing and fills dst exactly. A frame is its
// decoded size, followed by blocks that each begin with their stored size.
func decodeHadoopLZ4(dst, src []byte) bool {
	for len(src) >= 4 {
		left := int(binary.BigEndian.Uint32(src))
		src = src[4:]
		for left > 0 {
			if left > len(dst) || len(src) < 4 || int(binary.BigEndian.Uint32(src)) > len(src)-4 {
				return false
			}
			end := 4 + int(binary.BigEndian.Uint32(src))
			n, err := lz4.UncompressBlock(src[4:end], dst[:left])
			if err != nil {
				return false
			}
			src, dst, left = src[end:], dst[n:], left-n
		}
	}
	return len(src) == 0 && len(dst) == 0
}
