// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

// changeAfter applies statements to a stopped domain that has been started a number of times.
func (d *domain) changeAfter(starts uint64, text string) *model.Candidate {
	d.t.Helper()
	copies := model.CompareModules(func(_, next model.Module) bool { return next.File == "copy" })
	c, faults := model.Check("farm", d.list(), nspltest.Parse[ast.Statement](d.t, text), model.Started(starts, false), copies)
	if len(faults) > 0 {
		d.t.Fatalf("%s: %v", text, faults)
	}
	d.apply(c)
	return c
}

func TestGuestKeepsItsFields(t *testing.T) {
	const base = `CREATE RESOURCE m; CREATE SCHEMA s (a I64, b I64); CREATE SCHEMA t (n I64);
		CREATE RELAY i SCHEMA s UNBRANCHED; CREATE RELAY o SCHEMA t UNBRANCHED;
		CREATE WASM PROCESSOR p FROM i USING RESOURCE m VERSION 1 FILE 'f' MAX FUEL 1 MAX MEMORY 1MiB
		  TO o ON GLOBAL ERROR LOG;`
	const add = "ALTER SCHEMA s ADD FIELD x I64 OPTIONAL"
	const rename, required = "ALTER SCHEMA s RENAME FIELD a TO c", "ALTER SCHEMA s ADD FIELD r I64"
	const renameOutput = "ALTER SCHEMA t RENAME FIELD n TO k"
	rewire := func(from, to string) string {
		return `CREATE RELAY i2 SCHEMA s UNBRANCHED; CREATE RELAY o2 SCHEMA t UNBRANCHED; DROP WASM PROCESSOR p;
			CREATE WASM PROCESSOR p FROM ` + from + ` USING RESOURCE m VERSION 1 FILE 'f' MAX FUEL 1 MAX MEMORY 1MiB
			` + to + ` ON GLOBAL ERROR LOG`
	}
	for _, c := range []struct {
		starts  uint64
		changes []string
		reset   bool // by the last change
		sees    string
	}{
		{1, []string{add}, false, "input.x is hidden"},
		{0, []string{add}, true, ""},
		{1, []string{add, "ALTER SCHEMA s DROP FIELD x"}, false, ""},
		{1, []string{add, "ALTER SCHEMA s DROP FIELD a"}, true, "input.x is hidden"},
		{1, []string{rename, required}, true, "input.c as a"},
		{1, []string{rename + ";" + required}, true, "input.c as a"},
		{1, []string{rename, "ALTER SCHEMA s DROP FIELD b"}, true, "input.c as a"},
		{1, []string{rename, "DROP SCHEMA s; CREATE SCHEMA s (c STRING, b I64)"}, true, "input.c as a"},
		{1, []string{rename, "ALTER SCHEMA s ADD FIELD a I64"}, true, "input.c as a, input.a as a~2"},
		{1, []string{rename, "ALTER SCHEMA s DROP FIELD c", "ALTER SCHEMA s ADD FIELD c I64 OPTIONAL"}, true,
			"input.c as a, input in its previous order"},
		{1, []string{rename, "ALTER WASM PROCESSOR p SET RESOURCE m VERSION 1 FILE 'copy'"}, true, "input.c as a"},
		{1, []string{rename, rewire("i2", "TO o")}, false, "input.c as a"},
		{1, []string{renameOutput, rewire("i", "TO o2")}, true, "o2.k as n"},
		{1, []string{renameOutput, rewire("i", "TO o2 TO o")}, true, "o2.k as n, o.k as n"},
		{1, []string{rewire("i", "TO o2")}, true, ""},
		{1, []string{"DROP SCHEMA s; CREATE SCHEMA s (y STRING OPTIONAL)"}, true, ""},
		{1, []string{add, "ALTER WASM PROCESSOR p SET MAX FUEL 2"}, false, "input.x is hidden"},
		{1, []string{add, "ALTER WASM PROCESSOR p SET RESOURCE m VERSION 2 FILE 'f'"}, true, ""},
		{1, []string{"ALTER SCHEMA s ADD FIELD x I64"}, true, ""},
		{1, []string{"ALTER SCHEMA t RENAME FIELD n TO k", "ALTER SCHEMA t RENAME FIELD k TO l"}, false, "o.l as n"},
		{1, []string{"ALTER SCHEMA t RENAME FIELD n TO k", "ALTER SCHEMA t RENAME FIELD k TO n"}, false, ""},
		{1, []string{"DROP SCHEMA s; CREATE SCHEMA s (b I64, a I64)"}, false, "input in its previous order"},
	} {
		d := newDomain(t, base)
		var last *model.Candidate
		for _, text := range c.changes {
			last = d.changeAfter(c.starts, text)
		}
		stored, _ := model.Build("farm", d.list())
		sees, reset := model.Plans[model.WASM](stored)[0].GuestDifferences(), len(last.StateLosses()) > 0
		if sees != c.sees || reset != c.reset {
			t.Errorf("%q: the guest sees %q, reset %v; want %q, %v", c.changes, sees, reset, c.sees, c.reset)
		}
	}
}

func TestTooManyPendingConversionsAreAnnouncedAsReset(t *testing.T) {
	const conversion = `{"from":"1","to":"1","starts":1}`
	info := `{"conversions":[` + strings.Repeat(conversion+",", 33_000) + conversion + `]}`
	for starts, wantReset := range map[uint64]bool{1: true, 2: false} {
		d := newDomain(t, `CREATE SCHEMA s (a I64);
			CREATE RELAY m SCHEMA s UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP`)
		for _, def := range d.list() {
			if def.DefName() == "m" {
				def.Head().StorageInfo = info
			}
		}
		losses := d.changeAfter(starts, "ALTER SCHEMA s ADD FIELD x I64 OPTIONAL").StateLosses()
		if reset := strings.Contains(fmt.Sprint(losses), "too many changes"); reset != wantReset {
			t.Errorf("after %d starts the losses are %v", starts, losses)
		}
	}
}
