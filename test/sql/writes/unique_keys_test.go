// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// uniqueKeyQueries rely on the key of the sales, which stays unique through their joins.
var uniqueKeyQueries = []string{
	"SELECT zone, count(DISTINCT f.id) AS c1, sum(DISTINCT f.id) AS c2 FROM sales f" + toShops + toCities + " GROUP BY zone",
	"SELECT s.id, count(DISTINCT f.id) AS c1 FROM shops s LEFT JOIN sales f ON f.shop = s.id GROUP BY s.id",
	"SELECT f.id, brand, " + starCalls + ", count(*) FILTER (WHERE n > 3) AS c8, max(brand) FILTER (WHERE online) AS c9 " +
		"FROM sales f LEFT" + toShops + " GROUP BY f.id, brand",
	"SELECT DISTINCT ON (f.id) f.id, paid, zone FROM sales f" + toShops + toCities + " ORDER BY f.id, zone",
}

// stateBytes returns the size of a view's state.
func (s star) stateBytes(view string) string {
	return s.Run("SELECT state_bytes FROM nervix.relations WHERE name = '" + view + "'")
}

// statefulStep matches what a unique key can remove from a plan. The joins may gain an Aggregate without DISTINCT.
var statefulStep = regexp.MustCompile(`DISTINCT |Top 1|Aggregate.*FILTER`)

func (s star) countStatefulSteps(query string) int {
	return len(statefulStep.FindAllString(s.plan(query), -1))
}

func overCopy(query string) string { return strings.Replace(query, "sales f", "copied f", 1) }

// Each query has a second view that reads a copy of the sales, whose key the compiler does not trust.
func TestUniqueKeysSaveState(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	for seed := range soak.Seeds(2, 40) {
		s := newStar(t, n, []string{"duckdb", "postgres"}[seed%2], seed)
		s.Run("CREATE VIEW copied AS SELECT * FROM sales")
		for i, query := range uniqueKeyQueries {
			s.Run(fmt.Sprintf("CREATE VIEW inferred%d AS %s", i, query))
			s.Run(fmt.Sprintf("CREATE VIEW plain%d AS %s", i, overCopy(query)))
		}
		s.load()
		for round := range 3 {
			if round > 0 {
				s.change()
			}
			for i, query := range uniqueKeyQueries {
				got, want := s.rows(fmt.Sprint("SELECT * FROM inferred", i)), s.rows(fmt.Sprint("SELECT * FROM plain", i))
				if got != want {
					t.Fatalf("seed %d, round %d: %s has\n%.2000s\nwant\n%.2000s", seed, round, query, got, want)
				}
			}
		}

		const shape = "SELECT column_name, data_type, is_nullable FROM information_schema.columns WHERE table_name = '%s%d'"
		for i, query := range uniqueKeyQueries {
			nodes.Equal(t, s.rows(fmt.Sprintf(shape, "inferred", i)), s.rows(fmt.Sprintf(shape, "plain", i)))
			if s.countStatefulSteps(query) >= s.countStatefulSteps(overCopy(query)) {
				t.Errorf("seed %d: %s does not use the key:\n%s", seed, query, s.plan(query))
			}
			t.Logf("view %d has %s bytes of state, and %s without the key",
				i, s.stateBytes(fmt.Sprint("inferred", i)), s.stateBytes(fmt.Sprint("plain", i)))
		}
	}
}
