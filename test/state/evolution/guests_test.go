// SPDX-License-Identifier: Apache-2.0

package evolution

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// counting has a guest that counts the rows of its branch. It finds its input fields by name, requires
// exactly these output fields, and rejects state that was saved under other schemas or another key.
const counting = `CREATE DOMAIN d; USE d;
CREATE RESOURCE files;
UPLOAD RESOURCE files VERSION 'files';
CREATE SCHEMA reading (location STRING, date DATETIME, temp_max F64);
CREATE SCHEMA trend (location STRING, date DATETIME, temp_max F64, days I64, mean F64);
CREATE SCHEMA place (location STRING);
CREATE BRANCH by_place SCHEMA place TTL 1d;
CREATE RELAY readings SCHEMA reading BRANCHED BY by_place;
CREATE RELAY trends SCHEMA trend BRANCHED BY by_place;
CREATE INGESTOR reader FROM FILE 'in.ndjson' FOLLOW DECODE JSON TO readings;
CREATE WASM PROCESSOR counter FROM readings USING RESOURCE files VERSION LATEST FILE 'counter.wasm'
  MAX FUEL 100000000 MAX MEMORY 16MiB TO trends ON GLOBAL ERROR LOG;
CREATE EMITTER writer FROM trends TO FILE 'out.ndjson' ENCODE JSON;
START;`

// reading returns a line of input that begins with the given members.
func reading(members string, temperature int) string {
	return fmt.Sprintf(`{%s,"date":"2020-01-01T00:00:00Z","temp_max":%d}`, members, temperature)
}

// customSection changes the bytes of a module, but not what it does.
const customSection = "\x00\x02\x01x"

func (d *driver) addGuest(name, from string) {
	d.Write("files/"+name, string(nodes.ReadFile(d.t, "../../../wasm/guest/testdata/"+from)))
}

func TestGuestStateSurvivesSchemaChanges(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, d *driver) {
		d.addGuest("counter.wasm", "c_counter.wasm")
		d.Write("in.ndjson", "")
		d.deploy(counting, "in.ndjson", reading(`"location":"x"`, 2))
		d.AwaitRows("out.ndjson", 1)

		// The new fields come first, so that every column moves.
		program := strings.NewReplacer(
			"reading (", "reading (note STRING OPTIONAL, ",
			"trend (", "trend (extra I64 OPTIONAL, note STRING OPTIONAL, ",
		).Replace(counting)
		plan := d.deploy(program, "in.ndjson", reading(`"location":"x","note":"n"`, 4))
		nodes.Contains(t, plan, "note WASM PROCESSOR counter", "input.note is hidden")
		d.AwaitRows("out.ndjson", 2)

		program = strings.NewReplacer("location", "city", "by_place", "by_city").Replace(program)
		d.deploy(program, "in.ndjson", reading(`"city":"x"`, 6))
		d.awaitDescribed("WASM PROCESSOR counter", "branch.city as location")
		d.ExpectUnordered("out.ndjson", "1,2,<nil>,<nil>,<nil> 2,3,n,<nil>,<nil> 3,4,<nil>,x,<nil>",
			"days", "mean", "note", "city", "extra")

		// A required field resets the state. The module still knows only the old names and outputs.
		program = strings.NewReplacer("reading (", "reading (id I64, ", "out.ndjson", "reset.ndjson").Replace(program)
		plan = d.deploy(program, "in.ndjson", reading(`"id":1,"city":"x"`, 8))
		nodes.Contains(t, plan, "reset WASM PROCESSOR counter")
		d.ExpectUnordered("reset.ndjson", "1,8,x", "days", "mean", "city")
	})
}

func TestUnchangedModuleKeepsItsNamesAfterResets(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	d.addGuest("counter.wasm", "c_counter.wasm")
	d.addGuest("copy.wasm", "c_counter.wasm")
	d.Write("in.ndjson", "")
	d.deploy(counting, "")
	program := strings.NewReplacer("location", "city", "trends", "results").Replace(counting)
	d.deploy(program, "in.ndjson", reading(`"city":"x"`, 2))
	want := "1,x"
	d.ExpectUnordered("out.ndjson", want, "days", "city")

	for _, reset := range []string{
		"RESET WASM PROCESSOR counter STATE IN DOMAIN d FOR ALL BRANCHES",
		"ALTER WASM PROCESSOR counter SET RESOURCE files VERSION 1 FILE 'copy.wasm'",
		"ALTER SCHEMA reading ADD FIELD id I64",
	} {
		d.Nervix("--domain", "d", "-c", reset).Must(t)
		row := reading(`"city":"x"`, 2)
		if strings.Contains(reset, "FIELD id") {
			row = reading(`"city":"x","id":1`, 2)
		}
		d.Append("in.ndjson", row)
		want += " 1,x"
		d.ExpectUnordered("out.ndjson", want, "days", "city")
	}
}

