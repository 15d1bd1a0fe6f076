// SPDX-License-Identifier: Apache-2.0

package mirrors_test

import (
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const mirrorClients = `
CREATE CLIENT db TYPE MYSQL CONFIG {'addr' = 'mysql://app@db.invalid/shop?sslmode=disable'};
CREATE CLIENT ch TYPE CLICKHOUSE CONFIG {'addr' = 'https://app@ch.invalid/shop'};`

const shopMirror = "CREATE MIRROR shop FROM MYSQL db TO CLICKHOUSE ch;"

// sourceTable returns a table whose first column is its key. Each column is "name type [id]".
func sourceTable(schema, name string, columns ...string) descriptor.SourceTable {
	t := descriptor.SourceTable{Schema: schema, Name: name, Source: descriptor.JoinTableName(schema, name)}
	for _, column := range columns {
		words := append(strings.Fields(column), "")
		t.Columns = append(t.Columns, descriptor.SourceColumn{Name: words[0], Type: words[1], SourceType: words[1], ID: words[2]})
	}
	t.Key = []string{t.Columns[0].Name}
	return t
}

// mirrorDomain is a running domain with a source that has the given tables.
type mirrorDomain struct {
	t *testing.T
	catalog.Catalog
	tables  []descriptor.SourceTable
	dialect ast.Dialect
}

func newMirrorDomain(t *testing.T, text string, tables ...descriptor.SourceTable) *mirrorDomain {
	d := &mirrorDomain{t: t, Catalog: catalog.Catalog{Domain: "d"}, tables: tables}
	d.do(mirrorClients + text)
	return d
}

func (d *mirrorDomain) describe(q infer.Query) (found descriptor.Catalog, _ error) {
	for _, table := range d.tables {
		if name := q.Options["table"]; name == "" || name == table.Source {
			found.Tables = append(found.Tables, table)
		}
	}
	if len(found.Tables) == 0 {
		return found, errors.New("no such table")
	}
	return found, nil
}

func (d *mirrorDomain) try(changes ...ast.Statement) (*model.Candidate, fault.Diagnostics) {
	return model.CheckChanges(d.Catalog, changes, model.Started(1, true), modeltest.WithSQL, model.DescribeSources(d.describe),
		model.Dialect(d.dialect))
}

func (d *mirrorDomain) apply(changes ...ast.Statement) *model.Candidate {
	d.t.Helper()
	c, errs := d.try(changes...)
	if len(errs) > 0 {
		d.t.Fatal(errs)
	}
	d.Catalog = c.Catalog
	return c
}

func (d *mirrorDomain) do(text string) *model.Candidate {
	d.t.Helper()
	return d.apply(nspltest.Parse[ast.Statement](d.t, text)...)
}

func (d *mirrorDomain) refreshAutomatically() *model.Candidate {
	return d.apply(&ast.RefreshMirror{Name: ast.Ident{Name: "shop"}, Automatic: true})
}

func (d *mirrorDomain) state() *ast.MirrorState {
	return d.Find(ident.Ref{Kind: ident.KindMirror, Name: "shop"}).Head().Mirror
}

func (d *mirrorDomain) columns(table ident.Name) string {
	var names []string
	for _, column := range d.Find(ident.Ref{Kind: ident.KindTable, Name: table}).(*ast.CreateTable).Columns {
		names = append(names, column.Name.Text)
	}
	return strings.Join(names, " ")
}

func TestRefreshRemovesDroppedTables(t *testing.T) {
	table := func(name string) descriptor.SourceTable { return sourceTable("", name, "id BIGINT") }
	const readers = "CREATE VIEW v AS SELECT count(*) FROM shop_read; CREATE INDEX by_id ON shop_first (id)"
	d := newMirrorDomain(t, shopMirror+readers, table("first"), table("kept"), table("read"), table("withheld"))
	expect := func(want string) {
		t.Helper()
		var names []string
		for _, member := range mirrors.Tables(d.Catalog, "shop") {
			names = append(names, member.Inferred.Name)
		}
		if got := strings.Join(names, " "); got != want || len(mirrors.Members(d.Catalog, "shop")) != 2*len(names) {
			t.Fatalf("the mirror has %v, want the tables and emitters of %s", mirrors.Members(d.Catalog, "shop"), want)
		}
	}
	d.tables = []descriptor.SourceTable{table("kept"), {Name: "withheld", Skipped: "it is not published"}}
	d.refreshAutomatically()
	expect("first kept read withheld")

	c := d.do("ALTER MIRROR shop REFRESH")
	expect("kept read withheld")
	warnings := fmt.Sprint(c.MirrorWarnings)
	for _, want := range []string{"removes TABLE shop_first", "reads its other tables", "once nothing reads TABLE shop_read"} {
		if !strings.Contains(warnings, want) {
			t.Errorf("no warning says %q: %s", want, warnings)
		}
	}
	if restarts := modeltest.Restarted(c); len(restarts) > 0 {
		t.Errorf("the removal restarts %v", restarts)
	}

	d.do("DROP VIEW v; ALTER MIRROR shop REFRESH")
	expect("kept withheld")
}

func TestMirrorRefresh(t *testing.T) {
	const all = "CREATE VIEW v AS SELECT * FROM shop_t"
	const sum = "CREATE VIEW v AS SELECT sum(a) FROM shop_t"
	for _, c := range []struct{ name, reader, before, after, columns, pending string }{
		{"added", "", "a BIGINT", "b DATE,a BIGINT", "id a b", ""},
		{"added beside a view", sum, "a BIGINT", "a BIGINT,b DATE", "id a b", ""},
		{"added to a view", all, "a BIGINT", "a BIGINT,b DATE", "id a", "resets VIEW v"},
		{"dropped", all, "a BIGINT,b DATE", "b DATE", "id a b", ""},
		{"dropped and added", "", "a BIGINT 2", "b BIGINT 3", "id a b", ""},
		{"replaced without ids", "", "a BIGINT", "b DATE", "id a b", ""},
		{"retyped", all, "a BIGINT", "a VARCHAR", "id a", "from BIGINT to VARCHAR"},
		{"renamed under a view", sum, "a BIGINT 2", "b BIGINT 2", "id a b", ""},
		{"renamed under all columns", all, "a BIGINT 2", "b BIGINT 2", "id a", "its readers"},
		{"perhaps renamed beside a view", sum, "a BIGINT,b DATE", "a BIGINT,c DATE", "id a b c", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			table := func(columns string) descriptor.SourceTable {
				return sourceTable("", "t", strings.Split("id BIGINT,"+columns, ",")...)
			}
			d := newMirrorDomain(t, shopMirror+c.reader, table(c.before), sourceTable("", "u", "id BIGINT"))
			d.tables[0] = table(c.after)
			restarts := modeltest.Restarted(d.refreshAutomatically())
			pending := d.state().Pending
			if d.columns("shop_t") != c.columns || len(restarts) > 0 ||
				!strings.Contains(fmt.Sprint(pending), c.pending) || (len(pending) > 0) != (c.pending != "") {
				t.Fatalf("columns %s, restarts %v, pending %v", d.columns("shop_t"), restarts, pending)
			}
			if again := d.refreshAutomatically(); len(again.Puts) > 0 {
				t.Errorf("a second refresh stores %v", again.Puts[0].Ref)
			}
			if replaced := d.do("DROP MIRROR shop;" + shopMirror); len(replaced.Puts)+len(replaced.Drops) > 0 {
				t.Errorf("an equal mirror stores %v and drops %v", replaced.Puts, replaced.Drops)
			}
			restarts = modeltest.Restarted(d.do("ALTER MIRROR shop REFRESH"))
			if len(d.state().Pending) > 0 || (len(restarts) > 0) != (c.pending != "") {
				t.Errorf("after REFRESH: restarts %v, pending %v", restarts, d.state().Pending)
			}
		})
	}
}

