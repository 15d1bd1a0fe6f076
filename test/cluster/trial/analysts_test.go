// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"

	"github.com/jackc/pgx/v5"
)

// analystQueries has the queries of each team's analyst. They join up to 500,000 pairs, and
// return true in every consistent state of their views.
var analystQueries = map[string][]string{
	"shop": {
		fmt.Sprintf(`SELECT sum(a.amount - b.amount) = 0 AND count(DISTINCT a.id) = %d
			FROM order_facts a JOIN order_facts b ON a.shop = b.shop`, clerkCount*rowsPerClerk),
		`SELECT count(*) = max(place) AND sum(gap) = 0 FROM (
			SELECT a.id - b.id AS gap, row_number() OVER (ORDER BY a.amount - b.amount, a.id, b.id) AS place
			FROM order_facts a JOIN order_facts b ON a.id % 32 = b.id % 32) ranked`,
		`SELECT sum(cents) = 0 FROM (
			SELECT a.product, b.id, sum(cents) AS cents
			FROM order_facts a JOIN order_facts b ON a.product = b.product CROSS JOIN balances
			GROUP BY a.product, b.id) grouped`,
	},
	"supply": {
		`SELECT sum(gap) = 0 FROM (
			SELECT a.id, c.id AS other, sum(a.price - c.price) AS gap
			FROM price_list a CROSS JOIN price_list c GROUP BY a.id, c.id) grouped`,
		`SELECT sum(a.price - b.price) = 0 FROM price_list a CROSS JOIN price_list b
			JOIN price_list c ON c.id % 16 = (a.id + b.id) % 16`,
	},
}

// newAnalyst returns the job that runs the queries of a database in turn, each on a new connection.
// A wrong result fails the test.
func (tr *trial) newAnalyst(database string) *job {
	t, queries, attempt := tr.t, analystQueries[database], 0
	query := func(step int) error {
		attempt++
		conn, err := pgx.Connect(t.Context(), tr.userURL(database+"_analyst", database, attempt))
		if err != nil {
			return err
		}
		defer conn.Close(t.Context())
		// Each query gets its turn on each node, although their numbers may be the same.
		text := queries[(step+step/len(queries))%len(queries)]
		var consistent *bool
		err = conn.QueryRow(t.Context(), text).Scan(&consistent)
		if err == nil && (consistent == nil || !*consistent) {
			t.Errorf("the analyst of %s has read an inconsistent state: %s", database, text)
		}
		return err
	}
	return &job{name: "the analyst of " + database, interval: *queryInterval, toCluster: query}
}
