// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"bytes"
	"iter"
	"unicode"
	"unicode/utf8"

	"github.com/rivo/uniseg"
	"golang.org/x/text/unicode/norm"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
)

// Lower maps each character to lower case, whatever surrounds it.
func Lower(r *builtin.Row, s []byte) { mapRunes(r, s, unicode.ToLower) }

// Upper maps each character to one in upper case.
func Upper(r *builtin.Row, s []byte) {
	mapRunes(r, s, func(c rune) rune {
		if c == 'ß' {
			return 'ẞ'
		}
		return unicode.ToUpper(c)
	})
}

// mapRunes writes the mapping of each character, unless that is negative.
func mapRunes(r *builtin.Row, s []byte, mapping func(rune) rune) {
	r.Grow(len(s))
	for _, c := range string(s) {
		if mapped := mapping(c); mapped >= 0 {
			r.Grow(utf8.UTFMax)
			r.Text = utf8.AppendRune(r.Text, mapped)
		}
	}
}

// StripAccents writes s without combining marks.
func StripAccents(r *builtin.Row, s []byte) {
	var segments norm.Iter
	segments.Init(norm.NFD, s)
	for !segments.Done() && r.Fits(0) {
		mapRunes(r, segments.Next(), func(c rune) rune {
			if unicode.IsMark(c) {
				return -1
			}
			return c
		})
	}
	r.Text = norm.NFC.Bytes(r.Text) // Hangul decomposes without marks
}

// Unicode is the first code point, or -1.
func Unicode(s []byte) int64 {
	if len(s) == 0 {
		return -1
	}
	return builtin.CodePoint(s)
}

var notACodePoint = &builtin.Defect{Text: "the number is not a Unicode code point"}

// Character writes a code point.
func Character(r *builtin.Row, n int64) {
	if int64(rune(n)) != n || !utf8.ValidRune(rune(n)) {
		r.Defect = notACodePoint
	}
	r.Text = utf8.AppendRune(r.Text, rune(n))
}

// bounded limits a position to a range that exceeds every text, and in which sums do not overflow.
func bounded(n int64) int64 { return min(max(n, -1<<60), 1<<60) }

// substringRange returns how many characters precede a substring, and how many it has at most. A negative
// start counts from the end, and a negative length backwards.
func substringRange(start, length int64, size func() int64) (skipped, count int64) {
	from := bounded(start) - 1
	if start < 0 {
		from += size() + 1
	}
	to := from + bounded(length)
	skipped = max(min(from, to), 0)
	return skipped, max(from, to, 0) - skipped
}

// Substring is length characters from a position that counts from 1.
func Substring(s []byte, start, length int64) []byte {
	skipped, count := substringRange(start, length, func() int64 { return int64(utf8.RuneCount(s)) })
	return builtin.Substr(s, skipped+1, count)
}

// Overlay writes s with length characters from a position replaced. A negative length stands for that of
// the replacement.
func Overlay(r *builtin.Row, s, replacement []byte, start, length int64) {
	if length < 0 {
		length = int64(utf8.RuneCount(replacement))
	}
	r.Write(builtin.Left(s, max(start, 1)-1))
	r.Write(replacement)
	r.Write(builtin.From(s, bounded(start)+bounded(length)))
}

// graphemes yields the characters of s as a reader perceives them.
func graphemes(s []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var cluster []byte
		for rest, state := s, -1; len(rest) > 0; {
			cluster, rest, _, state = uniseg.FirstGraphemeCluster(rest, state)
			if !yield(cluster) {
				return
			}
		}
	}
}

// GraphemeCount is the number of grapheme clusters. In ASCII text, even CR LF counts as two.
func GraphemeCount(s []byte) (n int64) {
	if loop.IsASCII(s) {
		return int64(len(s))
	}
	for range graphemes(s) {
		n++
	}
	return n
}

