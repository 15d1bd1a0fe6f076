// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"unicode/utf8"
)

var (
	notUTF8   = &Defect{Unparsable: true, Text: "the bytes are not valid UTF-8; hex_encode and base64_encode accept any bytes"}
	notBase64 = &Defect{Unparsable: true, Text: "the string is not padded base64 in the standard alphabet"}
	notHex    = &Defect{Unparsable: true, Text: "the string is not an even number of hexadecimal digits"}

	strictBase64 = base64.StdEncoding.Strict()
)

// ToUTF8 returns b if it is valid UTF-8.
func ToUTF8(r *Row, b []byte) []byte {
	if !utf8.Valid(b) {
		r.Defect = notUTF8
		return nil
	}
	return b
}

// EncodeBase64 writes b in the standard alphabet, with padding.
func EncodeBase64(r *Row, b []byte) {
	if r.reserve(strictBase64.EncodedLen(len(b))) {
		r.Text = strictBase64.AppendEncode(r.Text, b)
	}
}

// DecodeBase64 accepts exactly the strings that EncodeBase64 writes.
func DecodeBase64(r *Row, s []byte) {
	r.Grow(strictBase64.DecodedLen(len(s)))
	var err error
	r.Text, err = strictBase64.AppendDecode(r.Text, s)
	// Go's decoder skips line breaks even in strict mode.
	if err != nil || bytes.IndexByte(s, '\n') >= 0 || bytes.IndexByte(s, '\r') >= 0 {
		r.Defect = notBase64
	}
}

// EncodeHex writes two lower-case digits for each byte.
func EncodeHex(r *Row, b []byte) {
	if r.reserve(2 * len(b)) {
		r.Text = hex.AppendEncode(r.Text, b)
	}
}

// DecodeHex reads pairs of digits in either case.
func DecodeHex(r *Row, s []byte) {
	r.Grow(len(s) / 2)
	var err error
	if r.Text, err = hex.AppendDecode(r.Text, s); err != nil {
		r.Defect = notHex
	}
}

// SHA256 writes the 32 bytes of the digest.
func SHA256(r *Row, b []byte) {
	sum := sha256.Sum256(b)
	r.Text = append(r.Text, sum[:]...)
}
