// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"fmt"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// awkwardValues has the texts of some values of each type, separated by semicolons.
var awkwardValues = map[string]string{
	"bool":    "t;f",
	"int2":    "0;-1;7;32767;-32768",
	"int4":    "0;1;2;3;-1;-2;-7;12;33;2024;2147483647;-2147483648",
	"int8":    "0;-1;5;3000000000;9007199254740993;9223372036854775807;-9223372036854775808",
	"numeric": "0;1;0.5;-2.5;1.50;0.000412;99.995;-0.04;16777217;123456789012345678.9",
	"float4":  "0;-0;0.1;2.5;-3.5;16777216;1e-40;3e38;NaN;Infinity",
	"float8":  "0;-0;1;2;0.1;0.5;2.5;-3.5;10;1772357415.2500005;1e15;1e-7;1e308;5e-324;NaN;Infinity;-Infinity",
	"text": `;a;b;abc;a,b,,c;,; a b ;Été ß;e` + "\u0301x;a\nb;\ta" + `;%;a_c;a\_;\;it's;NULL;12; -7 ;1.5;1e2;0x10;yes;` +
		`(a)(b*);^a|ab;\w+;[^,]*;.;\s;<\1\&>;g;i;%s %L;%2$4s%%;{1,NULL};{"a": 1};\x41;2024-02-29;01/02/03;` +
		`2024-03-31 02:30;2024-10-27T02:30:00.1234567+05:30;1.5 months;-1 days +02:03;P1Y2.5DT-3S;12:30 am`,
	"bpchar": `;a;a ; a;abc;7;a%`,
	"bytea":  `\x;\x00ff;abc;` + strings.Repeat("a", 57) + ";" + strings.Repeat("b", 113),
	"uuid":   "A0EEBC999C0B4EF8BB6D6BB9BD380A11;00000000-0000-0000-0000-000000000001",
	"date":   "2024-02-29;2023-01-31;2021-01-03;2000-12-31;1969-12-31;0001-01-01;9999-12-31",
	"time":   "00:00;12:30:15.25;23:59:59.999999",
	"timestamp": "2024-01-31 12:00;2024-03-31 02:30;2024-10-27 02:30;1969-12-31 23:59:58.123457;2001-01-01;1850-06-01;" +
		"0001-01-01;9999-12-31 23:59:59.999999;infinity",
	"timestamptz": "2024-03-30 01:30Z;2024-10-27 00:30Z;2024-10-27 01:30:01.1Z;2023-12-31 23:30Z;1969-07-20 20:17:40.5Z;" +
		"0001-01-01 00:00Z;9999-12-31 23:30Z;-infinity",
	"interval": "0;1 day;24 hours;1 mon;-14 mons 3 days -04:05:06.789;45 days -50 hours;7 minutes;1 us;123 years",
	"json":     jsonValues,
	"jsonb":    jsonValues,
	"int4[]":   "{};{1};{3,1,1,2};{1,NULL};{NULL}",
	"text[]":   `{};{a};{a,b};{0};{b,-1};{b,7};{a,NULL};{"","x y","\"","null"}`,
	"float8[]": "{NaN,0.5,-0}",
}

const jsonValues = `null;true;1;1.0;10;-2.5e1;"a";"\u00e9\n";[];{};[1, "a",[2],null];["a"];{"a":1};` +
	`{"b": [1,{"c":null}], "abc":null,"a":2, "a":{"b":1.50}}`

const (
	units = "year;month;quarter;week;day;hour;minute;second;milliseconds;microseconds;epoch;dow;isodow;doy;isoyear;" +
		"decade;century;millennium"
	zones     = "UTC;Europe/Berlin;Asia/Kolkata;UTC+3;CET;+02"
	templates = "YYYY-MM-DD;YYYY-MM-DD HH24:MI;FMDay, Mon DD HH12 am;IYYY IW ID DDD J Q W WW CC;Month MS US;TZ;" +
		"YY DDth RM OF P.M."
)

