// SPDX-License-Identifier: Apache-2.0

package incremental

import (
	"fmt"
	"strings"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// runManyViews measures how the cost of a commit, and of doing nothing, grows with the number of views.
func (r *run) runManyViews() {
	r.query("CREATE TABLE sales (id BIGINT PRIMARY KEY, shop BIGINT, amount BIGINT)")
	r.query("CREATE TABLE logins (id BIGINT PRIMARY KEY)")
	var created, logins, sales int
	createViews := func(total int) {
		var script strings.Builder
		for created < total {
			created++
			fmt.Fprintf(&script, "CREATE VIEW v%d AS SELECT shop, sum(amount + %[1]d) AS total FROM sales GROUP BY shop;", created)
		}
		r.query(script.String())
		r.query(fmt.Sprint("SELECT * FROM v", created))
	}

	for _, count := range []int{1, *views} {
		name := fmt.Sprintf("views=%d: ", count)
		if created < count-1 {
			createViews(count - 1)
		}
		r.measure(name+"create the last", 1, func() { createViews(count) })
		r.measure(name+"insert under them", *repeats, func() {
			sales++
			r.query(fmt.Sprintf("INSERT INTO sales VALUES (%d, 1, 1)", sales))
		})
		r.measure(name+"insert beside them", 5**repeats, func() {
			logins++
			r.query(fmt.Sprintf("INSERT INTO logins VALUES (%d)", logins))
		})
		r.measure(name+"idle for a second", 5, func() { time.Sleep(time.Second) })
		nodes.Equal(r.b, r.query(fmt.Sprint("SELECT total FROM v", count)), fmt.Sprint(sales*(1+count)))
	}
}
