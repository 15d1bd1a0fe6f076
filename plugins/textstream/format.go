// SPDX-License-Identifier: Apache-2.0

// Package textstream turns the bytes of a file, pipe or request body into records.
//
// [NewReader] detects compression and text encoding by content and yields UTF-8. [Scanner] also
// splits that text with package framing. A seekable source combines the two with its own buffer.
package textstream

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/nervix-go/nervix/host/codec/framing"
)

// HeadBytes is the number of leading bytes that Detect examines.
const HeadBytes = 1 << 10

// ErrUnsupported is wrapped by the error for a format that is recognized but cannot be read.
var ErrUnsupported = errors.New("this format is not supported here")

// Format is the outermost layer of a byte stream. Its value is the name used in messages.
type Format string

// The formats that NewReader decodes.
const (
	UTF8    Format = "UTF-8"
	UTF16LE Format = "UTF-16LE"
	UTF16BE Format = "UTF-16BE"
	UTF32LE Format = "UTF-32LE"
	UTF32BE Format = "UTF-32BE"
	CRLines Format = "text whose lines end with CR alone"
	Gzip    Format = "compressed with gzip"
	Zstd    Format = "compressed with zstd"
	Bzip2   Format = "compressed with bzip2"
	LZ4     Format = "compressed with lz4"
	XZ      Format = "compressed with xz"
	// Avro is a container file under the Avro framing.
	Avro Format = "an Avro file"
)

const parquet Format = "a Parquet file"

// Compressed reports whether f is a supported compression format.
func (f Format) Compressed() bool { return f == Gzip || f == Zstd || f == Bzip2 || f == LZ4 || f == XZ }

const exportAsJSON = "export the data as JSON or CSV"

// signatures lists magic numbers. UTF-32 precedes UTF-16, whose byte order mark is a prefix of it.
// Printable magic numbers include a following binary byte where possible, so text cannot match.
var signatures = []struct {
	offset int
	magic  string
	format Format
	remedy string // empty if the format is supported
}{
	{0, "\xff\xfe\x00\x00", UTF32LE, ""},
	{0, "\x00\x00\xfe\xff", UTF32BE, ""},
	{0, "\xff\xfe", UTF16LE, ""},
	{0, "\xfe\xff", UTF16BE, ""},
	{0, "\x1f\x8b", Gzip, ""},
	{0, "\x28\xb5\x2f\xfd", Zstd, ""},
	{1, skippableMagic, Zstd, ""}, // a skippable frame, as pzstd writes
	{4, "1AY&SY", Bzip2, ""},
	{4, "\x17\x72\x45\x38\x50\x90", Bzip2, ""}, // without content
	{0, "\xfd7zXZ\x00", XZ, ""},
	{0, "\x5d\x00\x00", "compressed with lzma", "decompress it with unlzma"},
	{0, "LZIP\x01", "compressed with lzip", "decompress it with lzip -d"},
	{0, "\x89LZO", "compressed with lzop", "decompress it with lzop -d"},
	{0, lz4Magic, LZ4, ""},
	{0, lz4LegacyMagic, LZ4, ""},
	{0, "\xff\x06\x00\x00sNaPpY", "compressed with snappy", "decompress it first"},
	{0, "\x78\x9c", "compressed with zlib", "decompress it with pigz -dz"},
	{0, "\x1f\x9d", "compressed with compress (.Z)", "decompress it with uncompress"},
	{0, "PK\x03\x04", "a zip archive", "extract it with unzip, or if it is a workbook, save it as CSV"},
	{0, "7z\xbc\xaf\x27\x1c", "a 7z archive", "extract it with 7z x"},
	{0, "Rar!\x1a\x07", "a rar archive", "extract it with unrar"},
	{257, "ustar\x00", "a tar archive", "extract it with tar -xf"},
	{257, "ustar  \x00", "a tar archive", "extract it with tar -xf"},
	{0, "PAR1\x15", parquet, "read it with DECODE PARQUET"},
	{0, "Obj\x01", Avro, "read it with a codec FROM WIRE AVRO SCHEMA"},
	{0, "ARROW1\x00", "an Arrow file", exportAsJSON},
	{0, "SQLite format 3\x00", "an SQLite database", exportAsJSON},
	{0, "\xd0\xcf\x11\xe0", "an Office document", exportAsJSON},
	{0, "LPKSHHRH", "a systemd journal", "export it with journalctl -o json"},
}

