// SPDX-License-Identifier: Apache-2.0

package activity

import (
	"cmp"
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	const whole = ""
	long := strings.Repeat(" ", MaxQueryBytes)
	for _, c := range []struct{ text, want string }{
		{"/* report */ SELECT * FROM t WHERE s = 'update' LIMIT 5;", whole},
		{"COPY (SELECT 1) TO STDOUT", whole},
		{`UPDATE "t" SET n = $1`, whole},
		{"COMMIT", whole},
		{"COPY t TO 'f' (SECRET 'x')", "COPY t TO ..."},
		{"EXPLAIN EXECUTE p('x')", "EXPLAIN EXECUTE p( ..."},
		{"INSERT INTO t VALUES (4111, 'x')", "INSERT INTO t VALUES ( ..."},
		{"WITH v AS (SELECT 'x') INSERT INTO t FROM v", "WITH v AS (SELECT ..."},
		{"WITH v AS (SELECT 'x')" + long + "INSERT INTO t FROM v", "WITH v AS (SELECT ..."},
		{"EXPLAIN UPDATE t SET s = 'x'", "EXPLAIN UPDATE t SET s = ..."},
		{"EXPLAIN DELETE FROM t WHERE s = 'x'", "EXPLAIN DELETE FROM t WHERE s = ..."},
		{"SELECT 'a; ALTER USER u PASSWORD x", "SELECT ..."},
		{"CREATE USER u IDENTIFIED BY unquoted", "CREATE USER u IDENTIFIED ..."},
		{"CREATE CLIENT c TOKEN unquoted", "CREATE CLIENT c TOKEN ..."},
		{"CREATE USER u WITH PASSWORD 'x'", "CREATE USER u WITH PASSWORD ..."},
		{"ALTER USER u PASSWORD unquoted", "ALTER USER u PASSWORD ..."},
		{`ALTER USER u PASWORD "x"`, "ALTER USER u PASWORD ..."},
		{"ALTER USER u PASWORD $$x", "ALTER USER u PASWORD ..."},
		{"EXPLAIN CREATE CLIENT c TYPE HTTP CONFIG {'url' = 'x'}", "EXPLAIN CREATE CLIENT c TYPE HTTP CONFIG ..."},
		{"SELECT a; SET app.key = 'x'", "SELECT a; ..."},
		{"SELECT a CREATE USER u PASSWORD 'x'", "SELECT a CREATE USER u PASSWORD ..."},
		{"SELECT a -- ALTER USER u PASSWORD 'x'", "SELECT a"},
		{"SELECT set_config('app.key', 'x', false)", "SELECT set_config( ..."},
		{"SELECT " + strings.Repeat("é", MaxQueryBytes), "SELECT " + strings.Repeat("é", MaxQueryBytes/2-4) + " ..."},
	} {
		if got := redact(c.text); got != cmp.Or(c.want, c.text) {
			t.Errorf("redact(%.60q) = %.60q", c.text, got)
		}
	}
}
