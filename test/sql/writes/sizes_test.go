// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// A star has enough sales for views to be planned by size. Its foreign keys can be null, or match no row.
type star struct {
	*pgclient.Conn
	t      *testing.T
	random *rand.Rand
}

const starSales, starShops, starCities = 17_000, 40, 8

func newStar(t *testing.T, n *nodes.Node, dialect string, seed uint64) star {
	name := fmt.Sprint(dialect, "_", seed)
	pgclient.Connect(t, pgclient.URL(n, "postgres")).Run("CREATE DATABASE " + name + " DIALECT " + dialect)
	s := star{pgclient.Connect(t, pgclient.URL(n, name)), t, rand.New(rand.NewPCG(seed, 0))}
	s.Run("CREATE TABLE sales (id BIGINT PRIMARY KEY, shop INTEGER, city BIGINT, paid BIGINT, n INTEGER, " +
		"cost DECIMAL(9,2), online BOOLEAN)")
	s.Run("CREATE TABLE shops (id BIGINT PRIMARY KEY, city BIGINT, brand TEXT)")
	s.Run("CREATE TABLE cities (id INTEGER PRIMARY KEY, zone BIGINT)")
	s.Run("CREATE TABLE tags (shop BIGINT, tag BIGINT)") // it has equal rows
	return s
}

// number returns an integer below limit, or sometimes NULL.
func (s star) number(limit int) string {
	if s.random.IntN(10) == 0 {
		return "NULL"
	}
	return strconv.Itoa(s.random.IntN(limit))
}

// insert adds rows with the ids from first to end, exclusive.
func (s star) insert(table string, first, end int) {
	var rows strings.Builder
	for id := first; id < end; id++ {
		values := []string{strconv.Itoa(id)}
		switch table {
		case "sales":
			cost := strings.Replace(s.number(99)+".25", "NULL.25", "NULL", 1)
			online := []string{"true", "false", "NULL"}[s.random.IntN(3)]
			values = append(values, s.number(starShops), s.number(starCities+1), s.number(1000), s.number(9), cost, online)
		case "shops":
			values = append(values, s.number(starCities+1), s.number(5))
		case "cities":
			values = append(values, s.number(3))
		case "tags":
			values = []string{s.number(starShops), s.number(2)}
		}
		fmt.Fprintln(&rows, strings.Join(values, ","))
	}
	statement := "COPY " + table + " FROM STDIN (FORMAT csv, NULL 'NULL')"
	_, err := s.PgConn().CopyFrom(s.t.Context(), strings.NewReader(rows.String()), statement)
	nodes.NoError(s.t, err)
}

func (s star) load() {
	s.insert("sales", 0, starSales)
	s.insert("shops", 4, starShops+4) // the first shops of the sales do not exist, and the last ones have none
	s.insert("cities", 0, starCities)
	s.insert("tags", 0, 60)
}

// change updates, deletes and inserts rows of all tables in one transaction.
func (s star) change() {
	shop, city, sale := s.random.IntN(starShops), s.random.IntN(starCities), s.random.IntN(starSales-50)
	s.Run("BEGIN")
	s.Run(fmt.Sprintf("DELETE FROM sales WHERE shop = %s OR id BETWEEN %d AND %[2]d + 49", s.number(starShops), sale))
	s.insert("sales", sale, sale+50)
	s.Run(fmt.Sprintf("UPDATE sales SET shop = %s, paid = %s WHERE id %% 500 = %d", s.number(starShops), s.number(9), shop))
	s.Run(fmt.Sprintf("UPDATE sales SET paid = NULL, n = NULL WHERE shop = %s", s.number(starShops)))
	s.Run(fmt.Sprintf("DELETE FROM shops WHERE id IN (%d, %s)", shop, s.number(starShops)))
	s.insert("shops", shop, shop+1)
	s.Run(fmt.Sprintf("UPDATE cities SET zone = %s WHERE id = %d", s.number(3), city))
	s.Run(fmt.Sprintf("DELETE FROM tags WHERE shop = %d", shop))
	s.insert("tags", 0, 3)
	s.Run("COMMIT")
}

// rows returns the sorted result of a query.
func (s star) rows(query string) string {
	return strings.Join(slices.Sorted(strings.SplitSeq(s.Run(query), "\n")), "\n")
}

// plan returns the plan that a new view would get.
func (s star) plan(query string) string { return s.Run("EXPLAIN CREATE VIEW planned AS " + query) }

// aggregators counts those that run for a view.
func (s star) aggregators(view string) int {
	return strings.Count(strings.ToLower(s.Run("EXPLAIN ANALYZE VIEW "+view)), "aggregator")
}

