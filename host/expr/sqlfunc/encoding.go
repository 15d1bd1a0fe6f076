// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"strconv"
	"unicode/utf8"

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

var unknownDecodeMode = &builtin.Defect{Text: "the mode must be strict, replace or ignore"}

// Decode reads UTF-8. mode says whether an invalid sequence fails, becomes a ? for each byte, or is dropped.
func Decode(r *builtin.Row, blob, mode []byte) {
	switch {
	case utf8.Valid(blob), bytes.EqualFold(mode, []byte("strict")):
		r.Write(builtin.ToUTF8(r, blob))
	case bytes.EqualFold(mode, []byte("ignore")):
		charge(r, len(blob))
		r.Write(bytes.ToValidUTF8(blob, nil))
	case bytes.EqualFold(mode, []byte("replace")):
		replaceInvalid(r, blob)
	default:
		r.Defect = unknownDecodeMode
	}
}

// replaceInvalid counts the byte that breaks a sequence as a part of it, as DuckDB does.
func replaceInvalid(r *builtin.Row, blob []byte) {
	for len(blob) > 0 {
		c, size := utf8.DecodeRune(blob)
		if c != utf8.RuneError || size > 1 {
			r.Write(blob[:size])
			blob = blob[size:]
			continue
		}
		announced := bits.LeadingZeros8(^blob[0])
		for size < announced && announced <= min(len(blob), utf8.UTFMax) && (size == 1 || !utf8.RuneStart(blob[size-1])) {
			size++
		}
		r.Write([]byte("????")[:size])
		blob = blob[size:]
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
