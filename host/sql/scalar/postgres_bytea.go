// SPDX-License-Identifier: Apache-2.0

package scalar

import "github.com/nervix-go/nervix/host/sql/plan"

func init() {
	registerPostgres([]pgFunction{
		{"btrim(bytea, bytea) bytea", toBytes(bytesKernel("trim_bytes", "both"))},
		{"ltrim(bytea, bytea) bytea", toBytes(bytesKernel("trim_bytes", "leading"))},
		{"rtrim(bytea, bytea) bytea", toBytes(bytesKernel("trim_bytes", "trailing"))},
		{"overlay(bytea, bytea, int4) bytea", computedOnce(pgOverlay)},
		{"overlay(bytea, bytea, int4, int4) bytea", computedOnce(pgOverlay)},
		{"get_byte(bytea, int4) int4", bytesKernel("get_bits", "byte")},
		{"get_bit(bytea, int8) int4", bytesKernel("get_bits", "bit")},
		{"set_byte(bytea, int4, int4) bytea", toBytes(bytesKernel("set_bits", "byte"))},
		{"set_bit(bytea, int8, int4) bytea", toBytes(bytesKernel("set_bits", "bit"))},
		{"bit_count(bytea) int8", bytesKernel("count_bits")},
		{"float4send(float4) bytea", toBytes(pgKernel("float_bytes", "float4"))},
		{"float8send(float8) bytea", toBytes(pgKernel("float_bytes", "float8"))},
	})
}

// bytesKernel is pgKernel for a function that takes each bytea as hexadecimal digits.
func bytesKernel(name string, constants ...string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		for i, x := range args {
			if pgTypeOf(x.Type) == "bytea" {
				args[i] = b.SafeCall("hex_encode", x)
			}
		}
		return pgKernel(name, constants...)(b, args)
	}
}

// toBytes decodes the hexadecimal digits that build returns.
func toBytes(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.SafeCall("hex_decode", build(b, args)) }
}