const (
	starCalls = "count(*) AS c1, count(f.paid) AS c2, sum(f.paid) AS c3, sum(f.n) AS c4, sum(f.cost) AS c5, " +
		"min(f.n) AS c6, max(f.cost) AS c7"
	toShops  = " JOIN shops s ON f.shop = s.id"
	toCities = " JOIN cities c ON s.city = c.id"
	byBrand  = "SELECT brand, " + starCalls + " FROM sales f" + toShops + " GROUP BY brand"
	byZone   = "SELECT zone, " + starCalls + " FROM sales f" + toShops + toCities + " GROUP BY zone"
)

// starQueries all get another plan once the tables have their rows.
var starQueries = []string{
	byBrand,
	byZone,
	"SELECT " + starCalls + " FROM sales f" + toShops + " WHERE brand = '1'",
	"SELECT brand, online, " + starCalls + " FROM sales f LEFT" + toShops + " GROUP BY brand, online",
	"SELECT brand, " + starCalls + " FROM sales f RIGHT" + toShops + " GROUP BY brand",
	"SELECT brand, count(*) AS c1 FROM sales f FULL" + toShops + " GROUP BY brand",
	"SELECT tag, " + starCalls + " FROM sales f" + toShops + " LEFT JOIN tags t ON t.shop = s.id GROUP BY tag",
	"SELECT brand, zone, count(*) FILTER (WHERE n > 3) AS c1, sum(cost * cost) AS c2 FROM sales f" + toShops +
		" JOIN cities c ON f.city = c.id GROUP BY brand, zone HAVING count(*) > 300",
	"SELECT " + starCalls + " FROM sales f WHERE NOT EXISTS (SELECT 1 FROM shops s WHERE s.id = f.shop)",
	// These need no second stage.
	"SELECT s.id, zone, " + starCalls + " FROM sales f" + toShops + toCities + " GROUP BY s.id, zone",
	"SELECT s.id, " + starCalls + " FROM shops s LEFT JOIN sales f ON f.shop = s.id GROUP BY s.id",
	// These do, because the key of the shops does not stay unique.
	"SELECT s.id, " + starCalls + " FROM sales f LEFT" + toShops + " GROUP BY s.id",
	"SELECT s.id, " + starCalls + " FROM sales f" + toShops + " JOIN tags t ON t.shop = s.id GROUP BY s.id",
	// These are only reordered.
	"SELECT zone, n FROM sales f" + toShops + toCities + " WHERE n < 2",
	"SELECT zone, count(DISTINCT paid) AS c1 FROM sales f" + toShops + toCities + " GROUP BY zone",
}

// Each query has a view from the time when the tables were empty, and one that is planned by their sizes.
func TestPlansBySizeKeepResults(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	for seed := range soak.Seeds(2, 40) {
		s := newStar(t, n, []string{"duckdb", "postgres"}[seed%2], seed)
		var writtenPlans []string
		for i, query := range starQueries {
			writtenPlans = append(writtenPlans, s.plan(query))
			s.Run(fmt.Sprintf("CREATE VIEW written%d AS %s", i, query))
		}
		s.load()
		for i, query := range starQueries {
			if s.plan(query) == writtenPlans[i] {
				t.Errorf("seed %d: %s keeps its plan:\n%s", seed, query, writtenPlans[i])
			}
			s.Run(fmt.Sprintf("CREATE VIEW planned%d AS %s", i, query))
		}
		compare := func(when string) {
			for i, query := range starQueries {
				got, want := s.rows(fmt.Sprint("SELECT * FROM planned", i)), s.rows(fmt.Sprint("SELECT * FROM written", i))
				if got != want {
					t.Fatalf("seed %d, %s: %s has\n%.2000s\nwant\n%.2000s", seed, when, query, got, want)
				}
			}
		}
		compare("after the load")
		for range 4 {
			s.change()
			compare("after a change")
		}

		// The subtotals of these shops exceed a BIGINT. The first two cancel, and the third shop does not exist.
		s.Run("INSERT INTO shops VALUES (100, 1, '1'), (101, 1, '1')")
		s.Run(fmt.Sprintf("INSERT INTO sales (id, shop, paid) VALUES (-1, 100, %d), (-2, 100, %[1]d), "+
			"(-3, 101, -%[1]d), (-4, 101, -%[1]d), (-5, 102, %[1]d), (-6, 102, %[1]d)", math.MaxInt64))
		compare("with large subtotals")
		nodes.Equal(t, isIncomplete(s.Conn, "planned0"), false)
		s.Run("DELETE FROM shops WHERE id = 101")
		compare("with large totals")
		s.Run("DELETE FROM sales")
		compare("without sales")
	}
}