// meaningfulTexts replaces the texts for some parameters, by function and position.
var meaningfulTexts = map[string]string{
	"date_part 0": units, "extract 0": units, "date_trunc 0": units, "date_trunc 2": zones, "timezone 0": zones,
	"to_char 1":   templates + ";999;FM9,990.00;0009.9;FM99.99;9,999.99;FM9.09;S9G999D9;99MI;FM99PR",
	"to_number 0": "12; -7;1,234.5;<3>;.5-", "to_number 1": "999;9G999D99;99PR;9.9S",
	"to_date 1": "YYYY-MM-DD;YYYYMMDD", "to_timestamp 1": templates,
	"to_date 0": "2024-02-29;2024-2-3;2023-02-29;20240105", "to_timestamp 0": "2024-02-29;2024-03-31 02:30",
	"encode 1": "hex;base64;escape", "decode 1": "hex;base64", "decode 0": "00ff;YWJj;YQ==;YQ;0",
	"regexp_count 3": ";i", "regexp_substr 4": ";n", "regexp_instr 5": ";i", "regexp_replace 5": ";g", "regexp_matches 2": "g",
	"regexp_replace 3": ";g;gi", "regexp_match 2": ";i", "regexp_like 2": ";i", "regexp_split_to_array 2": ";i",
}

// formsQuery lists PostgreSQL's functions, aggregates and operators as name, kind and parameter types.
const formsQuery = `
SELECT name, kind, ARRAY(SELECT regexp_replace(typname, '^_(.*)', '\1[]')
    FROM unnest(parameters) WITH ORDINALITY p(type, n) JOIN pg_type t ON t.oid = p.type ORDER BY n)
FROM (SELECT proname::text, prokind::text, CASE WHEN provariadic = 0 THEN proargtypes::oid[]
        ELSE (proargtypes::oid[])[:pronargs - 2] || provariadic || provariadic END
      FROM pg_proc WHERE pronargs > 0
      UNION ALL SELECT oprname, 'o', ARRAY[oprleft, oprright] FROM pg_operator) f(name, kind, parameters)
WHERE name = ANY($1) ORDER BY 1, 3`

// A form is an expression with a § for each operand.
type form struct {
	name, template string
	parameters     []string
	aggregate      bool
}

// listForms returns every overload that PostgreSQL has for the names of the dialect, and all casts.
func listForms(t *testing.T, reference *pgclient.Conn, typeNames []string) (forms []form) {
	names := append(scalar.PostgresNames(), "=", "<>", "<", ">=", "!~", "!~~")
	rows := nodes.Must(reference.Query(t.Context(), formsQuery, names))
	for rows.Next() {
		var f form
		var kind string
		nodes.NoError(t, rows.Scan(&f.name, &kind, &f.parameters))
		more := len(f.parameters) - 1
		switch {
		case kind == "o":
			f.template = strings.Repeat("§ ", more) + f.name + " §"
		case strings.HasPrefix(f.name, "percentile"):
			f.template, f.parameters = f.name+"(0.5) WITHIN GROUP (ORDER BY §)", f.parameters[1:]
		case f.name == "mode":
			f.template = "mode() WITHIN GROUP (ORDER BY §)"
		case f.name == "like":
			f.template = "§ LIKE §"
		case f.name == "extract":
			f.template = "extract(§ FROM §)"
		default:
			f.template = f.name + "(§" + strings.Repeat(", §", more) + ")"
		}
		f.aggregate = kind == "a"
		lacksValues := func(name string) bool { return awkwardValues[name] == "" && !strings.HasPrefix(name, "any") }
		if !slices.ContainsFunc(f.parameters, lacksValues) {
			forms = append(forms, f)
		}
	}
	nodes.NoError(t, rows.Err())

	// These are syntax, and so have no row in the catalog.
	for _, name := range typeNames {
		for _, template := range []string{
			"coalesce(§, §)", "nullif(§, §)", "greatest(§, §)", "§ IN (§, §)", "§ BETWEEN § AND §", "§ IS DISTINCT FROM §",
			"CASE § WHEN § THEN § END", "ARRAY[§, §]", "§ = ANY (ARRAY[§, §])", "§ > ALL (ARRAY[§])", "§::text", "to_jsonb(§)",
		} {
			forms = append(forms, form{name: template, template: template, parameters: []string{name, name, name}})
		}
	}
	for _, to := range append([]string{"numeric(5,2)", "varchar(2)"}, typeNames...) {
		for _, from := range []string{"text", "any", "any", strings.Split(strings.Replace(to, "varchar", "text", 1), "(")[0]} {
			forms = append(forms, form{name: "::" + to, template: "§::" + spelling(to), parameters: []string{from}})
		}
	}
	for _, template := range []string{"(§)[§]", "(§)[§:§]", "(§)[§:]"} {
		forms = append(forms, form{name: template, template: template, parameters: []string{"anyarray", "int4", "int4"}})
	}
	return append(forms, form{name: "similar", template: "§ SIMILAR TO §", parameters: []string{"text", "text"}})
}

