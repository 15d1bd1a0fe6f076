// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/hex"
	"encoding/json/jsontext"
	"strings"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/x/bsonx/bsoncore"
)

// textOf returns what a VARCHAR shows of a value.
func textOf(v bsoncore.Value) []byte { return unquote(appendColumn(nil, v)) }

// unquote returns the content of a JSON string, or any other JSON as it is.
func unquote(json []byte) []byte {
	if len(json) == 0 || json[0] != '"' {
		return json
	}
	text, _ := jsontext.AppendUnquote([]byte{}, json) // this package has quoted it
	return text
}

// parseText returns the value for which the text of a column most likely stands.
func (t *columnType) parseText(text string) bsoncore.Value {
	const objectIDLength, uuidLength = 24, 36
	switch {
	case t.source == typeString:
	case t.source == typeDecimal:
		number, err := bson.ParseDecimal128(text)
		if err == nil {
			high, low := number.GetBytes()
			return bsoncore.Value{Type: bsoncore.TypeDecimal128, Data: bsoncore.AppendDecimal128(nil, high, low)}
		}
	case len(text) == objectIDLength && isHex(text):
		id, _ := hex.DecodeString(text)
		return bsoncore.Value{Type: bsoncore.TypeObjectID, Data: id}
	case len(text) == uuidLength && strings.Count(text, "-") == 4 && isHex(strings.ReplaceAll(text, "-", "")):
		id, _ := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
		return bsoncore.Value{Type: bsoncore.TypeBinary, Data: bsoncore.AppendBinary(nil, bson.TypeBinaryUUID, id)}
	default:
		v, ok := parseExtended(text)
		if ok && v.Type != bsoncore.TypeString {
			return v
		}
	}
	return stringValue(text)
}

// surelyRestoresText reports without parsing that parseText returns a value for its text. It covers
// the usual values of each type.
func (t *columnType) surelyRestoresText(v bsoncore.Value) bool {
	if t.source == typeString {
		return v.Type == bsoncore.TypeString && utf8.Valid(v.Data[4:])
	}
	if t.source == typeDecimal {
		return false
	}
	kind := kindOf(v)
	return kind&(kindObjectID|kindUUID) != 0 || kind == kindJSON && ambiguityOf(v) == unambiguous
}

func isHex(text string) bool { return strings.Trim(text, "0123456789abcdef") == "" }

func stringValue(text string) bsoncore.Value {
	return bsoncore.Value{Type: bsoncore.TypeString, Data: bsoncore.AppendString(nil, text)}
}

// wrappedKeyPrefix starts the text of an _id whose plain text would stand for another.
const wrappedKeyPrefix = `{"_id":`

// keyText returns a text that no other _id has. A delete has only that text, so unlike the text of
// another column, it cannot rely on _extra.
//
// It is the plain text if parseText reverses that, and otherwise a JSON object with the _id:
//
//	_id              in a column of strings       in any other VARCHAR
//	"1"              1                            {"_id":"1"}
//	1                {"_id":1}                    1
//	ObjectId("ab…")  {"_id":{"$oid":"ab…"}}       ab…
//
// If the column is no VARCHAR, the text is always such an object. It then names an _id that does
// not fit, so that a repair can delete it.
func (t *columnType) keyText(id bsoncore.Value) []byte {
	id = canonicalID(id)
	if t.isText() {
		var text []byte
		if kindOf(id)&(kindObjectID|kindUUID|kindString) != 0 {
			text = textOf(id)
		} else {
			text = appendExtended(nil, id, false)
		}
		isWrapped := bytes.HasPrefix(text, []byte(wrappedKeyPrefix))
		if !isWrapped && (t.surelyRestoresText(id) || t.parseText(string(text)).Equal(id)) {
			return text
		}
	}
	return append(appendExact([]byte(wrappedKeyPrefix), id), '}')
}

// parseKey reverses keyText.
//
// A text that keyText cannot return is taken as a string. The guessed key of an empty collection leaves
// such texts when it becomes a column of strings. Their deletes must miss the documents, which
// have been written under their new texts by then.
func (t *columnType) parseKey(text string) bsoncore.Value {
	id, ok := t.parseText(text), true
	if inner, isWrapped := strings.CutPrefix(text, wrappedKeyPrefix); isWrapped {
		id, ok = parseExact(strings.TrimSuffix(inner, "}"))
	}
	if !ok || string(t.keyText(id)) != text {
		return stringValue(text)
	}
	return id
}

// canonicalID returns the same value for the integers that the server takes for one _id, such as 1 and 1.0.
func canonicalID(id bsoncore.Value) bsoncore.Value {
	n, isInteger := integerOf(id)
	switch {
	case !isInteger:
		return id
	case fitsInt32(n):
		return bsoncore.Value{Type: bsoncore.TypeInt32, Data: bsoncore.AppendInt32(nil, int32(n))}
	}
	return bsoncore.Value{Type: bsoncore.TypeInt64, Data: bsoncore.AppendInt64(nil, n)}
}

// keyKindOf is kindOf for an _id. A key cannot become null, so the rare kinds get a VARCHAR.
func keyKindOf(id bsoncore.Value) kindSet {
	kind := kindOf(id)
	if _, isInteger := integerOf(id); isInteger && kind == kindDouble {
		return kindInt
	}
	const ordinary = kindObjectID | kindUUID | kindString | kindInt | kindLong | kindWideLong
	if kind&ordinary != 0 || kind == kindDate && fitsTimestamp(id.DateTime()) {
		return kind
	}
	return kindJSON
}
