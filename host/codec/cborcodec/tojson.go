// SPDX-License-Identifier: Apache-2.0

package cborcodec

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsontext"
)

// maxBignum bounds the bytes of a tagged integer, whose conversion takes more than linear time.
const maxBignum = 128

// Reader converts CBOR items to JSON text. The zero value is ready.
//
// Byte strings become base64 strings, integer keys become decimal strings, undefined becomes null, and
// NaN and the infinities become the strings "NaN", "Infinity" and "-Infinity". A tag is dropped, except
// that bignums become integers.
type Reader struct {
	in, out  []byte
	at       int
	failure  *codec.Reject
	joined   []byte // the parts of an indefinite string
	elements int    // counts the elements of arrays
	// decimals makes a decimal fraction a number instead of the array of its exponent and mantissa.
	decimals bool
	// keepsInvalidText copies text that is not UTF-8, which makes the JSON invalid too.
	keepsInvalidText bool
}

// AppendJSON converts the item that starts at payload[at] and returns where it ends. If the item is
// invalid, it returns dst and the reason, without a row.
func (r *Reader) AppendJSON(dst, payload []byte, at int) (text []byte, end int, failure *codec.Reject) {
	r.in, r.out, r.at, r.failure = payload, dst, at, nil
	if text = dst; r.item(0) {
		text = r.out
	}
	r.in, r.out, r.joined = nil, nil, nil
	return text, r.at, r.failure
}

func (r *Reader) fail(reason codec.Reason, text string) bool {
	r.failure = &codec.Reject{Reason: reason, Text: fmt.Sprintf("%s, at byte %d", text, r.at)}
	return false
}

func (r *Reader) truncated() bool {
	return r.fail(codec.Truncated, "the payload ends inside a CBOR item")
}

func (r *Reader) head() (h framing.CBORHead, ok bool) {
	switch h = framing.ReadCBORHead(r.in[r.at:]); {
	case h.Size == 0:
		return h, r.truncated()
	case h.Size < 0, h.Indefinite && h.Major == framing.CBORSimple:
		return h, r.fail(codec.Syntax, "invalid CBOR")
	}
	r.at += h.Size
	return h, true
}

// more reports whether the container or string with head h has more than n entries, and consumes its break.
func (r *Reader) more(h framing.CBORHead, n uint64) bool {
	if !h.Indefinite {
		return n < h.Argument
	}
	if r.at < len(r.in) && r.in[r.at] == 0xff {
		r.at++
		return false
	}
	return true
}

func (r *Reader) item(depth int) bool {
	h, ok := r.head()
	switch {
	case !ok:
		return false
	case h.Major <= framing.CBORNegative:
		r.integer(h)
	case h.Major <= framing.CBORText:
		return r.string(h)
	case h.Major == framing.CBORSimple:
		return r.simple(h)
	case depth >= jsontext.MaxDepth:
		return r.fail(codec.Depth, fmt.Sprintf("the payload is nested deeper than %d levels", jsontext.MaxDepth))
	case h.Major == framing.CBORTag && (h.Argument == tagBignum || h.Argument == tagNegativeBignum):
		return r.bignum(h.Argument == tagNegativeBignum)
	case h.Major == framing.CBORTag && h.Argument == tagDecimal && r.decimals:
		return r.decimal(depth + 1)
	case h.Major == framing.CBORTag:
		return r.item(depth + 1)
	default:
		return r.container(h, depth+1)
	}
	return true
}

func (r *Reader) container(h framing.CBORHead, depth int) bool {
	brackets := "[]"
	if h.Major == framing.CBORMap {
		brackets = "{}"
	}
	r.out = append(r.out, brackets[0])
	for n := uint64(0); r.more(h, n); n++ {
		if n > 0 {
			r.out = append(r.out, ',')
		}
		if h.Major == framing.CBORArray {
			r.elements++
		} else if !r.key() {
			return false
		}
		if !r.item(depth) {
			return false
		}
	}
	r.out = append(r.out, brackets[1])
	return true
}

