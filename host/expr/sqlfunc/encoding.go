// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"crypto/md5"
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"strconv"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

var invalidDigit = &builtin.Defect{Unparsable: true, Text: "the text has a character that is no digit of this base"}

// Digits returns a function that writes bytes in upper-case digits of the given width in bits.
func Digits(width int) func(*builtin.Row, []byte) {
	return func(r *builtin.Row, blob []byte) {
		size := len(blob) * 8 / width
		if !r.Fits(size) {
			return
		}
		r.Grow(size)
		for _, c := range blob {
			for shift := 8 - width; shift >= 0; shift -= width {
				r.Text = append(r.Text, upperHex[c>>shift&(1<<width-1)])
			}
		}
	}
}

// FromDigits returns the inverse of Digits. The first byte may lack leading zeros.
func FromDigits(width int) func(*builtin.Row, []byte) {
	return func(r *builtin.Row, digits []byte) {
		for len(digits) > 0 {
			count := (len(digits)-1)%(8/width) + 1
			value, err := strconv.ParseUint(string(digits[:count]), 1<<width, 8)
			if err != nil {
				r.Defect = invalidDigit
				return
			}
			r.Write([]byte{byte(value)})
			digits = digits[count:]
		}
	}
}

var notBase64 = &builtin.Defect{Unparsable: true, Text: "the text is not base64 with padding"}

// FromBase64 decodes the standard alphabet. It ignores the unused bits of the last digit.
func FromBase64(r *builtin.Row, s []byte) {
	r.Grow(len(s))
	var err error
	r.Text, err = base64.StdEncoding.AppendDecode(r.Text, s)
	if err != nil {
		r.Defect = notBase64
	}
}

// URLDecode decodes the escapes %XX, and keeps a % that begins none.
func URLDecode(r *builtin.Row, s []byte) {
	r.Grow(len(s))
	for ; len(s) > 0; s = s[1:] {
		c := [1]byte{s[0]}
		if s[0] == '%' && len(s) > 2 {
			decoded, _ := hex.Decode(c[:], s[1:3])
			s = s[2*decoded:]
		}
		r.Text = append(r.Text, c[0])
	}
	builtin.ToUTF8(r, r.Text)
}

// SHA1 writes the digest in hexadecimal.
func SHA1(r *builtin.Row, blob []byte) {
	digest := sha1.Sum(blob)
	r.Text = hex.AppendEncode(r.Text, digest[:])
}

// MD5Half returns a function that reads eight bytes of the MD5 digest as a number.
func MD5Half(offset int) func([]byte) uint64 {
	return func(blob []byte) uint64 {
		digest := md5.Sum(blob)
		return binary.LittleEndian.Uint64(digest[offset:])
	}
}
