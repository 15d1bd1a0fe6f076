// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	register("Blobs, encodings and hashes", []function{
		{"encode(s VARCHAR)", kernel("bytes_from_utf8"), "The UTF-8 of s.", `encode('é') = '\xC3\xA9'::BLOB`},
		{"decode(b BLOB, [mode VARCHAR])", fallible("sql_decode"),
			"The text whose UTF-8 is b. Invalid bytes fail, unless the mode is `replace` or `ignore`.",
			`decode('\xC3\xA9'::BLOB) = 'é'`},
		{"octet_length(b BLOB)", kernel("octet_length"), "The number of bytes.", `octet_length('\xCA\xFE'::BLOB) = 2`},
		{"repeat(b BLOB, n BIGINT)", fallible("sql_repeat_blob"), "b repeated n times.", "repeat('a'::BLOB, 2) = 'aa'"},
		{"hex|to_hex(x BINARY)", onBytes("sql_hex"), "Two hexadecimal digits for each byte.", "hex('Ok') = '4F6B'"},
		{"hex|to_hex(n INTEGER)", hexOfInteger, "n in hexadecimal.", "hex(255) = 'FF'"},
		{"unhex|from_hex(s VARCHAR)", fallible("sql_unhex"), "The bytes that hexadecimal digits spell.", "unhex('4F6b') = 'Ok'"},
		{"bin|to_binary(x BINARY)", onBytes("sql_bin"), "Eight binary digits for each byte.", "bin('A') = '01000001'"},
		{"bin|to_binary(n INTEGER)", kernel("sql_bin"), "n in binary.", "bin(5) = '101'"},
		{"unbin|from_binary(s VARCHAR)", fallible("sql_unbin"), "The bytes that binary digits spell.", "unbin('1000001') = 'A'"},
		{"to_base64|base64(b BLOB)", kernel("base64_encode"), "b in base64.", "to_base64(encode('Ok')) = 'T2s='"},
		{"from_base64(s VARCHAR)", fallible("sql_from_base64"), "The bytes that base64 spells.", "from_base64('T2s=') = 'Ok'"},
		{"url_encode(s VARCHAR)", kernel("url_encode"), "s escaped as a part of a URL.", "url_encode('a/b') = 'a%2Fb'"},
		{"url_decode(s VARCHAR)", fallible("sql_url_decode"), "s with its escapes decoded.", "url_decode('a%2Fb') = 'a/b'"},
		{"md5(x BINARY)", onBytes("sql_md5"), "The MD5 digest in hexadecimal.", "md5('abc') LIKE '90015098%'"},
		{"md5_number_upper(x BINARY)", onBytes("sql_md5_number_upper"),
			"The first half of the MD5 digest as a number.", "md5_number_upper('abc') % 256 = 144"},
		{"md5_number_lower(x BINARY)", onBytes("sql_md5_number_lower"),
			"The second half of the MD5 digest as a number.", "md5_number_lower('abc') % 256 = 214"},
		{"sha1(x BINARY)", onBytes("sql_sha1"), "The SHA-1 digest in hexadecimal.", "sha1('abc') LIKE 'a9993e36%'"},
		{"sha256(x BINARY)", sha256Text, "The SHA-256 digest in hexadecimal.", "sha256('abc') LIKE 'ba7816bf%'"},
		{"uuid|uuidv4|gen_random_uuid()", kernel("uuid_v4"), "A random UUID, as text.", "uuid() != uuid()"},
		{"uuidv7()", kernel("uuid_v7"), "A UUID that begins with the current time.", "uuid_extract_version(uuidv7()) = 7"},
		{"uuid_extract_version(id VARCHAR)", uuidVersion, "The version of a UUID.", "uuid_extract_version(uuid()) = 4"},
	})
}

var uuidType = plan.Type{Type: stringType, Logical: plan.UUID}

// encoded returns a BLOB unchanged, and the UTF-8 of a text.
func (b *Builder) encoded(x *plan.Expr) *plan.Expr {
	if x.Is(types.Bytes) {
		return x
	}
	return b.Function("encode", x)
}

// onBytes builds a call of a kernel that takes one BLOB.
func onBytes(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.SafeCall(name, b.encoded(args[0])) }
}

func hexOfInteger(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.SafeCall("upper", b.SafeCall("to_hex", b.widen(args[0])))
}

func sha256Text(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.SafeCall("hex_encode", b.SafeCall("sha256", b.encoded(args[0])))
}

func uuidVersion(b *Builder, args []*plan.Expr) *plan.Expr {
	digit := b.SafeCall("substr", b.Cast(args[0], uuidType), plan.Integer(15), plan.Integer(1))
	return b.SafeCall("strpos", plan.String("123456789abcdef"), digit)
}
