// SPDX-License-Identifier: Apache-2.0

// Package complete suggests keywords and names at a position in NSPL text, and classifies tokens
// for syntax highlighting. The shell and the web console both use it.
//
// The parser reports what may follow the text before the cursor. A Catalog supplies the names, and
// the statements earlier in the text add and remove some.
package complete

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// MaxPage is the largest and the default number of candidates in a result.
const MaxPage = 100

// The statuses of a result.
const (
	// Ready with no candidates means that nothing matches.
	Ready = "ready"
	// MissingContext means that a name is expected, but there is no domain that the user may read.
	// The result still has the keywords.
	MissingContext = "missing_context"
	// StaleContext means that the request or the candidates differ from those of the previous page.
	StaleContext = "stale_context"
	// LookupFailed means that the catalog could not be read.
	LookupFailed = "lookup_failed"
)

// The kinds of candidates, besides the kinds of objects in lower case.
const (
	KindKeyword  = "keyword"
	KindSign     = "sign"
	KindType     = "type"
	KindField    = "field"
	KindFunction = "function"
	// KindPath marks the contents of a string that names a local path. The client completes it.
	KindPath = "path"
)

// Catalog has the names that one user may read.
type Catalog interface {
	// Names returns the objects of a kind. The domain is empty for domains, users and nodes. The
	// status is Ready, MissingContext or LookupFailed.
	Names(domain ident.Domain, kind ident.Kind) (names iter.Seq[ident.Name], status string)
	// Find returns a definition, or nil.
	Find(ident.Ref) ast.Definition
	// Functions returns the names of the built-in functions.
	Functions() []string
	// SQLFunctions returns the names of the functions that queries can call.
	SQLFunctions() []string
	// Revision returns a value that changes whenever the definitions of a domain do.
	Revision(ident.Domain) string
}

// Request asks for the candidates at a position.
type Request struct {
	Text string `json:"text"`
	// Cursor is a byte offset on a character boundary.
	Cursor int `json:"cursor"`
	// Domain applies until the text has a USE statement.
	Domain string `json:"domain,omitempty"`
	// Limit is the page size. Zero means MaxPage.
	Limit        int    `json:"limit,omitempty"`
	Continuation string `json:"continuation,omitempty"`
}

// Result is one page of candidates.
type Result struct {
	Status     string      `json:"status"`
	Candidates []Candidate `json:"candidates"`
	// Continuation requests the next page. It is empty on the last one.
	Continuation string `json:"continuation"`
}

// Candidate is one way to continue the text.
type Candidate struct {
	Label string `json:"label"`
	Kind  string `json:"kind"`
	Edit  Edit   `json:"edit"`
}

// Edit replaces Length bytes at Offset of the request's text.
type Edit struct {
	Offset int    `json:"offset"`
	Length int    `json:"length"`
	Text   string `json:"text"`
}

func invalid(format string, args ...any) error {
	return fault.New(fault.ArgumentInvalid, "complete", ident.Ref{}, fmt.Sprintf(format, args...), nil)
}

// Suggest returns the candidates that begin with the word before the cursor: names first, then
// keywords, functions and signs. Each edit replaces the whole word at the cursor. If catalog is nil,
// only the names that the text defines are known. The error has the code fault.ArgumentInvalid.
func Suggest(r Request, catalog Catalog) (Result, error) {
	switch {
	case !utf8.ValidString(r.Text):
		return Result{}, invalid("the text is not valid UTF-8")
	case r.Cursor < 0 || r.Cursor > len(r.Text):
		return Result{}, invalid("the cursor %d is outside the text, which has %d bytes", r.Cursor, len(r.Text))
	case r.Cursor < len(r.Text) && !utf8.RuneStart(r.Text[r.Cursor]):
		return Result{}, invalid("the cursor %d is inside a character; it counts UTF-8 bytes", r.Cursor)
	}
	s := newScope(catalog, r.Domain)
	start := statementStart(r.Text[:r.Cursor])
	s.apply(r.Text[:start])
	all := s.candidates(r.Text, start, r.Cursor)
	state := fmt.Sprint(r.Cursor, " ", r.Domain, " ", s.revision(), " ", r.Text)
	list, next, err := page(all, func(c Candidate) string { return c.Label }, state, r.Limit, r.Continuation)
	if list == nil {
		return Result{Status: StaleContext, Candidates: []Candidate{}}, err
	}
	return Result{s.status, list, next}, nil
}