func (r *Reader) key() bool {
	h, ok := r.head()
	switch {
	case !ok:
	case h.Major <= framing.CBORNegative:
		r.out = append(r.out, '"')
		r.integer(h)
		r.out = append(r.out, '"')
	case h.Major <= framing.CBORText:
		ok = r.string(h)
	default:
		return r.fail(codec.Type, "a map key is neither a string nor an integer")
	}
	r.out = append(r.out, ':')
	return ok
}

func (r *Reader) integer(h framing.CBORHead) {
	switch {
	case h.Major == framing.CBORUnsigned:
		r.out = strconv.AppendUint(r.out, h.Argument, 10)
	case h.Argument == math.MaxUint64:
		r.out = append(r.out, "-18446744073709551616"...)
	default:
		r.out = strconv.AppendUint(append(r.out, '-'), h.Argument+1, 10)
	}
}

// content returns the bytes of a string. They are valid until the next call.
func (r *Reader) content(h framing.CBORHead) (content []byte, ok bool) {
	if !h.Indefinite {
		if h.Argument > uint64(len(r.in)-r.at) {
			return nil, r.truncated()
		}
		content = r.in[r.at:][:h.Argument]
		if h.Major == framing.CBORText && !r.keepsInvalidText && !utf8.Valid(content) {
			return nil, r.fail(codec.Text, "a text string is not valid UTF-8")
		}
		r.at += len(content)
		return content, true
	}
	for r.joined = r.joined[:0]; r.more(h, 0); r.joined = append(r.joined, content...) {
		part, ok := r.head()
		if ok && (part.Major != h.Major || part.Indefinite) {
			ok = r.fail(codec.Syntax, "invalid part of a CBOR string")
		} else if ok {
			content, ok = r.content(part)
		}
		if !ok {
			return nil, false
		}
	}
	return r.joined, true
}

func (r *Reader) string(h framing.CBORHead) bool {
	content, ok := r.content(h)
	if h.Major == framing.CBORText {
		r.out = jsontext.AppendString(r.out, content)
	} else {
		r.out = append(base64.StdEncoding.AppendEncode(append(r.out, '"'), content), '"')
	}
	return ok
}

func (r *Reader) bignum(negative bool) bool {
	h, ok := r.head()
	if !ok || h.Major != framing.CBORBytes {
		return ok && r.fail(codec.Syntax, "a bignum is not a byte string")
	}
	content, ok := r.content(h)
	if !ok || len(content) > maxBignum {
		return ok && r.fail(codec.Range, fmt.Sprintf("a bignum has more than %d bytes", maxBignum))
	}
	n := new(big.Int).SetBytes(content)
	if negative {
		n.Not(n)
	}
	r.out = n.Append(r.out, 10)
	return true
}

func (r *Reader) simple(h framing.CBORHead) bool {
	switch {
	case h.Size == 9:
		r.float(math.Float64frombits(h.Argument))
	case h.Size == 5:
		r.float(float64(math.Float32frombits(uint32(h.Argument))))
	case h.Size == 3:
		r.float(half(uint16(h.Argument)))
	case h.Size == 1 && h.Argument >= 20:
		r.out = append(r.out, [...]string{"false", "true", "null", "null"}[h.Argument-20]...)
	default:
		return r.fail(codec.Type, "an unassigned simple value")
	}
	return true
}

// half returns the value of a 16-bit float.
func half(bits uint16) (x float64) {
	switch exponent, fraction := int(bits>>10&31), float64(bits&1023); {
	case exponent == 0:
		x = math.Ldexp(fraction, -24)
	case exponent < 31:
		x = math.Ldexp(1024+fraction, exponent-25)
	case fraction == 0:
		x = math.Inf(1)
	default:
		x = math.NaN()
	}
	if bits>>15 != 0 {
		return -x
	}
	return x
}

func (r *Reader) float(x float64) {
	start := len(r.out)
	if r.out = jsontext.AppendFloat(r.out, x); !bytes.ContainsAny(r.out[start:], `.e"`) {
		r.out = append(r.out, ".0"...)
	}
}
