// SPDX-License-Identifier: Apache-2.0

package letters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// selects checks the result of a query at its first attempt.
func (s *shop) selects(query, want string) {
	s.t.Helper()
	if got := s.rows(query); got != want {
		s.t.Errorf("%s: got %q, want %q", query, got, want)
	}
}

func TestQueryReadsTheSource(t *testing.T) {
	s := open(t, orders+totals+`CREATE VIEW large AS SELECT customer, 2 * amount FROM orders WHERE amount > 1;
CREATE VIEW larger AS SELECT col2 FROM large WHERE col2 > 4;
CREATE VIEW pairs AS SELECT a.amount FROM orders a JOIN orders b USING (amount);
CREATE TABLE cards (customer VARCHAR SENSITIVE, line BIGINT AS metadata.line) FROM FILE 'in' DECODE JSON;
CREATE TABLE copied (amount BIGINT PRIMARY KEY);`, order(1), order(2)+order(3))
	s.selects("FROM orders LIMIT 2", "ann,1 ann,2")
	s.selects("FROM large", "ann,4 ann,6")
	s.selects("FROM larger", "6")
	s.selects("FROM cards LIMIT 1", "<masked>,1")
	nodes.Contains(t, s.Refused("FROM cards WHERE customer = 'ann'"), "sensitive column")
	nodes.Contains(t, s.Refused("FROM pairs"), "stores no rows")
	s.Do("INSERT INTO copied SELECT amount FROM orders")
	s.selects("SELECT count(*) FROM orders JOIN copied USING (amount)", "3")

	// A query of a stopped domain reads the new records, and leaves them for the views.
	s.await("FROM totals", "3,6")
	s.Do("STOP")
	s.Append("in", order("seven"), order(4))
	s.selects("SELECT sum(amount) FROM orders", "10")
	nodes.Contains(t, fmt.Sprint(s.Do("FROM large").Warnings), "the query has skipped", "line 3")
	s.Do("START")
	s.await("FROM totals", "4,10")
	s.await("SELECT count(*) FROM letters", "1")
	nodes.Contains(t, s.Refused("INSERT INTO copied SELECT -amount FROM orders"), "cannot read the source", "line 3")
}

func TestLimitStopsReadingTheSource(t *testing.T) {
	s := open(t, "")
	s.Write("1.csv", "n,m\n"+strings.Repeat("1,2\n", 40_000))
	s.Write("2.csv", "m,n\n2,5\nbad,1\n")
	const source = " (n BIGINT, m BIGINT) FROM FILE '*.csv' DECODE CSV ON MESSAGE ERROR "
	s.Do("CREATE TABLE picky" + source + "WARN")
	s.Do("CREATE TABLE lenient" + source + "IGNORE")
	nodes.Contains(t, fmt.Sprint(s.Do("SELECT sum(n) FROM picky").Warnings), "2.csv, line 3")
	for _, query := range []string{"FROM picky LIMIT 1", "SELECT sum(n) FROM lenient"} {
		if warnings := s.Do(query).Warnings; len(warnings) > 0 {
			t.Errorf("%s has the warnings %v", query, warnings)
		}
	}
	s.selects("SELECT sum(n) FROM lenient", "40005")
}

func TestQueryWarnsOfAMissingColumn(t *testing.T) {
	s := open(t, "")
	s.Write("city=oslo/a.csv", "id,amount\n1,5\nbad,6\n")
	const columns = ` (id BIGINT, price BIGINT, "Net Price" BIGINT, city VARCHAR, twice BIGINT AS 2 * price, next AS id + 1)`
	s.Do("CREATE TABLE t" + columns + " FROM FILE '*/*.csv' DECODE CSV")
	s.Do("CREATE TABLE lenient" + columns + " FROM FILE '*/*.csv' DECODE CSV ON MESSAGE ERROR IGNORE")
	s.Do("CREATE TABLE copied (price BIGINT)")
	s.Write("a.json", `{"userId":1}`+"\n")
	s.Do("CREATE TABLE misspelled (user_id BIGINT) FROM FILE 'a.json' DECODE JSON")
	for statement, want := range map[string][]string{
		"FROM t":                              {"`price`", "`Net Price`", "check its spelling", "the query has skipped"},
		"FROM misspelled":                     {"sql.missing_column", "`user_id`", "userId"},
		"SELECT twice FROM t":                 {"sql.missing_column", "`price`"},
		"EXPLAIN ANALYZE SELECT price FROM t": {"sql.missing_column", "`price`"},
		`SELECT a.price, b."Net Price" FROM t a JOIN t b USING (id)`: {"`price`", "`Net Price`"},
		"INSERT INTO copied SELECT price FROM lenient":               {"sql.missing_column", "`price`:"},
	} {
		nodes.Contains(t, fmt.Sprint(s.Do(statement).Warnings), want...)
	}

	// The directory supplies the city.
	if warnings := fmt.Sprint(s.Do("SELECT id, city, next FROM t").Warnings); strings.Contains(warnings, "sql.missing_column") {
		t.Errorf("a query of the other columns has the warnings %s", warnings)
	}
}

func TestColumnsOfTextFiles(t *testing.T) {
	s := open(t, "", `{"id":1,"on":"2026-03-01","at":{"x":[1.5]},"any":1}`, `{"id":2,"any":"a"}`)
	s.responds("CREATE TABLE j (LIKE SOURCE, id SMALLINT) FROM FILE 'in' DECODE JSON", `inferred "on" DATE`, `"any" is JSON`)
	s.Append("in", `{"id":3,"tip":5}`)
	s.responds("ALTER TABLE j REFRESH", "inferred tip BIGINT")
	s.Write("city=oslo/a.csv", "Net amount;paid\n7;true\n")
	s.Do("CREATE TABLE c (LIKE SOURCE) FROM FILE '*/*.csv' DECODE CSV")
	s.crash()
	s.selects(`SELECT month("on"), "at".x[1], "any" FROM j WHERE id = 1`, "3,1.5,1")
	s.selects("SELECT count(*), sum(tip) FROM j", "3,5")
	s.selects("FROM c", "7,true,oslo")
	nodes.Contains(t, s.Apply(s.Nervix("export").Must(t)), "nothing to do")
}
