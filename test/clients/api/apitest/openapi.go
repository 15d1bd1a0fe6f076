// SPDX-License-Identifier: Apache-2.0

package apitest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

var document struct {
	once sync.Once
	Value
}

// Document returns openapi.json. The test must be two directories below the repository's root.
func Document(t testing.TB) Value {
	document.once.Do(func() {
		text, err := os.ReadFile("../../../host/edge/api/openapi.json")
		nodes.NoError(t, err)
		document.Value = Parse(t, text)
	})
	return document.Value
}

func resolve(v Value) Value {
	if ref, ok := v.At("$ref").V.(string); ok {
		return document.At(strings.ReplaceAll(strings.TrimPrefix(ref, "#/"), "/", "."))
	}
	return v
}

func validateSchema(t testing.TB, name string, v Value) error {
	return validate(Document(t).At("components.schemas."+name), v, name)
}

var parameter = regexp.MustCompile(`\{\w+\}`)

// validateResponse checks status and body, and the request's body if the node accepted it.
func validateResponse(t testing.TB, method, target, body string, r Response) error {
	target, _, _ = strings.Cut(target, "?")
	for pattern, item := range Document(t).At("paths").V.(Object) {
		operation := Value{item}.At(strings.ToLower(method))
		if matches, _ := path.Match(parameter.ReplaceAllString(pattern, "*"), target); !matches || operation.V == nil {
			continue
		}
		const schema = "content.application/json.schema"
		response := resolve(operation.At("responses." + strconv.Itoa(r.Status)))
		if response.V == nil {
			return errors.New("the status is not documented")
		}
		if request := operation.At("requestBody." + schema); request.V != nil && r.Status == 200 {
			if err := validate(request, Parse(t, []byte(body)), "request"); err != nil {
				return err
			}
		}
		if (response.At(schema).V == nil) != (r.V == nil) {
			return errors.New("the presence of a body is not as documented")
		}
		return validate(response.At(schema), r.Value, "response")
	}
	if r.Status != 404 && r.Status != 405 {
		return errors.New("the operation is not documented")
	}
	return validateSchema(t, "Failure", r.Value)
}

func hasType(v any, name string) bool {
	switch v := v.(type) {
	case nil:
		return name == "null"
	case bool:
		return name == "boolean"
	case string:
		return name == "string"
	case []any:
		return name == "array"
	case json.Number:
		return name == "number" || name == "integer" && !strings.ContainsAny(string(v), ".eE")
	}
	return name == "object"
}

// validate implements the keywords of JSON Schema that openapi.json uses, and rejects all others.
func validate(schema, v Value, at string) error {
	schema = resolve(schema)
	keywords, _ := schema.V.(Object)
	members, isObject := v.V.(Object)
	for keyword := range keywords {
		rule, ok := schema.At(keyword), true
		var errs []error
		switch keyword {
		case "description", "properties":
		case "type":
			ok = slices.ContainsFunc(append(rule.List(), rule), func(name Value) bool {
				text, isName := name.V.(string)
				return isName && hasType(v.V, text)
			})
		case "enum":
			ok = slices.ContainsFunc(rule.List(), func(e Value) bool { return e.String() == v.String() })
		case "required":
			for _, name := range rule.List() {
				if _, has := members[name.String()]; isObject && !has {
					return fmt.Errorf("%s lacks %s", at, name)
				}
			}
		case "additionalProperties":
			for name, member := range members {
				if known := schema.At("properties").At(name); known.V != nil {
					errs = append(errs, validate(known, Value{member}, at+"."+name))
				} else if rule.V == false {
					return fmt.Errorf("%s has the unknown member %s", at, name)
				} else {
					errs = append(errs, validate(rule, Value{member}, at+"."+name))
				}
			}
		case "items":
			for _, e := range v.List() {
				errs = append(errs, validate(rule, e, at+"[]"))
			}
		case "oneOf", "anyOf":
			for _, one := range rule.List() {
				if err := validate(one, v, at); err != nil {
					errs = append(errs, err)
				}
			}
			if passed := len(rule.List()) - len(errs); passed > 0 {
				ok, errs = passed == 1 || keyword == "anyOf", nil
			}
		default:
			return fmt.Errorf("the keyword %s is not implemented", keyword)
		}
		if !ok {
			return fmt.Errorf("%s violates %s %s", at, keyword, rule)
		} else if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}
