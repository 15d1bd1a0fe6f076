// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"encoding/hex"
	"strconv"
	"strings"
	"unicode/utf8"

	whatwg "github.com/nlnwa/whatwg-url/url"
)

// MaxURLBytes is the length of the longest URL. Converting an international host name takes more than
// linear time, so its length has a lower limit.
const (
	MaxURLBytes  = 1 << 20
	maxHostBytes = 4 << 10
)

var (
	notURL     = &Defect{Unparsable: true, Text: "the string is not an absolute URL; test it with is_url"}
	urlTooLong = &Defect{Overflow: true, Text: "the URL is longer than 1 MiB, or its user and host are longer than 4 KiB"}
	badEscape  = &Defect{Unparsable: true, Text: "a `%` is not followed by two hexadecimal digits"}
	badDecoded = &Defect{Unparsable: true, Text: "the percent-encoded bytes are not valid UTF-8"}
)

// urlParts holds the components of a URL as the WHATWG standard serializes them. A missing query or
// fragment is nil; an empty one is not.
type urlParts struct {
	scheme, host, port, path, query, fragment []byte
}

func parseURL(s []byte) (urlParts, *Defect) {
	if len(s) > MaxURLBytes || authorityLength(s) > maxHostBytes {
		return urlParts{}, urlTooLong
	}
	if u, ok := splitPlainURL(s); ok {
		return u, nil
	}
	return normalizeURL(s)
}

// authorityLength returns an upper bound on the length of the user, host and port of a URL.
func authorityLength(s []byte) int {
	scheme, rest, _ := bytes.Cut(s, []byte(":"))
	if len(rest) <= maxHostBytes || bytes.EqualFold(scheme, []byte("data")) {
		return 0
	}
	rest = bytes.TrimLeft(rest, "/\\\t\r\n")
	if end := bytes.IndexAny(rest, "/?#"); end >= 0 {
		return end
	}
	return len(rest)
}

func normalizeURL(s []byte) (urlParts, *Defect) {
	parsed, err := whatwg.Parse(string(s))
	if err != nil {
		return urlParts{}, notURL
	}
	u := urlParts{
		scheme: []byte(parsed.Scheme()), host: []byte(strings.Trim(parsed.Hostname(), "[]")),
		port: []byte(parsed.Port()), path: []byte(parsed.Pathname()),
	}
	// Only the serialization distinguishes an empty component from a missing one.
	rest, fragment, found := bytes.Cut([]byte(parsed.Href(false)), []byte("#"))
	if found {
		u.fragment = fragment
	}
	if _, query, found := bytes.Cut(rest, []byte("?")); found {
		u.query = query
	}
	return u, nil
}

// splitPlainURL handles the http and https URLs that normalization would not change, without
// allocating. Most URLs in logs are of this kind.
func splitPlainURL(s []byte) (u urlParts, ok bool) {
	scheme, rest, _ := bytes.Cut(s, []byte("://"))
	if string(scheme) != "http" && string(scheme) != "https" {
		return u, false
	}
	u.scheme = scheme
	label, end := 0, 0
	for ; end < len(rest) && rest[end] != '/' && rest[end] != '?' && rest[end] != '#'; end++ {
		switch c := rest[end]; {
		case c == '.' && end > label:
			label = end + 1
		case c == '-' && end > label && rest[end-1] != '-': // "--" may start an international label
		case c < '0' || c > '9' && c < 'a' || c > 'z':
			return u, false
		}
	}
	if label == end || rest[label] < 'a' { // a numeric last label makes the host an IPv4 address
		return u, false
	}
	u.host, rest = rest[:end], rest[end:]
	for _, c := range rest {
		if c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '<' || c == '>' || c == '\\' || c == '^' ||
			c == '`' || c == '{' || c == '}' {
			return u, false
		}
	}
	if before, fragment, found := bytes.Cut(rest, []byte("#")); found {
		rest, u.fragment = before, fragment
	}
	if before, query, found := bytes.Cut(rest, []byte("?")); found {
		rest, u.query = before, query
	}
	if u.path = rest; len(rest) == 0 {
		u.path = s[len(scheme)+1:][:1] // a slash
	}
	return u, !bytes.Contains(rest, []byte("/.")) && !bytes.Contains(rest, []byte("/%2"))
}

func (r *Row) url(s []byte) (u urlParts) {
	r.Spend(16 * len(s))
	u, r.Defect = parseURL(s)
	return u
}

