// SPDX-License-Identifier: Apache-2.0

package framing

import "bytes"

const (
	// maxDepth exceeds the codec's nesting limit. It also bounds how often a byte is scanned again
	// after truncated lines, because each of those adds a level.
	maxDepth = 192
)

// LooksWhole reports whether a line, including its LF, starts and ends like one JSON value.
func LooksWhole(line []byte) bool {
	if len(line) < 3 {
		return false
	}
	last := line[len(line)-2]
	if last == '\r' {
		last = line[len(line)-3]
	}
	return line[0] == '{' && last == '}' || line[0] == '[' && last == ']'
}

type phase uint8

const (
	beforeValue phase = iota
	inValue
	afterValue
	malformed // the text cannot be a value; the record's extent is not decided yet
	toLineEnd // the record ends with the current line
	toOutdent // the record ends before the next line that is not indented
)

// jsonSearch finds the end of one value. It checks only enough grammar to notice that a truncated
// line does not continue on the next one. Validation is left to the codec.
type jsonSearch struct {
	at      int // next byte to examine
	indent  int // whitespace before the value
	column  int // in toOutdent, whitespace seen on this line; -1 after other text
	comma   int // offset after the comma at which to cut the array
	objects [maxDepth / 64]uint64
	depth   uint8
	array   uint8 // depth of the array to divide, while it is open; otherwise 0
	last    byte  // last byte outside strings that is not whitespace
	phase   phase

	inString, escaped, multiline bool
	// located reports that the array to divide has been searched for.
	located bool
	// ofObjects reports that the complete value, if an array, is empty or contains an object.
	ofObjects bool
}

func (j *jsonSearch) isObject(level uint8) bool { return j.objects[level/64]>>(level%64)&1 != 0 }

