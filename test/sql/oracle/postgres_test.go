// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// postgresForms replaces the most frequent forms that PostgreSQL lacks. Queries with others are skipped.
var postgresForms = strings.NewReplacer(
	" // ", " / ", "second(#t)", "extract(second FROM #t)::BIGINT", "[#n, #n][2]", "(ARRAY[#n, #n])[2]", "[#n", "ARRAY[#n",
	"{'m': #n}.m", "(jsonb_build_object('m', #n) ->> 'm')::BIGINT", "#n / 0", "#n / 3", " IGNORE NULLS", "",
	"nullif(", "nullif(", "if(#p, ", "(CASE WHEN #p THEN ", ", NULL)", " END)",
)

var bareSeconds = regexp.MustCompile(`INTERVAL (\d+) SECOND`)

// Each query must give PostgreSQL's rows or be rejected, both when it runs once and as a view while rows change.
func TestRandomQueriesInPostgresDialect(t *testing.T) {
	const queriesPerSeed, viewsPerSeed = 40, 8
	reference := servers.Postgres(t)
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	var total, answered, views int
	for seed := range soak.Seeds(1, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), dialect: postgresForms}
			p := newPostgresPair(t, node, reference.Addr, fmt.Sprint("random", seed))
			p.insertRows(g, 20)

			var viewQueries []string
			for range queriesPerSeed {
				text, want := p.validQuery(g)
				total++
				got, err := sortedRows(t, p.ours, text)
				if p.isRejected(text, err) {
					continue
				}
				answered++
				p.compare(text, got, want)
				if len(viewQueries) < viewsPerSeed {
					_, err := p.ours.Try(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s", len(viewQueries), text))
					if !p.isRejected(text, err) {
						viewQueries = append(viewQueries, text)
					}
				}
			}

			p.insertRows(g, 8)
			for _, table := range tableNames {
				p.run(fmt.Sprintf("UPDATE %s SET k = k + 1, d = -d, s = upper(s) WHERE p; DELETE FROM %[1]s WHERE n %% 3 = 0", table))
			}
			for i, text := range viewQueries {
				want, err := sortedRows(t, p.theirs, text)
				if err != nil { // the new rows can make it fail
					continue
				}
				got, err := sortedRows(t, p.ours, fmt.Sprint("SELECT * FROM v", i))
				nodes.NoError(t, err)
				p.compare("the view "+text, got, want)
				views++
			}
			p.ours.Run("STOP")
		})
	}
	t.Logf("compared %d of %d queries, and %d views", answered, total, views)
	if answered < total*3/4 || views == 0 {
		t.Error("too many queries are rejected")
	}
}

// A postgresPair has the same tables in PostgreSQL's dialect and on the real server.
type postgresPair struct {
	t            *testing.T
	ours, theirs *pgclient.Conn
}

func newPostgresPair(t *testing.T, node *nodes.Node, referenceAddr, database string) postgresPair {
	prefix := "postgresql://test@" + referenceAddr + "/"
	pgclient.Connect(t, prefix+"postgres").Run("CREATE DATABASE " + database + " TEMPLATE template0 LC_CTYPE 'C.UTF-8'")
	p := postgresPair{t, pgclient.CreateDatabase(t, node, database), pgclient.Connect(t, prefix+database)}
	p.run("SET TIME ZONE 'Europe/Berlin'; SET jit = off")
	columns := strings.NewReplacer("DOUBLE", "FLOAT8", "TIMESTAMP", "TIMESTAMPTZ").Replace(columnList)
	for _, table := range tableNames {
		p.run("CREATE TABLE " + table + " (" + columns + ")")
	}
	return p
}

func (p postgresPair) run(sql string) {
	p.theirs.Run(sql)
	p.ours.Run(sql)
}

// insertRows adds about count rows to each table. PostgreSQL converts them from JSON to the format of COPY.
func (p postgresPair) insertRows(g *generator, count int) {
	for _, table := range tableNames {
		objects := strings.ReplaceAll(strings.TrimSpace(strings.Join(g.rows(table, count), "")), "\n", ",")
		convert := fmt.Sprintf("COPY (SELECT * FROM json_populate_recordset(NULL::%s, $$[%s]$$)) TO STDOUT", table, objects)
		var rows strings.Builder
		nodes.Must(p.theirs.PgConn().CopyTo(p.t.Context(), &rows, convert))
		for _, conn := range []*pgclient.Conn{p.ours, p.theirs} {
			nodes.Must(conn.PgConn().CopyFrom(p.t.Context(), strings.NewReader(rows.String()), "COPY "+table+" FROM STDIN"))
		}
	}
}

// validQuery returns the next query that PostgreSQL accepts, and its rows.
func (p postgresPair) validQuery(g *generator) (text string, rows []string) {
	for {
		text = bareSeconds.ReplaceAllString(g.view(), "INTERVAL '$1 seconds'")
		rows, err := sortedRows(p.t, p.theirs, text)
		if pgclient.State(err) == "" {
			nodes.NoError(p.t, err)
			return text, rows
		}
	}
}

// isRejected reports whether err is set, and fails the test if it is an internal error.
func (p postgresPair) isRejected(text string, err error) bool {
	if err == nil {
		return false
	}
	p.t.Logf("rejected: %v\n%s", err, text)
	if state := pgclient.State(err); state == "" || state == "XX000" {
		p.t.Fail()
	}
	return true
}

func (p postgresPair) compare(text string, got, want []string) {
	if !slices.Equal(got, want) {
		p.t.Errorf("%s\n-PostgreSQL +Nervix:\n%s", text, cmp.Diff(want, got))
	}
}

// sortedRows returns the result of a query in canonical form.
func sortedRows(t *testing.T, conn *pgclient.Conn, text string) (rows []string, _ error) {
	result := conn.PgConn().ExecParams(t.Context(), text, nil, nil, nil, nil).Read()
	for _, row := range result.Rows {
		values := make([]any, len(row))
		for i, value := range row {
			switch oid := result.FieldDescriptions[i].DataTypeOID; {
			case value == nil:
			case oid == pgtype.NumericOID, oid == pgtype.Float8OID:
				values[i] = nodes.Must(strconv.ParseFloat(string(value), 64))
			default:
				values[i] = string(value)
			}
		}
		rows = append(rows, canonical(values))
	}
	slices.Sort(rows)
	return rows, result.Err
}