func TestMirrorMigratesItsCopy(t *testing.T) {
	const (
		client      = "CREATE CLIENT copy TYPE MYSQL CONFIG {'addr' = 'mysql://app@db.invalid/copy?sslmode=disable'};"
		same, other = "TO MYSQL copy", "TO CLICKHOUSE ch"
		viewed      = same + "; CREATE VIEW v AS SELECT a FROM shop_t"
	)
	// A column is "name type source_type".
	for _, c := range []struct{ rest, before, after, want string }{
		{same, "a VARCHAR varchar(2)", "a VARCHAR varchar(4)", "0 resets, was [] [varchar(2)]"},
		{same, "a VARCHAR time", "a VARCHAR time(6)", "1 resets, was [] [time]"},
		{other, "a VARCHAR time", "a VARCHAR time(6)", "0 resets, was [] []"},
		{same, "a BIGINT int", "a DECIMAL(9,2) decimal(9,2)", "1 resets, was [] [int]"},
		{other, "a BIGINT int", "b BIGINT int", "1 resets, was [a] []"},
		{"", "a BIGINT int", "a DATE date", "1 resets, was [] []"},
		{same, "a BIGINT int", "a DATE date", "in a new copy"},
		{other, "a BIGINT int", "a VARCHAR text", "in a new copy"},
		{viewed, "a BIGINT int", "b BIGINT int", "create it again for the new columns"},
		{viewed, "a BIGINT int", "a DATE date", "the table and its readers"},
	} {
		table := func(column string) descriptor.SourceTable {
			source := sourceTable("", "t", "id BIGINT", column)
			source.Columns[1].SourceType, source.Columns[1].ID = source.Columns[1].ID, ""
			return source
		}
		d := newMirrorDomain(t, client+"CREATE MIRROR shop FROM MYSQL db "+c.rest, table(c.before))
		d.tables[0] = table(c.after)
		resets := len(modeltest.Restarted(d.refreshAutomatically()))
		again := d.refreshAutomatically()
		column, pending := mirrors.Tables(d.Catalog, "shop")[0].Inferred.Columns[1], d.state().Pending
		got := fmt.Sprintf("%d resets, was %v %v", resets, column.FormerNames, column.FormerTypes)
		if mirrors.Tables(d.Catalog, "shop")[0].Inferred.History.Replacement.Filling() {
			got += " in a new copy"
		}
		if len(pending) > 0 && resets == 0 {
			got = pending[0].Reason
		}
		if !strings.HasSuffix(got, c.want) || len(again.Puts) > 0 {
			t.Errorf("%v: got %q, and then %d changes", c, got, len(again.Puts))
		}
	}
}

