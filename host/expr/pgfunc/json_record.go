// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"slices"
	"strings"
)

// recordField returns the text from which json_to_record reads a column. The third argument is the
// category of that column's type: "json", "array" or "scalar".
func recordField(c *Call, doc *jsonValue) (string, error) {
	if doc.kind != jsonObject {
		return "", invalid("only a JSON object can become a row")
	}
	i, _ := doc.find(c.Args[1])
	if i < 0 || doc.parts[i].kind == jsonNull {
		return "", errNull
	}
	value := doc.parts[i]
	switch {
	case c.Args[2] == "json" && value.kind == jsonString:
		return jsonStringOf(value.text()).source, nil
	case c.Args[2] != "array" || value.kind == jsonString:
		return value.text(), nil
	case value.kind != jsonArray, slices.ContainsFunc(value.parts, func(v *jsonValue) bool { return v.kind == jsonArray }):
		return "", invalid("a column of an array type needs a JSON array of one dimension")
	}
	elements := make([]string, len(value.parts))
	for i, element := range value.parts {
		elements[i] = "NULL"
		if element.kind != jsonNull {
			elements[i] = `"` + arrayEscapes.Replace(element.text()) + `"`
		}
	}
	return "{" + strings.Join(elements, ",") + "}", nil
}

// jsonPairs builds an object from a JSON array that has keys and values in turn.
func jsonPairs(_ *Call, doc *jsonValue) (string, error) {
	var members []string
	for pair := range slices.Chunk(doc.parts, 2) {
		if len(pair) != 2 || pair[0].kind == jsonNull {
			return "", invalid("each value needs one key, which cannot be null")
		}
		members = append(members, jsonStringOf(pair[0].text()).source+" : "+pair[1].source)
	}
	return "{" + strings.Join(members, ", ") + "}", nil
}
