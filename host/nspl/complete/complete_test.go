// SPDX-License-Identifier: Apache-2.0

package complete

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// shop is a Catalog with one domain of that name.
type shop []parse.Parsed

func newShop(t testing.TB, more string) shop {
	list, bad := parse.Text(`CREATE SCHEMA purchase (id I64, amount F64, end STRING); CREATE SCHEMA total (sum F64);
		CREATE SCHEMA key (customer STRING); CREATE BRANCH by_customer SCHEMA key TTL 1h;
		CREATE RELAY orders SCHEMA purchase BRANCHED BY by_customer; CREATE RELAY orders-eu.v2 SCHEMA total UNBRANCHED;
		CREATE RELAY totals SCHEMA total UNBRANCHED;
		CREATE UDF twice WITH NSPL_1 ARGS (n I64) RETURNS I64 CODE $$ n * 2 $$;` + more)
	if len(bad) > 0 {
		t.Fatal(bad)
	}
	return list
}

func (s shop) Names(domain ident.Domain, kind ident.Kind) (iter.Seq[ident.Name], string) {
	switch {
	case kind == ident.KindDomain:
		return slices.Values([]ident.Name{"shop"}), Ready
	case domain == "broken":
		return nil, LookupFailed
	case domain != "shop":
		return nil, MissingContext
	}
	var names []ident.Name
	for _, p := range s {
		if def := p.Stmt.(ast.Definition); def.DefKind() == kind {
			names = append(names, def.DefName())
		}
	}
	return slices.Values(names), Ready
}

func (s shop) Find(ref ident.Ref) ast.Definition {
	for _, p := range s {
		if def := p.Stmt.(ast.Definition); ref == (ident.Ref{Domain: "shop", Kind: def.DefKind(), Name: def.DefName()}) {
			return def
		}
	}
	return nil
}

func (shop) Functions() []string            { return []string{"abs", "trim"} }
func (shop) SQLFunctions() []string         { return []string{"avg"} }
func (s shop) Revision(ident.Domain) string { return fmt.Sprint(len(s)) }

// at completes at the | of a text.
func at(t *testing.T, c Catalog, marked string) (Result, string) {
	t.Helper()
	text := strings.Replace(marked, "|", "", 1)
	r, err := Suggest(Request{Text: text, Cursor: strings.Index(marked, "|"), Domain: "shop"}, c)
	if err != nil {
		t.Fatal(marked, err)
	}
	return r, text
}

// req: half: header functions are not narrowed to sources and sinks that have headers
func TestCandidates(t *testing.T) {
	const junction = "CREATE JUNCTION j FROM orders TO totals SET "
	const emitter = "CREATE EMITTER e FROM orders TO FILE 'out' "
	for marked, want := range map[string]string{
		"desc|":                                "DESCRIBE",
		"-- é;\nLIST DOMAINS; dEsc|":           "DESCRIBE",
		"USE |":                                "shop",
		"DROP RELAY |":                         "orders orders-eu.v2 totals",
		"DROP RELAY orders|":                   "orders orders-eu.v2",
		"DROP RELAY orders-|":                  "orders-eu.v2",
		"DROP RELAY x|":                        "",
		"CREATE RELAY o|":                      "",
		"EXPLAIN CREATE RELAY o|":              "",
		"CREATE RELAY r SCHEMA |":              "key purchase total",
		"CREATE SCHEMA s (n f|":                "F32 F64",
		"CREATE SCHEMA s (|":                   "",
		"ALTER SCHEMA total DROP FIELD |":      "sum",
		junction + "sum = a|":                  "amount abs",
		junction + "sum = ud|":                 "udf::twice",
		junction + "sum = udf::t|":             "twice",
		junction + "sum = 1-am|":               "amount",
		junction + "sum = id-am|":              "amount",
		junction + "sum = input.|":             "amount end id",
		junction + "sum = input.a|":            "amount",
		junction + "sum = output.|":            "sum",
		junction + "sum = branch.|":            "customer",
		junction + "sum = relay_state.t|":      "totals",
		junction + "s = relay_state.totals.|":  "sum",
		junction + "s = relay_state.totals.s|": "sum",
		junction + "sum = 'am|":                "",
		junction + "sum = 'am|' ":              "",
		junction + "sum = 1 -- am|":            "",
		emitter + "part|":                      "PARTITION BY",
		emitter + "PARTITION BY (i|":           "id",
		emitter + "PARTITION BY (id, a|":       "amount",
		"DROP RELAY --o|":                      "",
		"DROP WHAT o|":                         "",
		"DROP WHAT; DROP RELAY t|":             "totals",
		"CREATE RELAY tmp SCHEMA key UNBRANCHED; DROP RELAY totals; DROP RELAY t|": "tmp",
		"CREATE DOMAIN d; USE d; CREATE SCHEMA s (n I64); DROP SCHEMA |":           "s",
		"USE other; DROP RELAY |":  MissingContext,
		"USE broken; DROP RELAY |": LookupFailed,
	} {
		r, _ := at(t, newShop(t, ""), marked)
		var got []string
		if r.Status != Ready {
			got = append(got, r.Status)
		}
		for _, c := range r.Candidates {
			got = append(got, c.Label)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", marked, got, want)
		}
	}
}

