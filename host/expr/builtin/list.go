// SPDX-License-Identifier: Apache-2.0

package builtin

const (
	maxParts       = 65536
	maxNeedles     = 128
	maxNeedleBytes = 64 << 10
)

var (
	tooManyParts   = &Defect{Overflow: true, Text: "the text has more than 65,536 parts; shorten it, or take one with split_part"}
	tooManyNeedles = &Defect{Text: "the list has more than 128 strings or more than 64 KiB; split it among several calls"}
)

// Split adds the parts between delimiters as items.
func Split(r *Row, s, delimiter []byte) {
	for more := true; more; {
		if len(r.Ends) == maxParts {
			r.Defect = tooManyParts
			return
		}
		var part []byte
		part, s, more = cut(s, delimiter)
		r.Item(part)
	}
}

// SplitPart is part n of Split, from 1, or empty.
func SplitPart(s, delimiter []byte, n int64) (part []byte) {
	for more := true; n > 0; n-- {
		if !more {
			return nil
		}
		part, s, more = cut(s, delimiter)
	}
	return part
}

// cut is bytes.Cut, but finds no empty delimiter.
func cut(s, delimiter []byte) (before, after []byte, found bool) {
	if len(delimiter) == 0 {
		return s, nil, false
	}
	if at := index(s, delimiter); at >= 0 {
		return s[:at], s[at+len(delimiter):], true
	}
	return s, nil, false
}

// Join appends the texts with a separator between them.
func Join(r *Row, list Texts, separator []byte) {
	if list.Len() == 0 || !r.reserve(len(list.All())+(list.Len()-1)*len(separator)) {
		return
	}
	r.Write(list.At(0))
	for i := 1; i < list.Len(); i++ {
		r.Text = append(append(r.Text, separator...), list.At(i)...)
	}
}

// ContainsAny says whether one of the texts occurs in s.
func ContainsAny(r *Row, s []byte, list Texts) bool {
	if list.Len() > maxNeedles || len(list.All()) > maxNeedleBytes {
		r.Defect = tooManyNeedles
		return false
	}
	for i := range list.Len() {
		r.Spend(len(s))
		if index(s, list.At(i)) >= 0 {
			return true
		}
	}
	return false
}
