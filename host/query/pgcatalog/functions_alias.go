// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// aliasKinds has the objects that the values of each alias type stand for.
var aliasKinds = map[string]objectKind{
	"regclass": classObject, "regproc": functionObject, "regprocedure": functionObject, "regrole": roleObject,
	"regnamespace": schemaObject, "regtype": typeObject, "regoper": "operator", "regoperator": "operator",
}

// addAliasFunctions defines the conversions between names and the alias types. A cast calls those that
// end in "in" and "out".
func addAliasFunctions(t *functionTable) {
	for _, alias := range slices.Sorted(maps.Keys(aliasKinds)) {
		kind := aliasKinds[alias]
		t.add(alias+"in(text) "+alias, func(c *call) value {
			if oid, err := strconv.ParseUint(strings.TrimSpace(c.text(0)), 10, 32); err == nil {
				return int64(oid)
			}
			return c.mustFindObject(c.text(0), kind)
		})
		t.add(alias+"out(oid) text", func(c *call) value { return c.objectName(c.int(0), kind) })
		t.add("to_"+alias+"(text) "+alias, func(c *call) value { return nullIfZero(c.findObject(c.text(0), kind)) })
	}
	t.add("parse_ident(text) text[]", func(c *call) value {
		parts := splitQualified(c.text(0))
		if parts == nil {
			fail(fault.QueryOption, "the argument of parse_ident is not a valid name")
		}
		return textList(parts)
	})
}

var (
	// namePart matches a name with or without quotes, and the dot or the end after it.
	namePart     = regexp.MustCompile(`^\s*(?:"((?:[^"]|"")+)"|([^\s."]+))\s*(\.|$)`)
	typeModifier = regexp.MustCompile(`\([\d\s,]*\)`)
)

// splitQualified returns the parts of a name such as sales."Orders", or nil if it is not valid.
func splitQualified(text string) (parts []string) {
	for {
		match := namePart.FindStringSubmatch(text)
		if match == nil {
			return nil
		}
		parts = append(parts, strings.ReplaceAll(match[1], `""`, `"`)+strings.ToLower(match[2]))
		if match[3] == "" {
			return parts
		}
		text = text[len(match[0]):]
	}
}

// typeSynonyms has the spellings of types that are neither their name in pg_type nor their name in SQL.
var typeSynonyms = map[string]string{
	"int": "int4", "dec": "numeric", "decimal": "numeric", "float": "float8", "char": "bpchar", "char varying": "varchar",
}

// findType returns the type that a text such as "timestamp(3) with time zone[]" names, or nil.
func findType(text string) *pgType {
	text = strings.Join(strings.Fields(typeModifier.ReplaceAllString(text, " ")), " ")
	if element, isArray := strings.CutSuffix(text, "[]"); isArray {
		if t := findType(element); t != nil {
			return t.array
		}
		return nil
	}
	spelling := strings.ToLower(text)
	if synonym := typeSynonyms[spelling]; synonym != "" {
		return typesByName[synonym]
	}
	if i := slices.IndexFunc(allTypes, func(t *pgType) bool { return t.sqlName == spelling }); i >= 0 {
		return allTypes[i]
	}
	if parts := splitQualified(text); len(parts) == 1 || len(parts) == 2 && parts[0] == catalogSchema {
		return typesByName[parts[len(parts)-1]]
	}
	return nil
}

// findObject returns the OID of the object with a name, or 0.
func (x *Reader) findObject(text string, kind objectKind) int64 {
	if kind == typeObject {
		if t := findType(text); t != nil {
			return t.oid
		}
	}
	c := x.catalog()
	switch parts := splitQualified(text); {
	case len(parts) == 1:
		return c.search(kind, parts[0])
	case len(parts) == 2, len(parts) == 3 && parts[0] == x.session.Database:
		return c.oidOf(kind, parts[len(parts)-2], parts[len(parts)-1])
	}
	return 0
}

func (x *Reader) mustFindObject(text string, kind objectKind) int64 {
	oid := x.findObject(text, kind)
	if oid == 0 && text != "-" {
		codes := map[objectKind]fault.Code{
			classObject: fault.QueryRelation, functionObject: fault.QueryFunction, schemaObject: fault.QuerySchema,
		}
		fail(cmp.Or(codes[kind], fault.QuerySetting), "%s %.200q does not exist", kind, text)
	}
	return oid
}

// objectName returns the text of a value of an alias type.
func (x *Reader) objectName(oid int64, kind objectKind) string {
	if t := x.typeWithOID(oid); t != nil && kind == typeObject {
		return t.sqlName
	}
	switch o := x.catalog().byOID[oid]; {
	case oid == 0:
		return "-"
	case o == nil || o.kind != kind:
		return strconv.FormatInt(oid, 10)
	default:
		return x.catalog().shortName(o)
	}
}