// page returns one page of all, or nil if the continuation is invalid or was made for another
// state or list.
func page[T any](all []T, label func(T) string, state string, limit int, continuation string) ([]T, string, error) {
	if limit < 0 || limit > MaxPage {
		return nil, "", invalid("the limit %d is out of range; use 1 to %d", limit, MaxPage)
	}
	limit = cmp.Or(limit, MaxPage)
	if continuation == "" && len(all) <= limit {
		return append([]T{}, all...), "", nil
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(state))
	for _, one := range all {
		_, _ = h.Write([]byte(label(one) + "\x00"))
	}
	digest, from := strconv.FormatUint(h.Sum64(), 36), 0
	if continuation != "" {
		offset, was, found := strings.Cut(continuation, ".")
		n, err := strconv.Atoi(offset)
		if !found || err != nil || n < 0 {
			return nil, "", invalid("the continuation is not one that a previous page returned")
		}
		if from = n; was != digest || from >= len(all) {
			return nil, "", nil
		}
	}
	if to := from + limit; to < len(all) {
		return all[from:to], strconv.Itoa(to) + "." + digest, nil
	}
	return all[from:], "", nil
}

// statementStart returns the offset after the last semicolon that ends a statement.
func statementStart(text string) (start int) {
	for t := lex.First(text, 0); t.Kind != lex.EOF; t = lex.After(text, t) {
		if t.Kind == lex.Sign && t.Text == ";" {
			start = t.Span.End()
		}
	}
	return start
}

func isWordByte(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}

func isNameByte(c byte) bool { return isWordByte(c) || c == '-' || c == '~' || c == '.' }

// word is the range that a candidate replaces, and what the grammar expects where it begins.
type word struct {
	from, to int
	prefix   string // from the start to the cursor, in lower case and without a backquote
	quoted   bool
	expected []string
}

// wordAt returns the run of bytes around the cursor for which inside is true, with its backquotes.
func wordAt(text string, start, cursor int, inside func(byte) bool) word {
	w := word{from: cursor, to: cursor}
	for w.from > start && inside(text[w.from-1]) {
		w.from--
	}
	// Without a prefix, the word after the cursor is the next token and not a part of this one.
	for w.from < cursor && w.to < len(text) && inside(text[w.to]) && !strings.HasPrefix(text[w.to:], "--") {
		w.to++
	}
	w.prefix = strings.ToLower(text[w.from:cursor])
	if w.quoted = w.from > start && text[w.from-1] == '`'; w.quoted {
		if w.from--; strings.HasPrefix(text[w.to:], "`") {
			w.to++
		}
	}
	// The space keeps the parser from completing the token that ends where this word begins.
	before := text[start:w.from] + " "
	w.expected = parse.Expected(before, len(before))
	return w
}