func TestPlanKnowsTheNamesFromEarlierRenames(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	d.addGuest("counter.wasm", "c_counter.wasm")
	d.Write("in.ndjson", "")
	d.deploy(counting, "")
	d.deploy(strings.ReplaceAll(counting, "trends", "results"), "")
	plan := d.deploy(strings.ReplaceAll(counting, "trends", "means"), "")
	nodes.Contains(t, plan, "relay means as trends")
}

func TestApplyKeepsStateIfTheModuleHasTheSameBytes(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, d *driver) {
		d.addGuest("counter.wasm", "c_counter.wasm")
		d.Write("in.ndjson", "")
		program, want := counting, ""
		deploy := func(days int, edits ...string) string {
			t.Helper()
			program = strings.NewReplacer(edits...).Replace(program)
			if d.session != nil {
				d.Write("next.nspl", program)
				plan := d.Nervix("apply", "--plan", "--prune", "next.nspl").Stdout
				if days > 1 && strings.Contains(plan, "reset") {
					t.Errorf("after %q the plan is:\n%s", edits, plan)
				}
			}
			plan := d.deploy(program, "in.ndjson", reading(`"location":"x"`, 2))
			want += fmt.Sprint(" ", days)
			d.ExpectUnordered("out.ndjson", want, "days")
			return plan
		}
		deploy(1)

		d.Write("files/README", "a new version with the same module")
		nodes.Contains(t, deploy(2), "keep WASM PROCESSOR counter", "RESOURCE files VERSION 1")
		d.addGuest("moved", "c_counter.wasm")
		edits := []string{"RESOURCE files", "RESOURCE guests", "counter.wasm", "moved"}
		if d.session != nil { // a rename needs --prune
			edits = append(edits, "PROCESSOR counter", "PROCESSOR days")
		}
		deploy(3, edits...)
		if plan := deploy(4); !d.stopped && strings.Contains(plan, "start DOMAIN") {
			t.Errorf("an unchanged program restarts the domain:\n%s", plan)
		}

		d.Write("files/moved", d.Read("files/moved")+customSection)
		nodes.Contains(t, deploy(1), "reset WASM PROCESSOR", "its module changes")
	})
}

// The previous fields are part of a backup, and end with the module.
func TestGuestSeesActualFieldsWithAnotherModule(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	d.addGuest("counter.wasm", "c_counter.wasm")
	d.Write("files/other.wasm", d.Read("files/counter.wasm")+customSection)
	d.Write("in.ndjson", "")
	d.deploy(counting, "in.ndjson", reading(`"location":"x"`, 2))
	d.AwaitRows("out.ndjson", 1)
	d.deploy(strings.Replace(counting, "reading (", "reading (note STRING OPTIONAL, ", 1), "")

	d.Nervix("backup", "domain", "d", "--output", "d.tar").Must(t)
	d.session.Do("STOP")
	d.session.Do("DROP DOMAIN d")
	d.Nervix("restore", "domain", "d", "--input", "d.tar", "--resume").Must(t)
	d.Append("in.ndjson", reading(`"location":"x"`, 4))
	d.ExpectUnordered("out.ndjson", "1,2 2,3", "days", "mean")

	d.Nervix("--domain", "d", "-c", "ALTER WASM PROCESSOR counter SET RESOURCE files VERSION 1 FILE 'other.wasm'").Must(t)
	if described := d.Nervix("--domain", "d", "-c", "DESCRIBE WASM PROCESSOR counter").Stdout; strings.Contains(described, "guest fields") {
		t.Errorf("the new module sees the previous fields:\n%s", described)
	}
	d.Append("in.ndjson", reading(`"location":"x"`, 6))
	d.ExpectUnordered("out.ndjson", "1,2 2,3 1,6", "days", "mean")

	// The new state must have been saved under the actual fields.
	d.Nervix("--domain", "d", "-c", "STOP; START").Must(t)
	d.Append("in.ndjson", reading(`"location":"x"`, 8))
	d.ExpectUnordered("out.ndjson", "1,2 2,3 1,6 2,7", "days", "mean")
}

func TestExportWarnsThatItLacksTheNamesOfAGuest(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	d.addGuest("counter.wasm", "c_counter.wasm")
	d.Write("in.ndjson", "")
	d.deploy(counting, "")
	if warnings := d.Nervix("export").Stderr; warnings != "" {
		t.Errorf("before any rename: %s", warnings)
	}
	d.deploy(strings.NewReplacer("location", "city", "trends", "results").Replace(counting), "")
	exported := d.Nervix("export")
	nodes.Contains(t, exported.Stderr, "WASM PROCESSOR counter", "input.city as location", "relay results as trends")
	nodes.Contains(t, exported.Stdout, "-- "+exported.Stderr)

	d.Apply(exported.Stdout)
	d.awaitDescribed("WASM PROCESSOR counter", "input.city as location")
	d.session.Do("STOP")
	nodes.Contains(t, d.Nervix("export").Stderr, exported.Stderr)
}
