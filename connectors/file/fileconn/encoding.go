// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// errEncoding refuses a file as a whole, where each of its lines would fail for the same reason.
var errEncoding = errors.New("only lines of UTF-8 are supported")

// signatures are how files begin that are no UTF-8 text. UTF-32 stands first, since its mark begins like that of UTF-16.
var signatures = []struct{ head, name, cure string }{
	{"\xff\xfe\x00\x00", "UTF-32", "iconv -f UTF-32 -t UTF-8"},
	{"\x00\x00\xfe\xff", "UTF-32", "iconv -f UTF-32 -t UTF-8"},
	{"\xff\xfe", "UTF-16", "iconv -f UTF-16 -t UTF-8"},
	{"\xfe\xff", "UTF-16", "iconv -f UTF-16 -t UTF-8"},
	{"\x1f\x8b\x08", "compressed with gzip", "gunzip (a source reads it as it is if its name ends in .gz)"},
	{"\x28\xb5\x2f\xfd", "compressed with zstd", "unzstd (a source reads it as it is if its name ends in .zst)"},
	{"\xfd7zXZ\x00", "compressed with xz", "unxz"},
	{"PK\x03\x04", "a zip archive", "unzip"},
}

// checkEncoding judges a file by its first bytes.
func checkEncoding(f io.ReaderAt) error {
	head := make([]byte, hashedBytes)
	n, err := f.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return err
	}
	if name, cure := foreignEncoding(head[:n]); name != "" {
		return fmt.Errorf("the file is %s, and %w; convert it first: %s", name, errEncoding, cure)
	}
	return nil
}

func foreignEncoding(head []byte) (name, cure string) {
	for _, s := range signatures {
		if bytes.HasPrefix(head, []byte(s.head)) {
			return s.name, s.cure
		}
	}
	var nuls uint8 // a bit for each of the first bytes: without a mark, UTF-16 shows by every second one
	for i, b := range head[:min(len(head), 8)] {
		if b == 0 {
			nuls |= 1 << i
		}
	}
	switch {
	case nuls == 0b10101010:
		return "UTF-16", "iconv -f UTF-16LE -t UTF-8"
	case nuls == 0b01010101:
		return "UTF-16", "iconv -f UTF-16BE -t UTF-8"
	case bytes.IndexByte(head, newline) < 0 && bytes.Contains(head, []byte("}\r{")):
		return "text whose lines end with CR alone", "mac2unix"
	}
	return "", ""
}
