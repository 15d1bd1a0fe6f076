// SPDX-License-Identifier: Apache-2.0

package released

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// TestOutdatedViews opens the views of testdata/2679af98-names.sql, some of which release 0.6 has misread.
func TestOutdatedViews(t *testing.T) {
	n := nodes.Start(t, unpack(t, "testdata/2679af98-names.tar.zst"))
	c := pgclient.Connect(t, pgclient.URL(n, "shop"))

	warned := false
	config := nodes.Must(pgx.ParseConfig(pgclient.URL(n, "shop")))
	config.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) {
		warned = warned || strings.HasSuffix(notice.Message, "[sql.outdated]")
	}
	reader := nodes.Must(pgx.ConnectConfig(t.Context(), config))
	defer reader.Close(t.Context())
	expectOutdated := func(want string) {
		t.Helper()
		var got []string
		for view := range strings.FieldsSeq("correlated delayed joined kept monthly months named replaced restated titled") {
			warned = false
			nodes.Must(reader.Exec(t.Context(), "SELECT * FROM "+view))
			if described := strings.Contains(c.Run("DESCRIBE VIEW "+view), "outdated"); described != warned {
				t.Errorf("%s: a reader is warned: %t; DESCRIBE warns: %t", view, warned, described)
			}
			if warned {
				got = append(got, view)
			}
		}
		nodes.Equal(t, strings.Join(got, " "), want)
	}
	expectOutdated("delayed joined monthly months replaced restated")

	// A view keeps its meaning when a transaction computes it, and when it is rebuilt.
	c.Expect("BEGIN; UPDATE customers SET credit = 1; SELECT concat_ws(' ', a, b) FROM joined j(a, b)", "1 77")
	c.Run("ROLLBACK")
	c.Run("ALTER TABLE customers ADD COLUMN id int")
	c.ExpectError("ALTER TABLE orders ADD COLUMN position serial", "2BP01") // delayed cannot be rebuilt
	c.Run("CREATE OR REPLACE VIEW delayed AS SELECT id, INTERVAL '3 days 4:15' AS delay FROM orders")
	c.Run("ALTER TABLE orders ADD COLUMN position serial")
	c.ExpectError("ALTER TABLE orders RENAME note TO remark", "2BP01") // joined would get today's meaning
	c.Expect("SELECT concat_ws(' ', a, b) FROM joined j(a, b)", "1 77")
	c.Run("ALTER TABLE sales ADD CHECK (amount > 0)")
	c.Expect("SELECT n FROM months", "3")
	expectOutdated("joined monthly months replaced restated")

	c.Run("REFRESH MATERIALIZED VIEW monthly")
	c.Run("REFRESH MATERIALIZED VIEW joined")
	c.Run(`CREATE OR REPLACE VIEW replaced AS SELECT to_char(day, 'MM') AS "Day", sum(amount) AS total FROM sales GROUP BY "Day"`)
	c.Run(`CREATE OR REPLACE VIEW restated AS SELECT to_char(day, 'MM') AS "Day", sum(amount) AS total FROM sales GROUP BY day`)
	expectOutdated("")
	c.Run("ALTER TABLE orders RENAME note TO remark")
	c.Expect("SELECT concat_ws(' ', a, b) FROM joined j(a, b)", "77 1")
	c.Expect("SELECT concat_ws(' ', n, (SELECT count(*) FROM replaced), (SELECT count(*) FROM restated)) FROM months", "2 2 3")
}

func TestOutdatedViewSuggestsWorkingCommand(t *testing.T) {
	n := nodes.Start(t, unpack(t, "testdata/2679af98-names.tar.zst"))
	c := pgclient.Connect(t, pgclient.URL(n, "shop"))
	for _, view := range []string{`"Report"`, "archive.joined", `archive."Report"`} {
		_, command, found := strings.Cut(c.Run("DESCRIBE VIEW "+view), "; run ")
		command, _, _ = strings.Cut(command, "\n")
		if !found {
			t.Fatalf("%s is not outdated", view)
		}
		c.Run(command)
		c.Expect("SELECT a FROM "+view+" v(a)", "77")
	}
}