// candidates returns all candidates of the statement that begins at start.
func (s *scope) candidates(text string, start, cursor int) []Candidate {
	if path, ok := localPath(text, start, cursor); ok {
		return []Candidate{{Label: path.Text, Kind: KindPath, Edit: path}}
	}
	if w, ok := sqlWordAt(text, start, cursor); ok {
		return s.sqlCandidates(w)
	}
	// An object's name may contain - and ., which are operators elsewhere.
	w := wordAt(text, start, cursor, isNameByte)
	isName := func(class string) bool { return strings.HasSuffix(class, " name") }
	if strings.ContainsAny(text[w.from:w.to], "-~.") && !w.quoted &&
		(!slices.ContainsFunc(w.expected, isName) || strings.Contains(text[w.from:cursor], "--") ||
			!isWordByte(text[w.from]) || strings.HasSuffix(text[:w.from], ".")) {
		w = wordAt(text, start, cursor, isWordByte)
	}
	before := text[start:w.from]
	var names, keywords, functions, signs []Candidate
	add := func(list *[]Candidate, kind, label, insert string) {
		if len(label) >= len(w.prefix) && strings.EqualFold(label[:len(w.prefix)], w.prefix) {
			*list = append(*list, Candidate{label, kind, Edit{w.from, w.to - w.from, insert}})
		}
	}
	for _, e := range w.expected {
		switch kind := kindOfClass(e); {
		case kind != ident.KindNone:
			if namesNewObject(before) {
				continue
			}
			for _, name := range s.names(kind) {
				add(&names, strings.TrimSuffix(e, " name"), string(name), quoteName(name))
			}
		case e == "field" || e == "expression":
			for _, name := range s.fields(before) {
				add(&names, KindField, string(name), quoteField(name))
			}
			if e == "expression" && !w.quoted {
				for _, name := range s.functions(Catalog.Functions) {
					add(&functions, KindFunction, name, name)
				}
			}
		case w.quoted:
		case 'A' <= e[0] && e[0] <= 'Z':
			if _, scalar := types.ParseScalar(e); scalar || e == "DECIMAL" || e == "VEC" || e == "ARRAY" {
				add(&keywords, KindType, e, e)
			} else {
				add(&keywords, KindKeyword, e, e)
			}
		case len(e) == 1 && strings.Contains("(){},;", e):
			add(&signs, KindSign, e, e)
		}
	}
	slices.SortStableFunc(names, byLabel)
	slices.SortFunc(keywords, sqlFirst)
	return slices.Concat(slices.Compact(names), keywords, functions, signs)
}

func byLabel(a, b Candidate) int { return strings.Compare(a.Label, b.Label) }

// leadingKeywords are the statements and objects of SQL, which most users need first.
var leadingKeywords = []string{
	"SELECT", "TABLES", "VIEWS", "CREATE", "SHOW", "DESCRIBE", "EXPLAIN", "TABLE", "VIEW", "MATERIALIZED VIEW", "OR REPLACE",
}

// sqlFirst orders leadingKeywords as they are listed, and then the other keywords by label.
func sqlFirst(a, b Candidate) int {
	rank := func(c Candidate) uint { return uint(slices.Index(leadingKeywords, c.Label)) } // -1 sorts last
	return cmp.Or(cmp.Compare(rank(a), rank(b)), byLabel(a, b))
}

// namesNewObject reports whether the next name is the one that a CREATE statement defines.
func namesNewObject(before string) bool {
	t := lex.Next(before, 0)
	for t.IsWord("EXPLAIN", "ANALYZE", "VERBOSE") {
		t = lex.Next(before, t.Span.End())
	}
	return strings.EqualFold(t.Text, "CREATE") && len(parse.Names(before)) == 0
}

// localPath returns the contents of the quoted string at the cursor, if the statement reads or
// writes that path on the client's machine.
func localPath(text string, start, cursor int) (Edit, bool) {
	t := lex.Next(text, start)
	first, previous := strings.ToUpper(t.Text), ""
	for ; t.Kind != lex.EOF && t.Span.Offset < cursor; t = lex.After(text, t) {
		from, to := t.Span.Offset+1, t.Span.End()
		if t.Kind == lex.String {
			to--
		}
		if quote := text[t.Span.Offset]; (quote == '\'' || quote == '"') && cursor <= to {
			local := []string{"UPLOAD VERSION", "BACKUP TO", "DESCRIBE BACKUP", "RESTORE FROM"}
			return Edit{from, to - from, text[from:to]}, slices.Contains(local, first+" "+previous)
		}
		previous = strings.ToUpper(t.Text)
	}
	return Edit{}, false
}

func quoteName(name ident.Name) string {
	if lex.IsNameWord(string(name)) {
		return string(name)
	}
	return "`" + string(name) + "`"
}

func quoteField(name ident.Name) string {
	for keyword := range strings.FieldsSeq(ast.ReservedWords + " " + ast.OperationWords) {
		if strings.EqualFold(keyword, string(name)) {
			return "`" + string(name) + "`"
		}
	}
	if lex.IsWord(string(name)) {
		return string(name)
	}
	return "`" + string(name) + "`"
}
