// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"strings"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"
)

// ambiguity is how much of a value relaxed Extended JSON may lose.
type ambiguity int

const (
	unambiguous ambiguity = iota
	// hasSmallLong means that a long would be read as an int.
	hasSmallLong
	// mayLackJSON means that Extended JSON may have no text for the value. An example is an
	// object with a field named $date.
	mayLackJSON
)

func ambiguityOf(v bsoncore.Value) (found ambiguity) {
	switch v.Type {
	case bsoncore.TypeNull, bsoncore.TypeInt32, bsoncore.TypeDouble, bsoncore.TypeBoolean, bsoncore.TypeObjectID,
		bsoncore.TypeDateTime:
	case bsoncore.TypeInt64:
		if fitsInt32(v.Int64()) {
			return hasSmallLong
		}
	case bsoncore.TypeString:
		if !utf8.Valid(v.Data[4:]) {
			return mayLackJSON
		}
	case bsoncore.TypeEmbeddedDocument, bsoncore.TypeArray:
		for name, value := range fieldsOf(v.Data) {
			if bytes.HasPrefix(name, []byte("$")) || !utf8.Valid(name) {
				return mayLackJSON
			}
			found = max(found, ambiguityOf(value))
		}
	default:
		return mayLackJSON
	}
	return found
}

// rawPrefix starts the JSON of a value that has no Extended JSON. The byte of its type and its BSON
// follow in base64.
const rawPrefix = `{"$bson":"`

// appendExact appends JSON from which parseExact restores a value with its type. That is relaxed
// Extended JSON, but with $numberLong for a small long.
func appendExact(dst []byte, v bsoncore.Value) []byte {
	start := len(dst)
	dst = appendExtended(dst, v, true)
	if ambiguityOf(v) != mayLackJSON {
		return dst
	}
	parsed, ok := parseExact(string(dst[start:]))
	if ok && parsed.Equal(v) {
		return dst
	}
	dst = append(dst[:start], rawPrefix...)
	dst = base64.StdEncoding.AppendEncode(dst, append([]byte{byte(v.Type)}, v.Data...))
	return append(dst, `"}`...)
}

func parseExact(text string) (_ bsoncore.Value, ok bool) {
	encoded, isRaw := strings.CutPrefix(text, rawPrefix)
	if !isRaw {
		return parseExtended(text)
	}
	raw, err := base64.StdEncoding.DecodeString(strings.TrimSuffix(encoded, `"}`))
	if err != nil || len(raw) == 0 {
		return bsoncore.Value{}, false
	}
	v, rest, ok := bsoncore.ReadValue(raw[1:], bsoncore.Type(raw[0]))
	return v, ok && len(rest) == 0 && isWellFormed(v)
}

// isWellFormed checks the parts of a value that this package reads without checking their lengths.
func isWellFormed(v bsoncore.Value) bool {
	switch v.Type {
	case bsoncore.TypeString:
		_, ok := v.StringValueOK()
		return ok && len(v.Data) > 4
	case bsoncore.TypeBinary:
		_, _, ok := v.BinaryOK()
		return ok
	case bsoncore.TypeEmbeddedDocument, bsoncore.TypeArray:
		if bsoncore.Document(v.Data).Validate() != nil {
			return false
		}
		for _, value := range fieldsOf(v.Data) {
			if !isWellFormed(value) {
				return false
			}
		}
	}
	return true
}

// parseExtended reads one value in Extended JSON.
func parseExtended(text string) (_ bsoncore.Value, ok bool) {
	var wrapped bson.Raw
	if !json.Valid([]byte(text)) || bson.UnmarshalExtJSON([]byte(`{"v":`+text+`}`), false, &wrapped) != nil {
		return bsoncore.Value{}, false
	}
	v, err := bsoncore.Document(wrapped).LookupErr("v")
	return v, err == nil
}

var errExtra = errors.New("the column _extra is not an object in Extended JSON")

// parseExtra returns the fields in a value of the column _extra.
func parseExtra(text string) (fields bson.D, _ error) {
	decoder := jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowDuplicateNames(true))
	first, err := decoder.ReadToken()
	if err != nil || first.Kind() != '{' {
		return nil, errExtra
	}
	for decoder.PeekKind() != '}' {
		token, err := decoder.ReadToken()
		if err != nil {
			return nil, errExtra
		}
		name := token.String()
		member, err := decoder.ReadValue()
		value, ok := parseExact(string(member))
		if err != nil || !ok {
			return nil, errExtra
		}
		fields = append(fields, bson.E{Key: name, Value: rawValue(value)})
	}
	return fields, nil
}