// GraphemeSubstring is Substring for grapheme clusters.
func GraphemeSubstring(s []byte, start, length int64) []byte {
	if loop.IsASCII(s) {
		return Substring(s, start, length)
	}
	skipped, count := substringRange(start, length, func() int64 { return GraphemeCount(s) })
	var index int64
	var from, to int
	for cluster := range graphemes(s) {
		if index == skipped+count {
			break
		}
		to += len(cluster)
		if index < skipped {
			from = to
		}
		index++
	}
	return s[from:to]
}

// GraphemeLeft is the first n grapheme clusters, or all but the last -n.
func GraphemeLeft(s []byte, n int64) []byte {
	if n < 0 {
		n = max(GraphemeCount(s)+n, 0)
	}
	return GraphemeSubstring(s, 1, n)
}

// GraphemeRight is the last n grapheme clusters, or all but the first -n.
func GraphemeRight(s []byte, n int64) []byte {
	if n == 0 {
		return nil
	}
	return s[len(GraphemeLeft(s, -bounded(n))):]
}

// Reverse writes the grapheme clusters in reverse order.
func Reverse(r *builtin.Row, s []byte) {
	if loop.IsASCII(s) {
		builtin.Reverse(r, s)
		return
	}
	r.Grow(len(s))
	r.Text = r.Text[:len(s)]
	end := len(s)
	for cluster := range graphemes(s) {
		end -= copy(r.Text[end-len(cluster):], cluster)
	}
}

// Trimming returns a function that applies trim, such as bytes.TrimFunc, to a set of characters.
func Trimming(trim func([]byte, func(rune) bool) []byte) func(r *builtin.Row, s, characters []byte) []byte {
	return func(r *builtin.Row, s, characters []byte) []byte {
		return trim(s, func(c rune) bool {
			r.Spend(len(characters))
			return bytes.ContainsRune(characters, c)
		})
	}
}

// Replace writes s with each occurrence of from replaced. An empty from occurs nowhere.
func Replace(r *builtin.Row, s, from, to []byte) {
	if len(from) == 0 {
		r.Write(s)
		return
	}
	builtin.Replace(r, s, from, to)
}

// Split adds the parts between delimiters as items. An empty delimiter separates the characters.
func Split(r *builtin.Row, s, delimiter []byte) {
	if !utf8.Valid(delimiter) { // it occurs in no text
		r.Item(s)
		return
	}
	for part := range bytes.SplitSeq(s, delimiter) {
		if !addItem(r, part) {
			return
		}
	}
}

// addItem adds an item to a list of any length, and reports whether the row has room for more.
func addItem(r *builtin.Row, item []byte) bool {
	const endBytes = 8
	if len(r.Ends) == cap(r.Ends) {
		charge(r, endBytes*len(r.Ends)/2)
	}
	r.Item(item)
	return r.Fits(endBytes * len(r.Ends))
}

// charge precedes an allocation of working memory. Small ones are garbage before they add up.
func charge(r *builtin.Row, size int) {
	if r.Meter != nil && size > 16<<10 {
		r.Meter.Charge(size)
	}
}

// SplitPart is part n of Split, or empty. It counts from 1, or from the end if n is negative.
func SplitPart(s, delimiter []byte, n int64) []byte {
	if len(delimiter) == 0 {
		return Substring(s, n, 1)
	}
	if n < 0 {
		n += int64(bytes.Count(s, delimiter)) + 2
	}
	return builtin.SplitPart(s, delimiter, n)
}

var longEscape = &builtin.Defect{Text: "ESCAPE needs a single character"}

// LikePattern converts a pattern with the given escape character, or with none, to one of builtin.Like.
// An escape character at the end matches itself.
func LikePattern(r *builtin.Row, pattern, escape []byte) {
	if utf8.RuneCount(escape) > 1 {
		r.Defect = longEscape
		return
	}
	for len(pattern) > 0 {
		rest := bytes.TrimPrefix(pattern, escape)
		if len(rest) == 0 {
			r.Write([]byte{'\\'})
			r.Write(escape)
			return
		}
		if len(rest) < len(pattern) || rest[0] == '\\' {
			r.Write([]byte{'\\'})
		}
		r.Write(rest[:1])
		pattern = rest[1:]
	}
}