// adjoins reports whether c starts another record directly after the value. Brackets usually do
// not, so that a log line such as "[12:00] [INFO] ready" remains one malformed record.
func (j *jsonSearch) adjoins(c byte, kind Kind) bool {
	if j.isObject(0) {
		return c == '{' || c == bom[0]
	}
	return c == '[' && (kind == JSONArrays || kind == JSONObjects && j.ofObjects)
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' }

// begin advances to the opening bracket.
func (j *jsonSearch) begin(data []byte) {
	for ; j.at < len(data); j.at++ {
		switch c := data[j.at]; {
		case isSpace(c):
			j.indent++
		case j.at < len(bom) && c == bom[j.at], c == rs[0]:
		case c == '{' || c == '[':
			j.phase, j.last = inValue, ':'
			return
		default:
			j.phase = toLineEnd
			return
		}
	}
}

// scan advances until the value ends, proves malformed, or data is exhausted. It remembers the
// last comma of j.array within part bytes, or the first one if there is none that early.
func (j *jsonSearch) scan(data []byte, part int) {
	i := j.at
	for ; i < len(data) && j.phase == inValue; i++ {
		switch c := data[i]; {
		case j.inString && c == '\n':
			j.phase = malformed
		case j.inString:
			j.inString, j.escaped = c != '"' || j.escaped, c == '\\' && !j.escaped
		case c == '\n':
			j.multiline = true
		case !isSpace(c):
			if c == ',' && j.depth == j.array && (i < part || j.comma == 0) {
				j.comma = i + 1
			}
			j.token(c)
		}
	}
	if j.at = i; j.phase == malformed {
		j.at--
	}
}

func (j *jsonSearch) token(c byte) {
	switch c {
	case '"':
		j.inString = true
	case '{', '[':
		expected := j.last == ':' || j.last == '[' || j.last == ',' && !j.isObject(j.depth-1)
		if !expected || j.depth == maxDepth {
			j.phase = malformed
			return
		}
		bit := uint64(1) << (j.depth % 64)
		if j.objects[j.depth/64] &^= bit; c == '{' {
			j.objects[j.depth/64] |= bit
			j.ofObjects = true
		}
		j.depth++
	case '}', ']':
		if j.depth--; j.isObject(j.depth) != (c == '}') {
			j.phase = malformed
		} else if j.depth == 0 {
			j.phase, j.ofObjects = afterValue, j.ofObjects || j.last == '['
		}
		if j.depth < j.array {
			j.array = 0
		}
	case 0, rs[0]:
		j.phase = malformed
	case ':', ',':
	default:
		// After an object that is cut inside a string, the keys of the next one lie outside quotes.
		if j.last == '"' && j.array == 0 && j.isObject(0) && !j.multiline {
			j.phase = malformed
		}
	}
	j.last = c
}

func (s *Splitter) nextJSON(data []byte, input Input) cut {
	j := &s.search.json
	if s.TrustLines && s.AtLine() {
		c := s.nextLine(data, More)
		if c.found && c.size <= s.Limit && LooksWhole(data[:c.size]) || !c.found && input == More && !s.oversized(data) {
			return c
		}
	}
	s.regular = false
	if j.phase == beforeValue && s.inArray() {
		j.enter(s.envelope(), 0)
	} else if j.phase == beforeValue {
		j.begin(data)
	}
	if j.phase == inValue {
		if c := s.scanValue(data, input); c.found {
			return c
		}
		// The halves of a broken line balance each other, but the line between them is a record.
		if j.phase == afterValue && j.multiline && !s.Skipping() && !s.inArray() {
			if _, after, _ := bytes.Cut(data[:j.at], []byte{'\n'}); standsAlone(after) {
				j.phase = malformed
			}
		}
	}
	// A truncated NDJSON line must not hold back the lines after it while the input is idle.
	if j.phase == inValue && j.multiline && input != More && !s.prettyPrinted(data) {
		j.phase = malformed
	}
	if j.phase == malformed {
		if j.phase, j.column = toLineEnd, -1; j.multiline && s.prettyPrinted(data) {
			j.phase = toOutdent
		}
		if !s.Skipping() {
			j.at = 0
		}
	}
	if j.phase == afterValue {
		if c := s.endValue(data, input); j.phase == afterValue {
			return c
		}
	}
	if j.phase == toOutdent {
		if c := j.outdent(data, input); j.phase == toOutdent {
			return c
		}
	}
	// Concatenated objects may have no newline at all, so a malformed one ends where two adjoin.
	// In a sequence, it includes the next RS: a record that ended with a comma would open an array.
	sequence := s.previous == rs[0] || bytes.HasPrefix(data, []byte(rs))
	concatenated := s.midLine() && !s.Skipping() && !s.inArray() && !sequence
	for i := j.at; j.phase == toLineEnd && i < len(data); i++ {
		if data[i] == '\n' || sequence && i > 0 && data[i] == rs[0] {
			return cut{size: i + 1, found: true}
		}
		if concatenated && bytes.HasSuffix(data[:i+1], []byte(`}{"`)) {
			return cut{size: i - 1, found: true}
		}
	}
	j.at = len(data)
	return rest(data, input)
}

// prettyPrinted reports whether a record of several lines was meant to have more than one: its
// first line is a lone bracket or its second is indented further, and the second is neither NDJSON
// nor prose such as a stack trace.
func (s *Splitter) prettyPrinted(data []byte) bool {
	if s.Skipping() || s.inArray() {
		return true
	}
	first, after, _ := bytes.Cut(bytes.TrimLeft(data, bom+rs), []byte{'\n'})
	first, text := bytes.TrimSpace(first), bytes.TrimLeft(after, " \t")
	// An object on the second line can only be an array element.
	if bytes.HasPrefix(text, []byte{'{'}) && (standsAlone(text) || !bytes.HasSuffix(first, []byte{'['})) {
		return false
	}
	return len(first) == 1 || len(after)-len(text) > s.search.json.indent && !startsWithWord(text)
}

// standsAlone reports whether the first line of text is an object that cannot be part of a larger
// value, because the next token is neither a comma nor a closing bracket.
func standsAlone(text []byte) bool {
	end := bytes.IndexByte(text, '\n') + 1
	next := bytes.TrimLeft(text[end:], whitespace)
	return LooksWhole(text[:end]) && text[0] == '{' && len(next) > 0 && next[0] != ',' && next[0] != ']' && next[0] != '}'
}

// startsWithWord reports whether text starts with letters that cannot begin a JSON literal.
func startsWithWord(text []byte) bool {
	for _, literal := range []string{"true", "false", "null"} {
		if n := min(len(text), len(literal)); string(text[:n]) == literal[:n] {
			return false
		}
	}
	return 'a' <= text[0] && text[0] <= 'z' || 'A' <= text[0] && text[0] <= 'Z'
}

// endValue decides where the record ends after its value is complete.
func (s *Splitter) endValue(data []byte, input Input) cut {
	j := &s.search.json
	for j.at < len(data) && isSpace(data[j.at]) {
		j.at++
	}
	switch {
	case j.at == len(data):
		// NDJSON waits for its newline. In the other layouts, none may ever come.
		document := j.multiline || j.ofObjects && j.adjoins('[', s.Kind)
		return cut{size: j.at, found: input == Ended || s.midLine() && !s.Skipping() || input == Paused && document}
	case data[j.at] == '\n':
		s.regular = !j.multiline && !s.midLine()
		return cut{size: j.at + 1, found: true}
	case j.adjoins(data[j.at], s.Kind):
		return cut{size: j.at, found: true}
	}
	j.phase = toLineEnd
	return cut{}
}

// outdent extends a malformed pretty-printed value over its indented lines and closing bracket. It
// then yields one error, and its nested objects are not mistaken for records.
func (j *jsonSearch) outdent(data []byte, input Input) cut {
	for ; j.at < len(data); j.at++ {
		switch c := data[j.at]; {
		case c == '\n':
			j.column = 0
		case j.column < 0:
		case isSpace(c):
			j.column++
		case j.column > j.indent:
			j.column = -1
		case c == '}' || c == ']':
			j.phase = toLineEnd
			return cut{}
		default:
			return cut{size: max(0, j.at-j.column), found: true}
		}
	}
	return rest(data, input)
}