// req: half: the client expands the path
func TestEdits(t *testing.T) {
	for marked, want := range map[string]string{
		"/* */;'é'; dro|xx RELAY r":                   "/* */;'é'; DROP RELAY r",
		"DROP RELAY t|rash--why":                      "DROP RELAY totals--why",
		"DROP RELAY `t|rash`;":                        "DROP RELAY totals;",
		"DROP SCHEMA |; STOP":                         "DROP SCHEMA key; STOP",
		"CREATE JUNCTION j FROM orders WHERE en| = 1": "CREATE JUNCTION j FROM orders WHERE `end` = 1",
		"UPLOAD RESOURCE m VERSION './a|b' ;":         "UPLOAD RESOURCE m VERSION '<./ab>' ;",
		"BACKUP CLUSTER TO 'a|'":                      "BACKUP CLUSTER TO '<a>'",
		"UPLOAD RESOURCE m VERSION '~/|":              "UPLOAD RESOURCE m VERSION '<~/>",
	} {
		r, text := at(t, newShop(t, ""), marked)
		if len(r.Candidates) == 0 {
			t.Errorf("%s: no candidate", marked)
			continue
		}
		e := r.Candidates[0].Edit
		if r.Candidates[0].Kind == KindPath {
			e.Text = "<" + e.Text + ">"
		}
		if got := text[:e.Offset] + e.Text + text[e.Offset+e.Length:]; got != want {
			t.Errorf("%s: got %s, want %s", marked, got, want)
		}
	}
}

// req: X-248
func TestPages(t *testing.T) {
	c, r := newShop(t, ""), Request{Text: "DROP RELAY ", Cursor: 11, Domain: "shop", Limit: 2}
	first, _ := Suggest(r, c)
	r.Continuation = first.Continuation
	if second, _ := Suggest(r, c); len(first.Candidates) != 2 || len(second.Candidates) != 1 ||
		second.Candidates[0].Label != "totals" || second.Continuation != "" {
		t.Errorf("the pages are %v and %v", first, second)
	}
	changed, _ := Suggest(r, newShop(t, "CREATE RESOURCE unrelated"))
	r.Text += ";"
	edited, _ := Suggest(r, c)
	for _, stale := range []Result{changed, edited} {
		if stale.Status != StaleContext || len(stale.Candidates) > 0 {
			t.Errorf("got %v after a change", stale)
		}
	}
	for _, bad := range []Request{{Limit: MaxPage + 1}, {Limit: -1}, {Continuation: "x"}, {Continuation: "-1.x"}, {Text: "\xff"}} {
		if _, err := Suggest(bad, c); err == nil {
			t.Errorf("%+v is accepted", bad)
		}
	}
}

func TestTokens(t *testing.T) {
	const text = "-- a\r\n  // b\nCREATE JUNCTION 1-from FROM from WHERE trim(input.to) = 'é' OR 1s é"
	var got []string
	for _, token := range Tokens(text, 100) {
		got = append(got, token.Kind[:3]+":"+text[token.Offset:][:token.Length])
	}
	const want = "com:-- a com:// b key:CREATE key:JUNCTION nam:1-from key:FROM nam:from key:WHERE nam:trim sig:( " +
		"nam:input sig:. nam:to sig:) sig:= str:'é' key:OR num:1s inv:é"
	if strings.Join(got, " ") != want || len(Tokens(text, 1)) != 1 {
		t.Error(got)
	}
}

func FuzzSuggest(f *testing.F) {
	f.Add("CREATE JUNCTION j FROM orders TO totals SET sum = input.`a` -- é", 57)
	f.Add("UPLOAD RESOURCE m VERSION 'x'; CREATE CODEC c FROM WIRE JSON SCHEMA w TO SCHEMA c; DROP CODEC c", 27)
	c := newShop(f, "")
	f.Fuzz(func(t *testing.T, text string, cursor int) {
		r, _ := Suggest(Request{Text: text, Cursor: cursor, Domain: "shop"}, c)
		for _, one := range r.Candidates {
			e := one.Edit
			if e.Offset > cursor || e.Offset+e.Length < cursor || !utf8.ValidString(text[:e.Offset]+e.Text+text[e.Offset+e.Length:]) {
				t.Fatalf("%+v", one)
			}
		}
		if end := 0; utf8.ValidString(text) {
			for _, token := range Tokens(text, 1000) {
				if token.Offset < end || token.Length <= 0 || token.Offset+token.Length > len(text) {
					t.Fatalf("%+v after %d", token, end)
				}
				end = token.Offset + token.Length
			}
		}
	})
}

func TestNamesAreQuoted(t *testing.T) {
	const text = "CREATE RESOURCE `my--files`; DESCRIBE RESOURCE my"
	got, err := Suggest(Request{Text: text, Cursor: len(text), Domain: "d"}, nil)
	if err != nil || len(got.Candidates) != 1 || got.Candidates[0].Edit.Text != "`my--files`" {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestCursorInsideCharacter(t *testing.T) {
	if _, err := Suggest(Request{Text: "'é", Cursor: 2}, nil); err == nil {
		t.Error("the cursor was accepted")
	}
}
