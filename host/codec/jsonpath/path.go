// SPDX-License-Identifier: Apache-2.0

// Package jsonpath parses paths into a JSON document. A path is an optional `$` followed by the
// steps `.name`, `["any name"]`, `[n]` and `[*]`.
package jsonpath

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// MaxSteps is the length of the longest path.
const MaxSteps = 64

// Step leads to the member Key of an object or, if Indexed, to the element Index of an array, counted from 0.
type Step struct {
	Key     string
	Index   uint32
	Indexed bool
	// Wildcard selects every element instead of Index. Indexed is set too.
	Wildcard bool
}

// Path is the way to a value. Without steps it names the value that it starts from.
type Path struct {
	// Absolute says that it starts from the whole payload, `$`, and not from an element.
	Absolute bool
	Steps    []Step
}

var (
	nameStep  = regexp.MustCompile(`^\.[A-Za-z_]\w*`)
	keyStep   = regexp.MustCompile(`^\["(?:[^"\\]|\\.)*"\]`)
	indexStep = regexp.MustCompile(`^\[(?:0|[1-9]\d*)\]`)
)

// Parse reads a path. Without `$` a first name has no dot. The error says where the text is none and what to write.
func Parse(text string) (Path, error) {
	rest, absolute := strings.CutPrefix(text, "$")
	if !absolute && rest != "" && rest[0] != '[' {
		rest = "." + rest
	}
	p := Path{Absolute: absolute}
	for rest != "" {
		step, size := firstStep(rest)
		if size == 0 {
			return Path{}, fmt.Errorf(`invalid path at byte %d: write buyer.name for a nested key, `+
				`["@any name"] for a key with characters other than A-Z a-z 0-9 _, or [0] for an array element`,
				max(len(text)-len(rest), 0))
		}
		if len(p.Steps) == MaxSteps {
			return Path{}, fmt.Errorf("the path has more than %d steps; read an enclosing value as JSON", MaxSteps)
		}
		p.Steps, rest = append(p.Steps, step), rest[size:]
	}
	return p, nil
}

// firstStep has the size 0 if the text begins with none.
func firstStep(text string) (s Step, size int) {
	if strings.HasPrefix(text, "[*]") {
		return Step{Indexed: true, Wildcard: true}, 3
	}
	if m := nameStep.FindString(text); m != "" {
		return Step{Key: m[1:]}, len(m)
	}
	if m := keyStep.FindString(text); m != "" && json.Unmarshal([]byte(m[1:len(m)-1]), &s.Key) == nil {
		return s, len(m)
	}
	if m := indexStep.FindString(text); m != "" {
		if n, err := strconv.ParseUint(m[1:len(m)-1], 10, 32); err == nil {
			return Step{Index: uint32(n), Indexed: true}, len(m)
		}
	}
	return Step{}, 0
}

// CutWildcard splits the steps after the last [*]. If there is none, prefix is empty.
func (p Path) CutWildcard() (prefix, rest []Step) {
	n := len(p.Steps)
	for n > 0 && !p.Steps[n-1].Wildcard {
		n--
	}
	return p.Steps[:n], p.Steps[n:]
}

// String is the path as Parse reads it.
func (p Path) String() string {
	var b strings.Builder
	if p.Absolute {
		b.WriteByte('$')
	}
	for _, s := range p.Steps {
		switch name := "." + s.Key; {
		case s.Wildcard:
			b.WriteString("[*]")
		case s.Indexed:
			fmt.Fprintf(&b, "[%d]", s.Index)
		case nameStep.FindString(name) == name:
			b.WriteString(name)
		default:
			quoted, _ := json.Marshal(s.Key) // no string is refused
			fmt.Fprintf(&b, "[%s]", quoted)
		}
	}
	return strings.TrimPrefix(b.String(), ".")
}
