// SPDX-License-Identifier: Apache-2.0

// Package scaffold infers a schema from JSON, CSV or text and writes an NSPL program that copies the data.
// Whatever the program would skip or change is reported in a note. It also infers the tables that
// quoted paths in SQL stand for.
package scaffold

import (
	"bytes"
	"cmp"
	"fmt"
	"io"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// maxReported is the number of malformed records that are reported individually.
const maxReported = 10

// sample is what was learned from the input.
type sample struct {
	root      shape
	malformed int
	partial   bool // the input continues after the sample
	whole     bool // the input is small enough for no array to be divided
	// salvaged reports that the valid elements of a malformed top-level array are the records.
	salvaged   bool
	arrayError string // where and why that array is malformed
	head       []byte // the start of the first record, to name a format other than JSON

	note      func(format string, args ...any)
	validator jsoncodec.Validator
	walker    walker
}

// read samples the input. A document that is too large to hold can only be read in parts if its
// array is known beforehand, so read may set o.Each.
func (s *sample) read(r io.Reader, o *Options) error {
	text, limit := textstream.NewReader(r), o.SampleBytes
	head, _ := io.ReadAll(io.LimitReader(text, largeBytes)) // the next Read returns the error again
	if len(head) == largeBytes && !o.NoEach {
		if each := largeArray(head); each != nil {
			o.Each, limit = cmp.Or(o.Each, each), 0 // keys may follow the array
		}
	}
	s.whole = len(head) < largeBytes
	_, err := s.scan(io.MultiReader(bytes.NewReader(head), text), framingFor(o.Each), limit, s.add)
	return err
}

func (s *sample) add(r textstream.Record) {
	if r.TooLong {
		s.reject(r.Line, fmt.Sprintf("the record exceeds %d MiB; if it holds an array of rows, name that with --each",
			descriptor.MaxLineBytes.Max>>20))
		return
	}
	text := bytes.TrimSpace(r.Text)
	if len(text) == 0 {
		return
	}
	if s.head == nil {
		s.head = bytes.Clone(text[:min(len(text), 1024)])
	}
	if text[0] != '{' && text[0] != '[' {
		s.reject(r.Line, "not a JSON object or array")
	} else if bad := s.validator.Validate(r.Text); bad != nil {
		line := r.Line + int64(bytes.Count(r.Text[:bad.Offset], []byte{'\n'}))
		reason := bad.Text
		if text[0] == '[' && s.whole && s.root.arrays == 0 && s.addElements(r) {
			s.arrayError = fmt.Sprintf("line %d: %s", line, reason)
			return
		}
		s.reject(line, "invalid JSON: "+reason)
	} else {
		s.walker.text, s.walker.at = text, 0
		s.walker.value(&s.root)
	}
}

// addElements adds the elements of a malformed array one by one, as DECODE JSON reads them. It
// reports whether the array can be split.
func (s *sample) addElements(r textstream.Record) bool {
	if !framing.Compound(r.Text, framing.JSONObjects) {
		return false
	}
	line, counted := r.Line, 0
	s.whole, s.salvaged = false, true // an element is not split again
	for offset, element := range framing.Values(r.Text, framing.JSONObjects) {
		line, counted = line+int64(bytes.Count(r.Text[counted:offset], []byte{'\n'})), offset
		s.add(textstream.Record{Text: element, Line: line})
	}
	return true
}

func (s *sample) reject(line int64, reason string) {
	if s.malformed++; s.malformed <= maxReported {
		s.note("line %d: %s", line, reason)
	}
}

// otherFormat names the format that an input without a valid record appears to have and says what
// to do, or returns "".
func (s *sample) otherFormat() string {
	switch {
	case len(s.head) == 0 || s.head[0] == '{' || s.head[0] == '[':
		return ""
	case s.head[0] == '<':
		return "XML or HTML, which is not supported; convert it to JSON or CSV"
	case bytes.ContainsAny(s.head, ",;\t|") && !bytes.ContainsAny(s.head, "{["):
		return "CSV; add --format csv"
	}
	return ""
}