// Without column IDs, b may be an unrelated column, whose values the view must not read as a.
func TestGuessedRenameWaitsForItsReaders(t *testing.T) {
	d := newMirrorDomain(t, shopMirror+"CREATE VIEW v AS SELECT sum(a) FROM shop_t",
		sourceTable("", "t", "id BIGINT", "a BIGINT"))
	d.tables[0] = sourceTable("", "t", "id BIGINT", "b BIGINT")
	d.refreshAutomatically()
	if got := d.columns("shop_t"); got != "id a" || len(d.state().Pending) != 1 {
		t.Errorf("the columns are %s, and %v is pending", got, d.state().Pending)
	}
}

func TestAdviceForABrokenReaderWorks(t *testing.T) {
	for _, column := range []string{"b BIGINT", "a DATE"} {
		d := newMirrorDomain(t, shopMirror+"CREATE VIEW v AS SELECT sum(a) FROM shop_t",
			sourceTable("", "t", "id BIGINT", "a BIGINT"))
		d.tables[0] = sourceTable("", "t", "id BIGINT", column)
		d.refreshAutomatically()
		advice := fmt.Sprint(d.state().Pending)
		if !strings.Contains(advice, "breaks VIEW v") || !strings.Contains(advice, "drop that reader") {
			t.Errorf("%s: the advice is %s", column, advice)
		}
		d.do("DROP VIEW v")
		d.do("ALTER MIRROR shop REFRESH")
		d.do("CREATE VIEW v AS SELECT max(" + column[:1] + ") FROM shop_t")
	}
}

func TestTextColumnsWaitForEmittersOfTheUser(t *testing.T) {
	d := newMirrorDomain(t, shopMirror+"CREATE EMITTER e FROM shop_t TO STDOUT ENCODE JSON",
		sourceTable("", "t", "id BIGINT", "a TIMESTAMP", "b DATE"))
	d.apply(&ast.RefreshMirror{Name: ast.Ident{Name: "shop"}, Automatic: true, UnfitValues: []ident.Name{"shop_t"}})
	if got := d.columns("shop_t"); got != "id a b" || len(d.state().Pending) != 1 {
		t.Errorf("the columns are %s, and %v is pending", got, d.state().Pending)
	}
	d.do("ALTER MIRROR shop REFRESH")
	if got := d.columns("shop_t"); got != "id a b a__text" || len(d.refreshAutomatically().Puts) > 0 {
		t.Errorf("after REFRESH, the columns are %s", got)
	}
}

