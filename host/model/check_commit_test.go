// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"testing"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

func TestSlowCommitWarning(t *testing.T) {
	const base = `CREATE SCHEMA item (n I64); CREATE RELAY a SCHEMA item UNBRANCHED; CREATE RELAY b SCHEMA item UNBRANCHED;
		CREATE CLIENT s TYPE S3; CREATE JUNCTION j FROM a TO b;`
	source := func(mode string) string {
		return "CREATE INGESTOR i FROM S3 s BUCKET shop PREFIX 'in/' " + mode + " DECODE JSON TO a;"
	}
	sink := func(commit string) string {
		return "CREATE EMITTER e FROM b TO S3 s BUCKET shop PREFIX 'out/' " + commit + " ENCODE JSON;"
	}
	const because = ", because EMITTER e acknowledges rows only when it commits"
	const small, usual = "MODE ACK PARALLEL MAX 999", "INGESTOR i reads at most 999 rows per 1s" + because
	for _, c := range []struct{ stored, changes, want string }{
		{"", source("") + sink(""), ""},
		{"", source(small) + sink(""), usual},
		{source(small), sink(""), usual},
		{sink(""), source(small), usual},
		{"", source("MODE ACK SEQUENTIAL") + sink("COMMIT EACH 20ms"), "INGESTOR i reads at most 1 row per 20ms" + because},
		{"", source("MODE ACK PARALLEL MAX 1000") + sink("COMMIT EACH 1h"), ""},
		{"", source(small) + sink("COMMIT EACH 50ms"), ""},
		{"", source(small) + sink("COMMIT EACH 1h MAX SIZE 1KiB"), ""},
		{source(small) + sink(""), "CREATE SCHEMA other (n I64);", ""},
	} {
		got, faults := model.Check("farm", newDomain(t, base+c.stored).list(), nspltest.Parse[ast.Statement](t, c.changes))
		var messages string
		for _, w := range got.Warnings {
			messages += w.Message
		}
		if len(faults) > 0 || messages != c.want {
			t.Errorf("%s: got %q, %v; want %q", c.changes, messages, faults, c.want)
		}
	}
}
