// SPDX-License-Identifier: Apache-2.0

package operate

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const templatedProgram = `CREATE DOMAIN d; USE d;
CREATE SCHEMA s (n I64); CREATE RELAY r SCHEMA s UNBRANCHED;
CREATE CLIENT disk TYPE FILE CONFIG {'root' = '{{ env.TEST_ROOT }}'};
CREATE INGESTOR reader FROM FILE disk PATH 'in' DECODE JSON TO r;
CREATE EMITTER writer FROM r TO FILE 'out-{{env.TEST_STAGE}}' ENCODE JSON;
START;`

func TestEnvironmentInProgramFiles(t *testing.T) {
	for _, command := range []string{
		"nervix check", "nervix apply", "nervix -f", "nervixd run", "nervixd sql -f", "nervixd test",
	} {
		t.Run(command, func(t *testing.T) {
			w := nodes.NewWorkspace(t)
			w.Write("in", nodes.Numbered(1, 2))
			w.Write("p.case", "case copies\nfeed reader\n  {\"n\":1}\nexpect writer\n  {\"n\":1}\n")
			words := strings.Fields(command + " p.nspl")
			if words[1] == "apply" || words[1] == "-f" {
				w.Serve()
			}
			run := func(program string) nodes.Finished {
				w.Write("p.nspl", program)
				if words[0] == "nervix" {
					return w.Nervix(words[1:]...)
				}
				return nodes.Run(t, w.Dir, words[1:]...)
			}
			t.Setenv("TEST_ROOT", w.Dir)
			unset := run(templatedProgram)
			nodes.Contains(t, unset.Stderr, "TEST_STAGE is not set", "line 5, column 38")
			nodes.Equal(t, unset.Code == 0, false)

			const stage = `it's "live"; STOP; --`
			t.Setenv("TEST_STAGE", stage)
			wrong := strings.NewReplacer("d; USE d", "wrong; USE wrong", "ENCODE JSON", "ENCODE USING missing")
			nodes.Contains(t, run(wrong.Replace(templatedProgram)).Stderr, "line 5, column 76", "{{env.TEST_STAGE}}")

			run(templatedProgram).Must(t)
			if words[1] != "check" && words[1] != "test" {
				w.AwaitRows("out-"+stage, 2)
			}
		})
	}
}

func TestEnvironmentIsNotReadForStatements(t *testing.T) {
	t.Setenv("TEST_STAGE", "private")
	w := nodes.NewWorkspace(t)
	session := w.Serve().Dial()
	session.Script(`CREATE DOMAIN d; USE d; CREATE SCHEMA s (n I64); CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE EMITTER writer FROM r TO FILE '{{ env.TEST_STAGE }}' ENCODE JSON`)
	nodes.Contains(t, session.Do("SHOW CREATE EMITTER writer").Text, "{{ env.TEST_STAGE }}")
	nodes.Contains(t, w.Apply(w.Nervix("export").Must(t)), "nothing to do")
}