// A generator makes queries of a table whose one row has a column for each value.
type generator struct {
	*rand.Rand
	typeNames []string
	table     string
	// hasLiterals means that half of the typed operands are literals, and not columns.
	hasLiterals bool
	// literals and columns have the expressions for the values of each type.
	literals, columns map[string][]string
}

// spelling returns the SQL for a key of awkwardValues.
func spelling(name string) string { return strings.Replace(name, "bpchar", "char(3)", 1) }

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// newGenerator also returns the statements that create and fill its table, which is called awkward.
func newGenerator() (_ *generator, setup string) {
	g := &generator{
		typeNames: slices.Sorted(maps.Keys(awkwardValues)), literals: map[string][]string{}, columns: map[string][]string{},
		table: "awkward", hasLiterals: true,
	}
	var declarations, row []string
	for _, name := range g.typeNames {
		for _, text := range append(strings.Split(awkwardValues[name], ";"), "(null)") {
			column, declared := fmt.Sprint("c", len(row)), spelling(name)
			if name == "numeric" {
				_, fraction, _ := strings.Cut(text, ".")
				declared = fmt.Sprintf("numeric(20,%d)", len(fraction))
			}
			literal := strings.Replace(quote(text), "'(null)'", "NULL", 1)
			g.literals[name] = append(g.literals[name], literal)
			g.columns[name] = append(g.columns[name], column+"/*"+literal+"::"+name+"*/")
			declarations = append(declarations, column+" "+declared)
			row = append(row, literal)
		}
	}
	return g, "CREATE TABLE awkward (" + strings.Join(declarations, ", ") + "); " +
		"INSERT INTO awkward VALUES (" + strings.Join(row, ", ") + ")"
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// resolve chooses the type of an operand. Now and then it needs an implicit cast.
func (g *generator) resolve(parameter, element string) string {
	switch {
	case parameter == "any", parameter == "anyelement", parameter == "anynonarray":
		return g.pick(g.typeNames...)
	case strings.HasSuffix(parameter, "array"):
		return element + "[]"
	case strings.HasPrefix(parameter, "any"):
		return element
	}
	for _, related := range [][]string{
		{"int2", "int4", "int8", "numeric", "float4", "float8"}, {"date", "timestamp", "timestamptz"},
	} {
		if slices.Contains(related, parameter) && g.IntN(4) == 0 {
			return g.pick(related...)
		}
	}
	return parameter
}

func (g *generator) query(f form) string {
	element, from := g.pick("int4", "text", "float8"), ""
	pieces := strings.Split(f.template, "§")
	for i := range pieces[1:] {
		name := g.resolve(f.parameters[i], element)
		typed := func() string { return "(" + g.pick(g.literals[name]...) + "::" + spelling(name) + ")" }
		operand := typed()
		switch texts := meaningfulTexts[fmt.Sprint(f.name, " ", i)]; {
		case texts != "" && name == "text":
			operand = quote(g.pick(strings.Split(texts, ";")...))
		case f.aggregate && i == 0:
			operand, from = "x", " FROM (VALUES "+typed()+", "+typed()+") v(x)"
			from = forAggregates.Replace(from)
		case f.aggregate:
		case name != "text" && slices.Contains(growing, f.name):
			operand = g.pick("0", "3", "-1", "7")
		case i == 1 && g.IntN(5) == 0:
			operand = g.pick(g.literals[name]...)
		case g.IntN(2) == 0, !g.hasLiterals:
			operand, from = g.pick(g.columns[name]...), " FROM "+g.table
		}
		pieces[i] += operand
	}
	return "SELECT " + strings.Join(pieces, "") + from
}

// forAggregates replaces values that equal others, of which min and max may return either. It also
// avoids a trailing zero, which VALUES cannot keep, and a float whose square PostgreSQL's avg rejects.
var forAggregates = strings.NewReplacer("1.50", "1.5", "1e308", "1e100", "24 hours", "25 hours", "'-0'", "'0'")

// growing lists the functions that get only small numbers, because their result grows with them.
var growing = []string{"repeat", "lpad", "rpad", "generate_series", "factorial"}

// hyperbolic lists functions whose result is the nearest float here, but not in PostgreSQL's C library.
var hyperbolic = []string{"sinh", "cosh", "tanh", "asinh", "acosh", "atanh"}

// sameQuotient reports whether two results whose last digits may differ agree to 15 digits or 16 places.
func sameQuotient(f form, got, want answer) bool {
	isSpread := strings.HasPrefix(f.name, "var") || strings.HasPrefix(f.name, "stddev")
	divides := (f.name == "/" || f.name == "avg") && got.values[0] == fmt.Sprint(numericOID)
	rounds := strings.HasPrefix(f.name, "log") || f.name == "percentile_cont" || slices.Contains(hyperbolic, f.name)
	if !divides && !isSpread && !rounds || want.err != nil || got.values[0] != want.values[0] {
		return false
	}
	x, xErr := strconv.ParseFloat(got.values[1], 64)
	y, yErr := strconv.ParseFloat(want.values[1], 64)
	lastPlace := 1e-16
	_, fraction, _ := strings.Cut(want.values[1], ".")
	if isSpread && y > 100 { // PostgreSQL cuts the root of a large variance
		lastPlace = math.Pow10(-len(fraction))
	}
	return xErr == nil && yErr == nil && math.Abs(x-y) <= lastPlace+1e-15*math.Abs(y)
}

// sameRounded reports whether got is the numeric of PostgreSQL, rounded to the 22 places of a product, power or float.
func sameRounded(f form, got, want answer) bool {
	rounds := slices.Contains([]string{"*", "^", "pow", "power", "exp", "ln", "sqrt", "::numeric"}, f.name)
	if !rounds || want.err != nil || got.values[0] != fmt.Sprint(numericOID) || got.values[0] != want.values[0] {
		return false
	}
	exact, ok := new(big.Rat).SetString(want.values[1])
	if !ok {
		return false
	}
	rounded := trailingZeros.ReplaceAllString(exact.FloatString(22), "$1")
	return got.values[1] == rounded || got.values[1] == "0" && rounded == "-0"
}

func TestExpressionsAreEqualOrRejected(t *testing.T) {
	p := newPair(t)
	g, setup := newGenerator()
	p.run(setup)
	g.compare(t, p)
}

// compare asks both servers for each form of expression, with seeded operands.
func (g *generator) compare(t *testing.T, p pair) {
	forms := listForms(t, p.theirs, g.typeNames)
	var total, valid, equal int
	for seed := range soak.Seeds(2, 24) {
		g.Rand = rand.New(rand.NewPCG(seed, 0))
		zone := []string{"UTC", "Europe/Berlin"}[seed%2]
		p.run("SET TIME ZONE " + quote(zone))
		for _, f := range forms {
			sql := g.query(f)
			got, want := ask(t, p.ours, sql), ask(t, p.theirs, sql)
			total++
			if want.err == nil {
				valid++
			}
			switch {
			case got.err != nil:
				if want.err == nil && testing.Verbose() {
					t.Logf("rejected %s: %v", sql, got)
				}
			case slices.Equal(got.values, want.values), sameQuotient(f, got, want), sameRounded(f, got, want):
				equal++
			default:
				t.Errorf("in %s, %s: got %v, want %v", zone, sql, got, want)
			}
		}
	}
	t.Logf("of %d expressions, PostgreSQL answers %d, and %d of those are equal", total, valid, equal)
	if equal < valid*85/100 {
		t.Error("more than 15% are rejected")
	}
}
