// SPDX-License-Identifier: Apache-2.0

package astutil

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// normalized returns a part of a definition without the details of spelling that do not affect its
// meaning, such as the unit of a duration or the order of options. It returns nil if the type has
// none.
func normalized(part any) any {
	switch v := part.(type) {
	case ast.Duration:
		return ast.Duration{NS: v.NS}
	case ast.Size:
		return ast.Size{Bytes: v.Bytes}
	case ast.Literal:
		if v.Kind == ast.LiteralFloat {
			// The spelling matters only if it has digits that a DECIMAL keeps and an F64 does not.
			v.Text = strings.Trim(v.Text, "0")
			if len(v.Text) <= len(".")+15 {
				v.Text = ""
			}
		}
		return v
	case ast.Map:
		return ast.Map{Entries: sortedBy(v.Entries, func(e ast.MapEntry) string { return e.Key.Value })}
	case ast.MapEntry: // connectors get every value as a string
		return ast.MapEntry{Key: v.Key, Value: &ast.Literal{Text: v.Text()}}
	case ast.Connection:
		// A short form with a client is an abbreviation of PLUGIN.
		if !v.Inline() && v.Form != ast.ClientEndpoint && v.Form != ast.ClientRows {
			v.Form = ""
		}
		return v
	case ast.Values:
		return ast.Values{Entries: sortedBy(v.Entries, func(e ast.Value) string { return e.Key.Value })}
	case ast.CreateVhost:
		hosts := make([]ast.Text, len(v.Hosts))
		for i, host := range v.Hosts {
			hosts[i].Value = ast.HostName(host.Value)
		}
		v.Hosts = sortedBy(hosts, func(host ast.Text) string { return host.Value })
		return v
	case ast.Inherit:
		v.Except = sortedBy(v.Except, func(f ast.Ident) ident.Name { return f.Name })
		v.Fields = sortedBy(v.Fields, func(f ast.InheritField) ident.Name { return f.Field.Name })
		return v
	case ast.WireCodec:
		v.Encode = sortedBy(v.Encode, func(e ast.FieldEncoding) ident.Name { return e.Field.Name })
		return v
	case ast.ParquetCodec:
		v.Paths = sortedBy(v.Paths, func(p ast.FieldPath) ident.Name { return p.Field.Name })
		v.Encode = sortedBy(v.Encode, func(e ast.FieldEncoding) ident.Name { return e.Field.Name })
		return v
	case ast.ProtobufCodec:
		v.Descriptors = "" // they follow from the rest
		v.Paths = sortedBy(v.Paths, func(p ast.FieldPath) ident.Name { return p.Field.Name })
		v.Encode = sortedBy(v.Encode, func(e ast.FieldEncoding) ident.Name { return e.Field.Name })
		return v
	}
	return nil
}

func sortedBy[T any, K cmp.Ordered](list []T, key func(T) K) []T {
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}
