// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// TestComposeDemo runs the files of the Compose demo, with the addresses of the test servers.
func TestComposeDemo(t *testing.T) {
	t.Parallel()
	const demo = "../../../packaging/demo/"
	w, db := newTopicPair(t), servers.Postgres(t)
	table := "demo" + w.in
	local := strings.NewReplacer(
		"kafka:9092", w.broker.Addr, "postgres://postgres@postgres/postgres?sslmode=disable", db.URL,
		"TOPIC 'orders'", "TOPIC '"+w.in+"'", "TABLE 'totals'", "TABLE '"+table+"'", "TABLE totals", "TABLE "+table)
	read := func(name string) string { return local.Replace(string(nodes.ReadFile(t, demo+name))) }
	psql := func(query string) string { return nodes.Pipe(w.t, "", db.Psql, db.URL, "-Atc", query) }

	psql(read("schema.sql"))
	w.create(w.in, 1)
	node := nodes.NewWorkspace(t)
	node.Serve()
	node.Apply(read("totals.sql"))
	w.produce(nodes.Pipe(t, "", "sh", "-c", "sh "+demo+"orders.sh | head -n 4"))
	nodes.Poll(t, "the table has the totals", func() bool {
		return psql("SELECT * FROM "+table+" ORDER BY 1") == "ann|2|86.00\nbob|1|74.50\neve|1|11.50\n"
	})
}