// Detect returns the format of a stream that starts with head. Anything unrecognized is UTF8.
// The error wraps ErrUnsupported and says how to convert the input.
func Detect(head []byte) (Format, error) {
	head = head[:min(len(head), HeadBytes)]
	if frame := afterSkippableFrames(head); bytes.HasPrefix(frame, []byte(lz4Magic)) {
		return LZ4, checkLZ4(frame)
	}
	for _, s := range signatures {
		switch {
		case len(head) < s.offset || !bytes.HasPrefix(head[s.offset:], []byte(s.magic)):
		case s.format == Bzip2 && !bytes.HasPrefix(head, []byte("BZh")):
		case s.remedy != "":
			return s.format, fmt.Errorf("the input is %s; %w: %s", s.format, ErrUnsupported, s.remedy)
		case s.format == Zstd:
			return Zstd, checkZstd(head)
		default:
			return s.format, nil
		}
	}
	// Without a byte order mark, ASCII characters reveal the encoding by where their NUL bytes are.
	var nuls uint8
	for i, b := range head[:min(len(head), 8)] {
		if b == 0 {
			nuls |= 1 << i
		}
	}
	switch {
	case nuls == 0b10101010:
		return UTF16LE, nil
	case nuls == 0b01010101:
		return UTF16BE, nil
	case nuls == 0b11101110:
		return UTF32LE, nil
	case nuls == 0b01110111:
		return UTF32BE, nil
	case bytes.IndexByte(head, '\n') < 0 && bytes.Contains(head, []byte("}\r{")):
		return CRLines, nil
	}
	return UTF8, nil
}

// DetectFor is Detect for a stream with a known framing. Binary records can resemble any text
// encoding, so under a binary framing only compression is detected, and UTF8 means no conversion.
func DetectFor(head []byte, kind framing.Kind) (Format, error) {
	format, err := Detect(head)
	switch {
	case format.Compressed():
	case kind == framing.Avro && (format == Avro || bytes.HasPrefix([]byte(avroMagic), head)):
		return Avro, nil
	case kind == framing.Avro && err == nil:
		return format, fmt.Errorf("the input is not an Avro container file; %w", ErrUnsupported)
	case (kind == framing.Delimited || kind == framing.CBOR) && format != Avro:
		return UTF8, nil
	case format == UTF8 && kind.IsCSV() && bytes.IndexByte(head, 0) >= 0 && kind.CSV().Charset().Wide():
		return Format(strings.ToUpper(kind.CSV().Encoding)), nil
	case format == UTF8 && kind.IsCSV() && framing.LoneCR(head[:min(len(head), HeadBytes)]):
		return CRLines, nil
	case format == UTF8 && kind == framing.Text && hasOnlyCRLines(head[:min(len(head), HeadBytes)]):
		return CRLines, nil
	}
	return format, err
}

// hasOnlyCRLines reports whether head has a CR that text follows, and no LF. A CR in a line that ends
// with LF is content, as in the output of a progress bar.
func hasOnlyCRLines(head []byte) bool {
	return bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(bytes.TrimSuffix(head, []byte{'\r'}), '\r') >= 0
}

const avroMagic = "Obj\x01"

// checkZstd rejects a valid first frame that the decoder would report like corrupt data.
func checkZstd(head []byte) error {
	var h zstd.Header
	switch {
	case h.Decode(head) != nil: // the decoder reports it
	case h.DictionaryID != 0:
		return fmt.Errorf("the input needs a zstd dictionary; %w: decompress it with zstd -d -D", ErrUnsupported)
	case h.WindowSize > maxZstdWindow, h.SingleSegment && h.FrameContentSize > maxZstdWindow:
		return fmt.Errorf("the input needs a zstd window above %d MiB; %w: decompress it with zstd -d --long=31",
			maxZstdWindow>>20, ErrUnsupported)
	}
	return nil
}