// An earlier release did not record how a source compares its values.
func TestExistingViewKeepsItsComparisons(t *testing.T) {
	table := func() descriptor.SourceTable { return sourceTable("", "t", "id BIGINT", "a VARCHAR") }
	d := newMirrorDomain(t, shopMirror+"CREATE VIEW v AS SELECT max(a) FROM shop_t", table())
	d.tables[0] = table()
	d.tables[0].Columns[1].Comparison = descriptor.CompareNumber
	for _, put := range d.refreshAutomatically().Puts {
		if !strings.HasPrefix(string(put.Ref.Name), "shop") {
			t.Errorf("the refresh changes %v", put.Ref)
		}
	}
}

func TestMirrorWarnsOfUnmatchedGlobs(t *testing.T) {
	d := newMirrorDomain(t, "", sourceTable("", "orders", "id BIGINT"))
	got := d.do("CREATE MIRROR shop FROM MYSQL db TABLES ('ord*', 'ordrs') EXCEPT ('ord%')").MirrorWarnings
	if len(got) != 2 || !strings.Contains(got[0], `"ordrs" in TABLES`) || !strings.Contains(got[1], `"ord%" in EXCEPT`) {
		t.Errorf("the warnings are %q", got)
	}
}

func TestMirrorNamesAnUnknownType(t *testing.T) {
	d := newMirrorDomain(t, shopMirror, sourceTable("", "t", "id BIGINT", "x MEDIUMTEXT"))
	const want = "the column `x`, for which the connector reports the type \"MEDIUMTEXT\""
	if got := d.state().Skipped; len(got) != 1 || !strings.Contains(got[0].Reason, want) {
		t.Errorf("it skips %v", got)
	}
}

func TestStoredSpellingOfATypeIsNoChange(t *testing.T) {
	table := sourceTable("", "t", "id int8", "at timestamptz", "note TEXT", "cost numeric(9,2)")
	d := newMirrorDomain(t, shopMirror+"CREATE VIEW v AS SELECT count(*) FROM shop_t", table)
	d.tables[0] = infer.WithCanonicalTypes(table)
	c := d.refreshAutomatically()
	if pending, restarts := d.state().Pending, modeltest.Restarted(c); len(pending)+len(restarts) > 0 {
		t.Errorf("%v is pending, and %v restarts", pending, restarts)
	}
	if got := mirrors.Tables(d.Catalog, "shop")[0].Inferred; !reflect.DeepEqual(*got, d.tables[0]) {
		t.Errorf("the mirror stores %+v", got)
	}
}

func TestMirrorNames(t *testing.T) {
	long := strings.Repeat("x", 62)
	var tables []descriptor.SourceTable
	for _, name := range [][2]string{
		{"", "Orders"}, {"", "orders"}, {"", "orders__changes"}, {"sales", "orders"}, {"", "sales_orders"},
		{"", "sales.orders"}, {"", "заказы"}, {"", "клиенты"}, {"", "a'\"`\\\n$$; --"}, {"", "taken"},
		{"", "{{ secret.db }}"}, {long, "a"}, {long, "b"},
	} {
		tables = append(tables, sourceTable(name[0], name[1], "id BIGINT"))
	}
	d := newMirrorDomain(t, "CREATE SCHEMA shop_taken (a I64);"+shopMirror,
		append(tables, sourceTable("", "reserved", "id BIGINT", "_op VARCHAR"))...)
	targets := map[string]ident.Name{}
	for _, table := range mirrors.Tables(d.Catalog, "shop") {
		target := mirrors.TargetTableName(d.Catalog, table)
		targets[target[:min(len(target), 63)]] = table.DefName()
		stored, errs := parse.Statement(print.Statement(table))
		if len(errs) > 0 || !astutil.Equivalent(infer.InferredLike(stored.(ast.Definition), table), table) {
			t.Errorf("%s is not read back: %v", print.Statement(table), errs)
		}
	}
	if len(targets) != len(tables) || targets["orders"] != "shop_orders" || targets["sales_orders"] != "shop_sales_orders" {
		t.Errorf("the targets are %q", targets)
	}
	if skipped := d.state().Skipped; len(skipped) != 1 || !strings.Contains(skipped[0].Reason, "_op") {
		t.Errorf("skipped %v", skipped)
	}

	d.do("DROP MIRROR shop; CREATE MIRROR shop FROM MYSQL db TABLES ('*orders') EXCEPT ('sales*')")
	if left := mirrors.Tables(d.Catalog, "shop"); len(left) != 1 || mirrors.TargetTableName(d.Catalog, left[0]) != "" {
		t.Errorf("%d tables are left, want one without a target", len(left))
	}
}

