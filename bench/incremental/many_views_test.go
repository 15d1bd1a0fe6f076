// SPDX-License-Identifier: Apache-2.0

package incremental

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/usage"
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

	counts := slices.DeleteFunc([]int{1, 10, 20, 100}, func(count int) bool { return count >= *views })
	for _, count := range append(counts, *views) {
		name := fmt.Sprintf("views=%d: ", count)
		timed := min(count-created, 5)
		for created < count-timed {
			createViews(min(created+100, count-timed))
		}
		r.measure(name+"create one of the last", timed, func() { createViews(created + 1) })
		r.measure(name+"insert under them", *repeats, func() {
			sales++
			r.query(fmt.Sprintf("INSERT INTO sales VALUES (%d, 1, 1)", sales))
		})
		r.measure(name+"insert beside them", 5**repeats, func() {
			logins++
			r.query(fmt.Sprintf("INSERT INTO logins VALUES (%d)", logins))
		})
		nodes.Equal(r.b, r.query(fmt.Sprint("SELECT total FROM v", count)), fmt.Sprint(sales*(1+count)))
	}
	time.Sleep(30 * time.Second) // until the store has merged the last commits
	r.measure("idle for a second", 30, func() { time.Sleep(time.Second) })
	r.b.ReportMetric(float64(usage.OfProcesses(r.processes()...).ResidentBytes>>20), r.name+"-MiB")
}
