// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"slices"
	"strings"
)

// Reserved lists, in ascending order, the words that cannot name a column or table without quotes.
var Reserved = strings.Fields(`
	all analyse analyze and any array as asc asymmetric authorization binary both case cast check collate
	collation column concurrently constraint create cross current_catalog current_date current_role
	current_schema current_time current_timestamp current_user default deferrable desc distinct do else end
	except false fetch for foreign freeze from full grant group having ilike in initially inner intersect into
	is isnull join lateral leading left like limit localtime localtimestamp natural not notnull null offset on
	only or order outer overlaps placing primary references returning right select session_user similar some
	symmetric table tablesample then to trailing true union unique user using variadic verbose when where
	window with`)

// restricted lists, in ascending order, the other words that PostgreSQL quotes when it prints a name.
var restricted = strings.Fields(`
	between bigint bit boolean char character coalesce dec decimal exists extract float greatest grouping inout
	int integer interval least national nchar none normalize nullif numeric out overlay position precision real
	row setof smallint substring time timestamp treat trim values varchar xmlattributes xmlconcat xmlelement
	xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable`)

func listed(words []string, word string) bool {
	_, found := slices.BinarySearch(words, word)
	return found
}

// IsReserved reports whether Reserved has a lower-case word.
func IsReserved(word string) bool { return listed(Reserved, word) }

func quoteIdentifier(c *Call) (string, error) { return QuoteName(c.Args[0]), nil }

// QuoteName returns a name as SQL, with quotes if it needs them.
func QuoteName(name string) string {
	plain := name != "" && name[0] > '9' && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz_0123456789") == ""
	if plain && !IsReserved(name) && !listed(restricted, name) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