func TestMirrorTargetNames(t *testing.T) {
	d := newMirrorDomain(t, shopMirror, sourceTable("", "Order Items", "id BIGINT"))
	d.do("DROP MIRROR shop;" + shopMirror + `CREATE MIRROR rival FROM MYSQL db TO CLICKHOUSE ch;
CREATE CLIENT store TYPE S3 CONFIG {'endpoint' = 'https://s3.invalid'};
CREATE CLIENT rest TYPE ICEBERG_REST CONFIG {'uri' = 'https://catalog.invalid'};
CREATE MIRROR lake FROM MYSQL db TO ICEBERG ON S3 store NAMESPACE 'a' CATALOG rest;
CREATE MIRROR lake2 FROM MYSQL db TO ICEBERG ON S3 store NAMESPACE 'b' CATALOG rest`)
	for mirror, want := range map[ident.Name]string{
		"shop": "Order Items", "rival": "Order Items_????????", "lake": "order_items", "lake2": "order_items",
	} {
		got := mirrors.TargetTableName(d.Catalog, mirrors.Tables(d.Catalog, mirror)[0])
		if matched, _ := path.Match(want, got); !matched {
			t.Errorf("%s writes to %q, want %q", mirror, got, want)
		}
	}
}

func TestMirrorRejections(t *testing.T) {
	keyless := sourceTable("", "keyless", "a BIGINT")
	keyless.Key = nil
	d := newMirrorDomain(t, shopMirror+"CREATE VIEW v AS SELECT * FROM shop_t", sourceTable("", "t", "id BIGINT"), keyless)
	for text, want := range map[string]string{
		"DROP TABLE shop_t":                           "belongs to MIRROR shop",
		"ALTER EMITTER shop_t RENAME TO e":            "belongs to MIRROR shop",
		"DROP MIRROR shop":                            "VIEW v",
		"DROP CLIENT ch":                              "MIRROR shop",
		"ALTER MIRROR m REFRESH":                      "there is no MIRROR m",
		"CREATE MIRROR m FROM MYSQL nowhere":          "there is no CLIENT nowhere",
		"CREATE MIRROR m FROM MYSQL ch":               "a client of type MYSQL",
		"CREATE MIRROR m FROM MYSQL db TO MYSQL db":   "the tables that it reads",
		"CREATE VIEW w AS SELECT * FROM shop_keyless": "shop_keyless",

		"ALTER TABLE shop_t SET RETENTION INTERVAL '1' DAY ON id":         "belongs to MIRROR shop",
		"CREATE TABLE x (LIKE SOURCE) FROM MYSQL db":                      "does not name its source table",
		"CREATE TABLE x (LIKE SOURCE) FROM MYSQL db TABLE y":              "no such table",
		"CREATE TABLE x (LIKE SOURCE) FROM MYSQL db TABLE keyless":        "no primary key",
		"CREATE TABLE x (LIKE SOURCE EXCLUDE (id)) FROM MYSQL db TABLE t": "part of the key",
		"CREATE TABLE x (LIKE SOURCE EXCLUDE (z)) FROM MYSQL db TABLE t":  "no column `z`",
		"CREATE TABLE x (LIKE SOURCE) FROM FILE 'in' DECODE TEXT":         "JSON, CSV, Avro and Parquet",
		"CREATE EMITTER x FROM v TO STDOUT ENCODE AVRO SCHEMA v":          "needs a codec",
	} {
		_, errs := d.try(nspltest.Parse[ast.Statement](t, text)...)
		if len(errs) == 0 || !strings.Contains(errs.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, errs, want)
		}
	}
}

