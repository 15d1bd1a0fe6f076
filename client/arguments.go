// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"database/sql/driver"
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/wire"
)

// encodeArguments returns the text of [wire.Parameters]. libnervix, whose callers write the JSON
// themselves, passes such a value as the only argument.
func encodeArguments(arguments []any) (string, *Error) {
	var parameters wire.Parameters
	for i, argument := range arguments {
		if encoded, ok := argument.(wire.Parameters); ok && len(arguments) == 1 {
			return encoded.String(), nil
		}
		value, typeName, err := encodeArgument(argument)
		if err != nil {
			return "", failure(ErrArgument, fmt.Sprintf("the value of $%d cannot be sent", i+1), err)
		}
		parameters.Values = append(parameters.Values, value)
		parameters.Types = append(parameters.Types, typeName)
	}
	return parameters.String(), nil
}

// encodeArgument returns the JSON of an argument, and its entry in [wire.Parameters.Types].
func encodeArgument(argument any) (value json.RawMessage, typeName string, err error) {
	// Types such as sql.NullString would otherwise be sent as objects.
	valuer, isValuer := argument.(driver.Valuer)
	if isValuer && !hasOwnJSON(argument) && reflect.Indirect(reflect.ValueOf(argument)).Kind() == reflect.Struct {
		argument, err = valuer.Value()
		if err != nil {
			return nil, "", err
		}
	}
	if instant, ok := argument.(time.Time); ok {
		if _, offset := instant.Zone(); offset%60 != 0 { // RFC 3339 would drop the seconds of the offset
			argument = instant.UTC()
		}
	}
	if f, ok := argument.(float64); ok && (math.IsNaN(f) || math.IsInf(f, 0)) {
		argument = Double(f)
	}
	value, err = json.Marshal(argument)
	if err != nil {
		return nil, "", err
	}
	// Marshal writes the replacement character in place of invalid bytes, but valid text may have it too.
	if bytes.ContainsRune(value, utf8.RuneError) && !hasOwnJSON(argument) {
		_, err := jsonv2.Marshal(argument, json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))
		if err != nil {
			return nil, "", errors.New("it is not UTF-8; pass []byte")
		}
	}
	return value, statedType(reflect.ValueOf(argument)), nil
}

// hasOwnJSON reports whether json.Marshal leaves the form of a value to its type.
func hasOwnJSON(value any) bool {
	switch value.(type) {
	case json.Marshaler, encoding.TextMarshaler, json.Number:
		return true
	}
	return false
}

// statedType returns the name of the type that the JSON strings and typed values of a scalar or list
// stand for. It is empty if there are none, or if they differ. The value must have no cycle.
func statedType(v reflect.Value) string {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	switch {
	case !v.IsValid():
		return ""
	case v.Type() == reflect.TypeFor[time.Time]():
		return types.Datetime.String()
	case v.Type().Implements(reflect.TypeFor[typedValue]()):
		return v.Interface().(typedValue).sqlType().String()
	case hasOwnJSON(v.Interface()), v.CanAddr() && hasOwnJSON(v.Addr().Interface()):
		return ""
	case v.Kind() == reflect.String:
		return types.String.String()
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return types.Bytes.String()
	case v.Kind() != reflect.Slice && v.Kind() != reflect.Array:
		return ""
	}
	common := ""
	for i := range v.Len() {
		switch name := statedType(v.Index(i)); {
		case common == "":
			common = name
		case name != "" && name != common:
			return ""
		}
	}
	return common
}

// parametersFor returns encoded parameters in a form that the node of a session reads.
func parametersFor(s *session, text string) string {
	if slices.Contains(s.node.Features, wire.FeatureParameterTypes) {
		return text
	}
	parameters, err := wire.ParseParameters(text)
	if err != nil || parameters.Types == nil {
		return text // the node reports what is wrong with it
	}
	return wire.Parameters{Values: parameters.Values}.String()
}
