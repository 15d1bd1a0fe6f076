// SPDX-License-Identifier: Apache-2.0

package postgres_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestRandomJoinsInPostgresDialect(t *testing.T) {
	reference := pgclient.Connect(t, servers.Postgres(t).URL)
	reference.Run("SET jit = off")
	conn := pgclient.CreateDatabase(t, nodes.NewWorkspace(t).Serve("--default-dialect=postgres"), "joins")
	var total, rejected int
	for seed := range soak.Seeds(100, 10_000) {
		g := &joinGenerator{Rand: rand.New(rand.NewPCG(seed, 0))}
		from, columns := g.from(2, nil)
		sql := fmt.Sprintf("SELECT %s / 2, sum(%s), count(*) FROM %s WHERE %s GROUP BY 1 ORDER BY 1 DESC LIMIT 2",
			g.pick(columns...), g.pick(columns...), from, g.condition(columns))
		got, err := conn.Try(sql)
		total++
		if pgclient.State(err) == "0A000" {
			rejected++
		} else if want := reference.Run(sql); got != want || err != nil {
			t.Fatalf("%s: got %q and %v, want %q", sql, got, err, want)
		}
	}
	if rejected > total/3 {
		t.Errorf("%d of %d queries are rejected", rejected, total)
	}
}

type joinGenerator struct {
	*rand.Rand
	tables int
}

func (g *joinGenerator) pick(options ...string) string { return options[g.IntN(len(options))] }

// from returns a tree of joins and its columns. Its tables may use the columns of an enclosing query.
func (g *joinGenerator) from(depth int, outer []string) (sql string, columns []string) {
	if depth == 0 || g.IntN(4) == 0 {
		g.tables++
		name := fmt.Sprint("t", g.tables)
		values := append([]string{"1", "2", "3", "NULL::int"}, outer...)
		sql = fmt.Sprintf("(VALUES (%s), (%s), (%s)) %s(n)", g.pick(values...), g.pick(values...), g.pick(values...), name)
		return sql, []string{name + ".n"}
	}
	left, leftColumns := g.from(depth-1, outer)
	right, rightColumns := g.from(depth-1, outer)
	columns = append(leftColumns, rightColumns...)
	kind := g.pick("INNER", "LEFT", "RIGHT", "FULL")
	on := g.pick(leftColumns...) + " = " + g.pick(rightColumns...)
	if kind != "FULL" { // PostgreSQL needs an equality for that
		on = g.pick(on, on, "true") + " AND " + g.condition(append(columns, outer...))
	}
	return fmt.Sprintf("(%s %s JOIN %s ON %s)", left, kind, right, on), columns
}

func (g *joinGenerator) condition(columns []string) string {
	a, b := g.pick(columns...), g.pick(columns...)
	if g.tables < 12 && g.IntN(4) == 0 {
		from, inner := g.from(1, []string{b})
		return fmt.Sprintf("%s (SELECT %s FROM %s WHERE %s)",
			g.pick("EXISTS", "NOT EXISTS", a+" IN", a+" NOT IN"), g.pick(inner...), from, g.condition(append(inner, a)))
	}
	return g.pick("true", "true", a+" = "+b, a+" <= "+b, a+" IS NULL", a+" = 2", "coalesce("+a+", 1) = "+b)
}
