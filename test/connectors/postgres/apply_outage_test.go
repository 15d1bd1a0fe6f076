// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestApplyReplacesAViewLiveWhileItsSinkFails(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "")
	m.Write("in", `{"k":1}`+"\n")
	m.Serve()
	program := m.program(`CREATE TABLE t (k BIGINT) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY k;
		CREATE EMITTER e FROM v TO POSTGRES copy INSERT TO TABLE v CREATE IF MISSING; START;`)
	program = strings.Replace(program, "/"+m.target.schema+"?", "/misspelled?", 1)
	m.Apply(program)
	m.AwaitResponse("d", "DESCRIBE EMITTER e", "queued rows: 1")

	m.Write("next.sql", strings.Replace(program, "count(*)", "max(k)", 1))
	plan := m.Nervix("apply", "--plan", "next.sql").Stdout
	nodes.Contains(t, plan, "replace VIEW v")
	nodes.Equal(t, strings.Contains(plan, "stop DOMAIN"), false)
}
