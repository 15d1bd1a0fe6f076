// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"encoding/json"
	"errors"
	"strings"
)

// FeatureParameterTypes in a greeting means that the node accepts [Parameters] with types.
const FeatureParameterTypes = "parameter_types"

// Parameters are the values of $1, $2 and so on. They travel as a JSON array, or as a JSON object if
// they have types.
type Parameters struct {
	Values []json.RawMessage `json:"values"`
	// Types is nil, or says for each value what the JSON strings in it stand for: STRING, BYTES, F64,
	// DATETIME, DATE, TIME or INTERVAL. F64 and DECIMAL also give a type to numbers that are not written
	// as integers. An empty name leaves the type to the statement.
	Types []string `json:"types"`
}

// ParseParameters reads either form. An empty text has no values.
func ParseParameters(text string) (Parameters, error) {
	var p Parameters
	var err error
	if hasTypes(text) {
		err = json.Unmarshal([]byte(text), &p)
	} else if text != "" {
		err = json.Unmarshal([]byte(text), &p.Values)
	}
	if err != nil || hasTypes(text) && (p.Values == nil || len(p.Types) != len(p.Values)) {
		return Parameters{}, errors.New(`it is not a JSON array, or an object with equally many "values" and "types"`)
	}
	return p, nil
}

func hasTypes(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "{") }

// String returns the form that travels, which is empty without values. Each value must be valid JSON.
func (p Parameters) String() string {
	if len(p.Values) == 0 {
		return ""
	}
	var form any = p
	if strings.Join(p.Types, "") == "" {
		form = p.Values
	}
	text, _ := json.Marshal(form)
	return string(text)
}
