// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/mysqlclient"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMirrorIncludingTypes(t *testing.T) {
	onBoth(t, func(f *fixture) {
		f.Exec(`CREATE TABLE t (id int PRIMARY KEY, a tinyint unsigned, b smallint unsigned, c int unsigned, d datetime(6),
			e time(1), g decimal(65,30), j json);
			INSERT INTO t VALUES (1, 255, 65535, 4294967295, '2026-03-01 23:30', '-838:59:58.5', 1.5, '{"b": 1, "aa": [2.5]}')`)
		f.do("CREATE DOMAIN app DIALECT postgres")
		f.node.Use("app")
		f.createClient("app", mysqlclient.SourceGrants)
		f.do("CREATE MIRROR m INCLUDING TYPES FROM MYSQL app", "START")

		const query = `SELECT count(*) AS n FROM m_t WHERE (a + b + c) / 2 = 2147516542 AND d::text = '2026-03-01 23:30:00'
			AND extract(epoch FROM e) = -3020398.5 AND g * 2 = 3 AND j::jsonb = '{"aa":[2.5],"b":1}'`
		stored := func() ([]map[string]any, error) { return f.stored(query) }
		f.awaitRows("SELECT count(*) n FROM t", stored)
		f.Exec("INSERT INTO t SELECT 2, a, b, c, d, e, g, j FROM t")
		f.awaitRows("SELECT count(*) n FROM t", stored)
		nodes.Contains(f.t, f.node.Do("VERIFY MIRROR m").Data, `"rows":2,"missing":0,"surplus":0,"different":0`)
	})
}

func TestMirrorOfDistantTimestampKeys(t *testing.T) {
	t.Parallel()
	onBoth(t, func(f *fixture) {
		target := mysqlclient.Create(f.t, f.Server)
		address := target.CreateUser("creator", mysqlclient.SinkGrants, mysqlclient.CreateGrants)
		f.Exec("CREATE TABLE t (ends datetime(6) PRIMARY KEY, n int); INSERT INTO t VALUES ('2026-03-01', 1)")
		f.do("CREATE DOMAIN app DIALECT postgres")
		f.node.Use("app")
		f.createClient("app", mysqlclient.SourceGrants)
		f.do("CREATE CLIENT copy TYPE MYSQL CONFIG {'addr' = '"+address+"'}",
			"CREATE MIRROR m INCLUDING TYPES FROM MYSQL app TO MYSQL copy", "START")
		awaitCopy := func() {
			f.awaitRows("SELECT * FROM t", func() ([]map[string]any, error) { return target.Rows("SELECT * FROM t") })
		}
		awaitCopy()

		f.Exec("INSERT INTO t VALUES ('9999-12-31 23:59:59.999999', 2), ('1000-01-01', 3); DELETE FROM t WHERE n = 1")
		awaitCopy()
		target.Exec("DELETE FROM t WHERE n = 2; INSERT INTO t VALUES ('5000-01-01', 4)")
		f.do("VERIFY MIRROR m REPAIR")
		awaitCopy()
	})
}
