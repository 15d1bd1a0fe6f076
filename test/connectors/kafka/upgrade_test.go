// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// previous is nodes.Previous for tests that also need the connectors of that release.
func previous(t *testing.T) func(int, *nodes.Options) {
	option := nodes.Previous(t)
	if _, err := os.Stat(filepath.Join(os.Getenv("NERVIX_PREVIOUS"), "nervix-connectors")); err != nil {
		t.Skip("needs nervix-connectors of the previous release")
	}
	return option
}

// The previous release reads rows 1 and 2 and stops. Rows 3 and 4 arrive before this release starts.
func TestPositionsOfThePreviousRelease(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ from, to string }{
		"group to domain": {"$GROUP", "DOMAIN"},
		"domain to group": {"DOMAIN", "$GROUP"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var options nodes.Options
			previous(t)(1, &options)
			w := newTopicPair(t)
			w.create(w.in, 2)
			w.create(w.out, 1)
			w.startNode(options)
			w.define(copyProgram{offsets: c.from, config: "'auto.offset.reset' = 'latest'", noStart: true})
			w.Script(counter, "START")
			w.awaitLag(0)
			w.send(1, 2, 2)
			w.expect(rows(1, 2))
			w.stop(c.from)
			w.Node.Stop()

			w.send(3, 4, 2)
			options = w.Node.Options
			options.Command = nil
			w.startNode(options)
			w.Use("d")
			w.setOffsets(c.to)
			w.do("START")
			w.expect(rows(1, 4))
			w.AwaitMatch("WINDOW PROCESSOR total", `"rows":4,.*"counting":"exact"`)
		})
	}
}