// optional returns a component, and makes the row null if there is none.
func (r *Row) optional(component []byte) []byte {
	if component == nil && r.Defect == nil {
		r.Defect = Null
	}
	return component
}

// IsURL reports whether the other URL functions accept s.
func IsURL(s []byte) bool {
	_, defect := parseURL(s)
	return defect == nil
}

// URLScheme returns the scheme in lower case.
func URLScheme(r *Row, s []byte) []byte { return r.url(s).scheme }

// URLHost returns the host. An empty host is null.
func URLHost(r *Row, s []byte) []byte {
	if host := r.url(s).host; len(host) > 0 {
		return host
	}
	return r.optional(nil)
}

// URLPort returns the port, or the default of the scheme.
func URLPort(r *Row, s []byte) int64 {
	u := r.url(s)
	if len(u.port) > 0 {
		port, _ := strconv.ParseInt(string(u.port), 10, 64) // the parser validated it
		return port
	}
	switch string(u.scheme) {
	case "http", "ws":
		return 80
	case "https", "wss":
		return 443
	case "ftp":
		return 21
	}
	r.optional(nil)
	return 0
}

// URLPath returns the path, percent-encoded.
func URLPath(r *Row, s []byte) []byte { return r.url(s).path }

// URLQuery returns the query without its question mark.
func URLQuery(r *Row, s []byte) []byte { return r.optional(r.url(s).query) }

// URLFragment returns the fragment without its number sign.
func URLFragment(r *Row, s []byte) []byte { return r.optional(r.url(s).fragment) }

// URLQueryValue writes the first value of a query parameter.
func URLQueryValue(r *Row, s, name []byte) {
	query := r.url(s).query
	if _, found := r.nextParameter(query, name); !found {
		r.optional(nil)
	}
}

// URLQueryValues adds each value of a query parameter as an item.
func URLQueryValues(r *Row, s, name []byte) {
	for query, found := r.url(s).query, true; found && r.Defect == nil; {
		if query, found = r.nextParameter(query, name); found {
			r.Ends = append(r.Ends, len(r.Text))
		}
	}
}

// nextParameter writes the decoded value of the first parameter with a name, and returns the rest of
// the query. Other parameters may be malformed.
func (r *Row) nextParameter(query, name []byte) (rest []byte, found bool) {
	for start := len(r.Text); len(query) > 0; {
		var pair []byte
		pair, query, _ = bytes.Cut(query, []byte("&"))
		key, value, _ := bytes.Cut(pair, []byte("="))
		decoded, _ := unescape(r.Text, key, true)
		if r.Text = decoded[:start]; len(pair) > 0 && bytes.Equal(decoded[start:], name) {
			// As in browsers, a stray percent sign in a form stands for itself.
			if r.Text, _ = unescape(r.Text, value, true); !utf8.Valid(r.Text[start:]) {
				r.Defect = badDecoded
			}
			return query, true
		}
	}
	return nil, false
}

// URLEncode writes s with every byte percent-encoded that RFC 3986 does not list as unreserved.
func URLEncode(r *Row, s []byte) {
	const digits = "0123456789ABCDEF"
	for _, c := range s {
		if cap(r.Text)-len(r.Text) < len("%00") {
			if !r.Fits(1) {
				return
			}
			r.Grow(len("%00"))
		}
		switch {
		case 'a' <= c|0x20 && c|0x20 <= 'z', '0' <= c && c <= '9', c == '-', c == '.', c == '_', c == '~':
			r.Text = append(r.Text, c)
		default:
			r.Text = append(r.Text, '%', digits[c>>4], digits[c&15])
		}
	}
}

// URLDecode writes s with its percent escapes decoded.
func URLDecode(r *Row, s []byte) {
	r.Grow(len(s))
	var ok bool
	if r.Text, ok = unescape(r.Text, s, false); !ok {
		r.Defect = badEscape
	} else if !utf8.Valid(r.Text) {
		r.Defect = badDecoded
	}
}

// unescape appends s with its escapes decoded, and reports whether all of them were well formed.
func unescape(dst, s []byte, plusIsSpace bool) (_ []byte, ok bool) {
	ok = true
	for i := 0; i < len(s); i++ {
		c := [1]byte{s[i]}
		switch {
		case s[i] == '+' && plusIsSpace:
			c[0] = ' '
		case s[i] == '%':
			if n, _ := hex.Decode(c[:], s[i+1:min(i+3, len(s))]); n == 1 {
				i += 2
			} else {
				ok = false
			}
		}
		dst = append(dst, c[0])
	}
	return dst, ok
}