func TestPlanBySizeStays(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	s := newStar(t, n, "duckdb", 1)
	s.load()
	s.Run("CREATE VIEW totals AS " + byZone)
	nodes.Equal(t, s.aggregators("totals"), 2)

	// A stored view has a size too.
	s.Run("CREATE VIEW copied AS SELECT id, shop FROM sales")
	s.Run("SELECT count(*) FROM copied")
	plan := s.plan("SELECT brand, count(*) FROM copied f" + toShops + " GROUP BY brand")
	nodes.Equal(t, strings.Count(plan, "Aggregate"), 2)

	// A new view would no longer be planned by size.
	s.Run("DELETE FROM sales WHERE id >= 500")
	nodes.Equal(t, strings.Count(s.plan(byZone), "Aggregate"), 1)
	n.Kill()
	s.Conn = pgclient.Connect(t, pgclient.URL(n.Restart(), "duckdb_1"))
	s.Run("CREATE OR REPLACE VIEW totals AS " + byZone)
	s.Run("ALTER TABLE cities ADD COLUMN note TEXT")
	s.change()
	nodes.Equal(t, s.rows("SELECT * FROM totals"), s.rows(byZone))
	nodes.Equal(t, s.aggregators("totals"), 2)

	// A new query can be computed from the second stage.
	const changed = "SELECT zone, max(f.cost) AS c7, sum(f.paid) + count(f.paid) AS c3, count(*) AS c1 FROM sales f" +
		toShops + toCities + " GROUP BY zone"
	nodes.Contains(t, s.Run("EXPLAIN CREATE OR REPLACE VIEW totals AS "+changed), "kept: its groups")
	s.Run("CREATE OR REPLACE VIEW totals AS " + changed)
	s.change()
	nodes.Equal(t, s.rows("SELECT * FROM totals"), s.rows(changed))
}

// A view that is planned by size runs beside its old generation, and must have the same plan at the switch.
func TestRebuildIsPlannedBySize(t *testing.T) {
	t.Parallel()
	s := newStar(t, nodes.StartCluster(t, 2, nodes.Options{}).Nodes[1], "duckdb", 1)
	s.Run("CREATE VIEW totals AS " + byBrand)
	s.load()
	nodes.Equal(t, s.aggregators("totals"), 1)
	s.Run("CREATE OR REPLACE VIEW totals AS " + byZone)
	s.change()
	nodes.Equal(t, s.rows("SELECT * FROM totals"), s.rows(byZone))
	nodes.Equal(t, s.aggregators("totals"), 2)
}

// The reader of a view keeps its operators although the key of that view is no longer unique.
func TestPlanBySizeOutlivesKeyOfView(t *testing.T) {
	t.Parallel()
	s := newStar(t, nodes.Start(t, nodes.Options{}), "duckdb", 1)
	s.load()
	const query = "SELECT s.id, count(*) AS n FROM sales f JOIN open_shops s ON f.shop = s.id GROUP BY s.id"
	s.Run("CREATE VIEW open_shops AS SELECT id FROM shops")
	s.Run("SELECT count(*) FROM open_shops")
	nodes.Equal(t, strings.Count(s.plan(query), "Aggregate"), 2)
	s.Run("CREATE VIEW totals AS " + query)
	s.Run("CREATE OR REPLACE VIEW open_shops AS SELECT id FROM shops UNION ALL SELECT id FROM shops")
	nodes.Equal(t, s.rows("SELECT * FROM totals"), s.rows(query))
}

func TestApplyAndRestoreKeepPlanBySize(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	n := w.Serve()
	s := newStar(t, n, "duckdb", 1)
	s.load()
	s.Run("CREATE VIEW totals AS " + byZone)
	check := func(s star) {
		t.Helper()
		s.change()
		nodes.Equal(t, s.rows("SELECT * FROM totals"), s.rows(byZone))
		nodes.Equal(t, s.aggregators("totals"), 2)
	}
	check(s)

	// A new view would no longer be planned by size, so any rebuild would show.
	s.Run("DELETE FROM sales WHERE id >= 500")
	nodes.Equal(t, strings.Count(s.plan(byZone), "Aggregate"), 1)
	program := w.Nervix("--domain", "duckdb_1", "export").Stdout
	w.Apply(program)
	check(s)
	nodes.Contains(t, w.Apply(strings.Replace(program, "zone BIGINT", "zone BIGINT, note TEXT", 1)), "alter TABLE cities")
	check(s)

	w.Nervix("backup", "domain", "duckdb_1", "--output", "star.tar").Must(t)
	w.Nervix("restore", "domain", "duckdb_1", "--as", "restored", "--input", "star.tar", "--resume").Must(t)
	restored := star{pgclient.Connect(t, pgclient.URL(n, "restored")), t, s.random}
	nodes.Equal(t, restored.rows("SELECT * FROM totals"), s.rows("SELECT * FROM totals"))
	check(restored)
}
