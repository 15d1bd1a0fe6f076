// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) {
	nodes.InstallFileConnector()
	nodes.Main(m)
}

const (
	head = `CREATE DOMAIN d; USE d; CREATE SCHEMA s (n I64); CREATE WIRE JSON SCHEMA w MODE STRICT (n INTEGER);
CREATE CODEC c FROM WIRE JSON SCHEMA w TO SCHEMA s; CREATE RELAY r SCHEMA s UNBRANCHED CAPACITY 4;
CREATE CLIENT files TYPE FILE CONFIG {'root' = '.'};`
	retry   = " RETRY POLICY BACKOFF 10ms MAX 50ms"
	acked   = " MODE ACK PARALLEL MAX 5000 ACK TIMEOUT 30s" + retry
	flushed = " FLUSH EACH 5ms MAX BATCH SIZE 1MiB ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;"
)

func ingestor(source string) string {
	return "CREATE INGESTOR i FROM " + source + " ON QUIESCE SUSPEND DECODE USING c TO r INHERIT ALL UNBRANCHED" + flushed
}

func emitter(sink string) string {
	return "CREATE EMITTER e FROM r TO " + sink + " MODE ACK" + retry + " ENCODE USING c INHERIT ALL" + flushed
}

func command(name, text string) string {
	return "CREATE CLIENT " + name + " TYPE PLUGIN 'pipe' CONFIG {'command' = '" + text + "'};"
}

func rows(count int) string { return nodes.Numbered(0, count-1) }

func await(t *testing.T, file, begin string) {
	t.Helper()
	nodes.Eventually(t, file+" has its rows", func() bool {
		text, _ := os.ReadFile(file)
		return strings.HasPrefix(string(text), begin)
	})
}

// do sends each statement of the texts alone.
func do(s *nodes.Session, texts ...string) {
	for _, text := range texts {
		s.Do(strings.ReplaceAll(text, ";", ";\n"))
	}
}