func TestLikeSource(t *testing.T) {
	const table = "TABLE x (LIKE SOURCE EXCLUDE (b), twice AS id * 2, a VARCHAR) FROM MYSQL db SNAPSHOT TABLE t"
	d := newMirrorDomain(t, "CREATE "+table, sourceTable("", "t", "id BIGINT", "A DATE", "b BLOB", "c REAL[]"))
	d.tables = nil // nothing below asks the source again
	if notice := d.do("CREATE IF NOT EXISTS " + table).Notices[0]; notice != "" {
		t.Error(notice)
	}
	d.do("ALTER CLIENT db RENAME TO other; ALTER TABLE x RENAME TO y; CREATE VIEW v AS SELECT upper(a) FROM y")
	if got := d.columns("y"); got != "id A c twice" {
		t.Errorf("the columns are %s", got)
	}
}

func TestOfflineCheckSkipsReadersOfInferredColumns(t *testing.T) {
	base := modeltest.MustChangeRunning(t, catalog.Catalog{Domain: "d"},
		mirrorClients+shopMirror+"CREATE TABLE x (LIKE SOURCE, PRIMARY KEY (a)) FROM MYSQL db TABLE t").Catalog
	base = modeltest.MustChangeRunning(t, base, "CREATE TABLE declared (a INT PRIMARY KEY) FROM MYSQL db TABLE u").Catalog
	for _, text := range []string{
		"CREATE VIEW v AS SELECT a FROM x", "CREATE VIEW w AS SELECT b FROM v", "CREATE VIEW s AS SELECT c FROM shop_orders",
		"CREATE EMITTER e FROM s TO STDOUT ENCODE JSON", "CREATE EMITTER f FROM shop_items TO STDOUT ENCODE JSON",
	} {
		c := modeltest.MustChangeRunning(t, base, text)
		base = c.Catalog
		if len(c.Warnings) != 1 || c.Warnings[0].Code != fault.SQLSource {
			t.Errorf("%s: the warnings are %v", text, c.Warnings)
		}
	}
	if _, errs := modeltest.ChangeRunning(t, base, "CREATE VIEW z AS SELECT * FROM orders"); len(errs) == 0 {
		t.Error("a view of an unknown table is accepted")
	}
}

func TestMirrorSkipsTablesOfOnlineSchemaChanges(t *testing.T) {
	const skipped = "__t_new _t_20260102030405_del _t_ghc _t_gho _t_old"
	var tables []descriptor.SourceTable
	for name := range strings.FieldsSeq(skipped + " t t_old _t _other_new _t_new") {
		tables = append(tables, sourceTable("", name, "id BIGINT"))
	}
	d := newMirrorDomain(t, "CREATE MIRROR shop FROM MYSQL db TABLES ('*', '_t_new')", tables...)
	var names []string
	for _, entry := range d.state().Skipped {
		names = append(names, entry.Table)
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != skipped {
		t.Errorf("got %s, want %s", got, skipped)
	}
}

func TestIncludingTypes(t *testing.T) {
	const mirror = "CREATE MIRROR shop INCLUDING TYPES FROM MYSQL db TO CLICKHOUSE ch;"
	orders := func(createdType string) []descriptor.SourceTable {
		table := sourceTable("", "orders", "id BIGINT", "wait VARCHAR", "created TIMESTAMP")
		for i, name := range []string{"integer", "interval", createdType} {
			table.Columns[i].PostgresType = name
		}
		return []descriptor.SourceTable{table}
	}
	d := newMirrorDomain(t, "", orders("timestamp(3)")...)
	if _, errs := d.try(nspltest.Parse[ast.Statement](t, mirror)...); !strings.Contains(fmt.Sprint(errs), "PostgreSQL's dialect") {
		t.Errorf("in DuckDB's dialect, got the errors %v", errs)
	}
	d.dialect = ast.Postgres
	d.do(mirror)
	if got := d.columns("shop_orders"); got != "id wait created wait__text created__text" {
		t.Errorf("got the columns %s", got)
	}
	for _, step := range []struct {
		createdType string
		resets      bool
	}{{"timestamp(6)", false}, {"timestamptz", true}, {"timestamptz(3)", false}} {
		d.tables = orders(step.createdType)
		if c := d.refreshAutomatically(); (len(c.Restarts) > 0) != step.resets {
			t.Errorf("%s resets %v", step.createdType, c.Restarts)
		}
	}
}
