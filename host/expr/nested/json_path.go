// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// A Path selects values in a JSON document, with DuckDB's syntax.
type Path []step

// A step leads from a container to its parts. That of a JSON pointer can apply to both kinds.
type step struct {
	inObject, inArray bool
	key               string
	// index counts from 0, or from the end if it is negative.
	index int
	// wildcard selects all parts. recursive selects the value and everything inside it.
	wildcard, recursive bool
}

// afterLast is the index at which json_set appends.
const afterLast = math.MaxInt

// maxPathBytes bounds the work and memory of a path that is computed for each row.
const maxPathBytes = 64 << 10

var (
	malformedPath = &builtin.Defect{Text: "the path is malformed, or has wildcards where they are not allowed"}

	pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")
	keyEscapes     = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
)

// ParsePath parses a path such as $.a[0].b, a JSON pointer such as /a/0/b, or a plain key.
func ParsePath(text string) (path Path, ok bool) {
	switch {
	case len(text) > maxPathBytes:
		return nil, false
	case text == "":
	case text[0] == '/':
		for token := range strings.SplitSeq(text[1:], "/") {
			path = append(path, pointerStep(token))
		}
	case text[0] == '$':
		for rest := text[1:]; rest != ""; {
			var next step
			next, rest, ok = parseStep(rest)
			if !ok {
				return nil, false
			}
			path = append(path, next)
		}
	default:
		path = Path{{inObject: true, key: text}}
	}
	return path, len(path) <= builtin.MaxJSONDepth
}

func pointerStep(token string) step {
	s := step{inObject: true, inArray: token == "-", key: pointerEscapes.Replace(token), index: afterLast}
	if n, err := strconv.Atoi(token); err == nil && n >= 0 && strconv.Itoa(n) == token {
		s.inArray = true
		s.index = n
	}
	return s
}

func parseStep(text string) (s step, rest string, ok bool) {
	switch {
	case text[0] == '[':
		return parseIndex(text[1:])
	case text[0] != '.':
		return s, "", false
	case strings.HasPrefix(text, ".**"), strings.HasPrefix(text, "..*"):
		return step{recursive: true}, text[3:], true
	case strings.HasPrefix(text, "..["):
		return step{recursive: true}, text[2:], true
	case strings.HasPrefix(text, ".."):
		return step{recursive: true}, text[1:], true
	case strings.HasPrefix(text, ".*"):
		return step{inObject: true, wildcard: true}, text[2:], true
	case strings.HasPrefix(text, `."`):
		end := 1 + unitLength([]byte(text[1:]), false)
		if end < 4 || text[end-1] != '"' {
			return s, "", false
		}
		return step{inObject: true, key: keyEscapes.Replace(text[2 : end-1])}, text[end:], true
	}
	key := text[1:]
	if end := strings.IndexAny(key, ".["); end >= 0 {
		key = key[:end]
	}
	return step{inObject: true, key: key}, text[1+len(key):], key != ""
}

// parseIndex parses what follows a bracket: *], 2], -2], #-2], #] or "key"].
func parseIndex(text string) (s step, rest string, ok bool) {
	if strings.HasPrefix(text, `"`) {
		end := unitLength([]byte(text), false)
		key, defect := builtin.ParseJSON([]byte(text[:end]))
		if defect != nil {
			return s, "", false
		}
		rest, ok = strings.CutPrefix(text[end:], "]")
		return step{inObject: true, key: string(builtin.AppendJSONString(nil, key))}, rest, ok
	}
	index, rest, ok := strings.Cut(text, "]")
	if index == "*" || index == "#" {
		return step{inArray: true, wildcard: index == "*", index: afterLast}, rest, ok
	}
	n, err := strconv.Atoi(strings.Replace(index, "#-", "-", 1))
	return step{inArray: true, index: n}, rest, ok && err == nil
}

// HasWildcard reports whether the path can select several values.
func (p Path) HasWildcard() bool {
	return slices.ContainsFunc(p, func(s step) bool { return s.wildcard || s.recursive })
}

// FirstKey returns the key of the first step, or "" if that selects no single member.
func (p Path) FirstKey() string {
	if len(p) == 0 {
		return ""
	}
	return p[0].key
}

// FirstStep returns the kinds of container that a nonempty path starts in, and its index in an array. That
// counts from 0, or from the end if it is negative.
func (p Path) FirstStep() (inObject, inArray bool, index int) {
	return p[0].inObject, p[0].inArray && p[0].index != afterLast, p[0].index
}

// parsePath parses an argument. It fails the row and returns an empty path if that is invalid.
func (c *Call) parsePath(text []byte, allowWildcards bool) Path {
	if string(text) != c.pathText {
		c.Spend(len(text))
		path, ok := ParsePath(string(text))
		if !ok || path.HasWildcard() && !allowWildcards {
			c.Defect = malformedPath
			return nil
		}
		c.path, c.pathText = path, string(text)
	}
	return c.path
}

func (s *step) appliesTo(v json) bool { return s.inObject && v.IsObject() || s.inArray && v.IsArray() }

// child follows a step without wildcards. It returns nil if there is no such part, and the first of
// several members with one key.
func (c *Call) child(v json, s *step) json {
	if !s.appliesTo(v) {
		return nil
	}
	remaining := s.index
	if remaining < 0 {
		remaining += c.count(v)
	}
	c.Spend(len(v))
	for key, value := range v.Parts {
		if key == nil && remaining == 0 || key != nil && string(c.content(key)) == s.key {
			return value
		}
		remaining--
	}
	return nil
}

// find returns the value at a path without wildcards, or nil.
func (c *Call) find(v json, path Path) json {
	for i := range path {
		v = c.child(v, &path[i])
	}
	return v
}

// findAll visits each value that a path selects.
func (c *Call) findAll(v json, path Path, visit func(json)) {
	switch {
	case v == nil:
	case len(path) == 0:
		visit(v)
	case path[0].recursive:
		// The search is breadth first. At the end of a path, it omits the value at which it starts.
		if len(path) > 1 {
			c.findAll(v, path[1:], visit)
		}
		for queue := []json{v}; len(queue) > 0; queue = queue[1:] {
			for _, part := range c.parts(queue[0]) {
				c.allocate(entryBytes)
				queue = append(queue, part)
				c.findAll(part, path[1:], visit)
			}
		}
	case !path[0].wildcard:
		c.findAll(c.child(v, &path[0]), path[1:], visit)
	case path[0].appliesTo(v):
		for _, part := range c.parts(v) {
			c.findAll(part, path[1:], visit)
		}
	}
}
