// SPDX-License-Identifier: Apache-2.0

// Package jsonpath reads the paths that name one value of a JSON document: the steps `.name`, `["any name"]` and `[n]`, from `$` or without it.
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
			return Path{}, fmt.Errorf(`the path has no step at byte %d: write buyer.name, ["@any name"] for a key with other characters than A-Z a-z 0-9 _, `+
				`[0] for one element of a list, and EACH in the codec for all of them`, max(len(text)-len(rest), 0))
		}
		if len(p.Steps) == MaxSteps {
			return Path{}, fmt.Errorf("the path has more than %d steps; take a value further up as JSON", MaxSteps)
		}
		p.Steps, rest = append(p.Steps, step), rest[size:]
	}
	return p, nil
}

// firstStep has the size 0 if the text begins with none.
func firstStep(text string) (s Step, size int) {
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

// String is the path as Parse reads it.
func (p Path) String() string {
	var b strings.Builder
	if p.Absolute {
		b.WriteByte('$')
	}
	for _, s := range p.Steps {
		switch name := "." + s.Key; {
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
