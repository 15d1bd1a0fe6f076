// SPDX-License-Identifier: Apache-2.0

package evolution

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestStateSurvivesManyChangesToStoppedDomain(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	d.fill()
	d.session.Do("STOP")
	d.session.Do("ALTER SCHEMA event ADD FIELD a STRING OPTIONAL")
	for range 35 { // none of these shapes is the stored one
		d.session.Do("ALTER SCHEMA event ADD FIELD note STRING OPTIONAL")
		d.session.Do("ALTER SCHEMA event DROP FIELD note")
	}
	d.session.Do("START KEEP STATE")
	d.Append("second.ndjson", event("b", "10:03", 7))
	d.ExpectUnordered("pairs.ndjson", "b,7", "key", "n")
	d.ExpectUnordered("lookup.ndjson", "b,7", "key", "n")
}

// The sink breaks while the domain is stopped, so only the node can find that out, by trying it.
func TestSinkOfStoppedDomainIsRepairedBeforeReset(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"apply", "run"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDriver(t, name)
			d.Write("in.ndjson", "")
			d.Write("old/out.ndjson", "")
			old := source + strings.Replace(hourly, "'out.ndjson'", "'old/out.ndjson'", 1)
			d.deploy(old+start, "in.ndjson", event("a", "10:00", 8))
			d.awaitDescribed("WINDOW PROCESSOR totals", "rows=1 ")
			if d.session != nil {
				d.session.Do("STOP")
			}
			d.replaceWithFile("old")

			changed := strings.NewReplacer("1h DURATION", "1d DURATION", " top I64,", "", " top = MAX(vv),", "").Replace(hourly)
			d.deploy(source+changed+start, "")
			d.ExpectUnordered("out.ndjson", "8,8,true", "n", "top", "cut")
		})
	}
}

// A transaction cannot be divided, so it is rejected.
func TestTransactionThatWouldLoseRowsWithItsRepairIsRejected(t *testing.T) {
	t.Parallel()
	d := newDriver(t, "apply")
	d.Write("in.ndjson", "")
	d.Write("old/out.ndjson", "")
	d.deploy(source+strings.Replace(hourly, "'out.ndjson'", "'old/out.ndjson'", 1)+start, "in.ndjson", event("a", "10:00", 8))
	d.awaitDescribed("WINDOW PROCESSOR totals", "rows=1 ")
	d.session.Do("STOP")
	d.replaceWithFile("old")
	ended := d.Nervix("--domain", "d", "-c", `BEGIN; DROP WINDOW PROCESSOR totals; DROP EMITTER writer;
		CREATE EMITTER writer FROM results TO FILE 'out.ndjson' ENCODE JSON; COMMIT`)
	nodes.Contains(t, ended.Stderr, "could not be emitted", "commit the changes to emitters")
}

// replaceWithFile puts a file in the place of a directory, which breaks the sinks below it.
func (d *driver) replaceWithFile(dir string) {
	nodes.NoError(d.t, os.RemoveAll(d.Path(dir)))
	d.Write(dir, "")
}
