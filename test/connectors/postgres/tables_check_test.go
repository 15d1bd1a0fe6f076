// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestInvalidTablesWithAKey(t *testing.T) {
	t.Parallel()
	const slot = " FROM POSTGRES db SLOT s PUBLICATION p SNAPSHOT"
	const source = slot + " TABLE t"
	w := nodes.NewWorkspace(t)
	for _, c := range []struct{ table, want string }{
		{"(k INT)" + source, "add PRIMARY KEY"},
		{"(k INT PRIMARY KEY)" + slot, "does not name its source table"},
		{"(k INT, PRIMARY KEY (j))" + source, "sql.name"},
		{"(k INT PRIMARY KEY, _op INT)" + source, "is reserved"},
		{"(k INT, j AS k + 1, PRIMARY KEY (j))" + source, "computed column"},
		{"(k TIMESTAMP PRIMARY KEY, WATERMARK FOR k AS k)" + source, "WATERMARK is not supported"},
		{"(k INT) FROM FILE 'in' DECODE DEBEZIUM", "needs a table with a PRIMARY KEY"},
		{"(k INT PRIMARY KEY)" + source + "; CREATE EMITTER e FROM t WHERE k > 1 TO STDOUT ENCODE JSON", "sql.updating"},
		{
			"(k INT PRIMARY KEY)" + source + "; CREATE TABLE u (k INT PRIMARY KEY) FROM POSTGRES db SLOT s PUBLICATION q TABLE u",
			"another publication",
		},
	} {
		w.Write("p.nspl", "CREATE DOMAIN d; USE d; CREATE CLIENT db TYPE POSTGRES CONFIG {"+
			addr("postgres://app@db.invalid/shop?sslmode=disable")+"}; CREATE TABLE t "+c.table+";")
		done := w.Nervix("check", "p.nspl")
		nodes.Contains(t, done.Stdout+done.Stderr, "error[", c.want)
	}
}

// The rows after the malformed one wait for it, and must still be applied before the run ends.
func TestTableWithAKeyOverAFile(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", `{"k":1,"v":1}`, `{"k":2,"v":2}`, `{"k":"x"}`, `{"k":1,"v":3}`)
	done := nodes.Run(t, w.Dir, "sql",
		"CREATE TABLE t (k INT PRIMARY KEY, v INT) FROM FILE 'in' DECODE JSON; SELECT * FROM t ORDER BY k")
	nodes.Equal(t, done.Stdout, `{"k":1,"v":3}`+"\n"+`{"k":2,"v":2}`+"\n")
}
