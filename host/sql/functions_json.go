// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

// jsonExtract is doc -> path. It returns JSON text, or a part of a nested value.
func jsonExtract(c *compiler, args []*value) *value {
	path := c.jsonPath(args[1])
	if args[0].typ.IsNested() {
		return c.followPath(args[0], path)
	}
	v := c.call("json_query", c.coerce(args[0], stringType), c.string(path.String()))
	v.op = opJSON
	v.fallible = true
	return v
}

// jsonText is doc ->> path. It returns a string without its quotes, and any other value as JSON text.
func jsonText(c *compiler, args []*value) *value {
	part := jsonExtract(c, args)
	if args[0].typ.IsNested() {
		return c.cast(part, stringType)
	}
	var forms []*value
	for _, t := range []string{"STRING", "I64", "F64"} {
		forms = append(forms, c.apply("TRY_JSON_VALUE(@1, @2 AS "+t+")", part.args...))
	}
	return coalesce(c, append(c.texts(forms), part))
}

var (
	// dottedKey matches a step .name or ."name" of a path, and also a step in brackets, whose dots are none.
	dottedKey      = regexp.MustCompile(`\["(?:[^"\\]|\\.)*"\]|\."[^"]*"|\.[^."\[*]+`)
	pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")
)

// jsonPath parses a literal that names a part of a document: an index from 0, a key, a path such as
// $.a[0].b, or a JSON pointer such as /a/0/b.
func (c *compiler) jsonPath(v *value) jsonpath.Path {
	var text string
	switch {
	case v.op == opInteger:
		text = "$[" + v.template + "]"
	case strings.HasPrefix(c.literalText(v), "$"):
		text = dottedKey.ReplaceAllStringFunc(v.text, func(step string) string {
			if step[0] == '[' {
				return step
			}
			return keyStep(strings.Trim(step[1:], `"`))
		})
	case strings.HasPrefix(v.text, "/"):
		text = "$"
		for step := range strings.SplitSeq(v.text[1:], "/") {
			if _, err := strconv.ParseUint(step, 10, 31); err == nil {
				text += "[" + step + "]"
			} else {
				text += keyStep(pointerEscapes.Replace(step))
			}
		}
	default:
		text = "$" + keyStep(v.text)
	}
	path, err := jsonpath.Parse(text)
	if wildcards, _ := path.CutWildcard(); err != nil || len(wildcards) > 0 {
		c.failIn(v, fault.SQLType, "this is not a JSON path",
			"write a key, or a path such as '$.items[0].price' without wildcards or negative indexes")
	}
	return path
}

// keyStep returns the step of a path that leads to a member.
func keyStep(key string) string {
	return strings.TrimPrefix(jsonpath.Path{Absolute: true, Steps: []jsonpath.Step{{Key: key}}}.String(), "$")
}

// followPath returns the part of a nested value that a path names.
func (c *compiler) followPath(v *value, path jsonpath.Path) *value {
	for _, step := range path.Steps {
		if step.Indexed {
			v = c.index(v, c.integer(int64(step.Index)+1))
		} else {
			v = c.index(v, c.string(step.Key))
		}
	}
	return v
}
