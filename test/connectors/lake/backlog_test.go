// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The node is killed while the operators of a view delay their commits over a backlog. The emitter of the
// table shows how far it has been read.
func TestViewOverABacklogSurvivesKills(t *testing.T) {
	t.Parallel()
	const rows, keys = 600_000, 20_000
	p := startNode(t)
	python(t, `pq.write_table(numbers(1, %d), "%s/facts", row_group_size=70001)
pq.write_table(numbers(1, %d), "%[2]s/keys")`, rows, p.Node.Root, keys)
	p.Do(fmt.Sprintf(`CREATE DOMAIN d;
		USE d;
		CREATE TABLE facts (n BIGINT) FROM FILE 'facts' DECODE PARQUET;
		CREATE TABLE names (n BIGINT) FROM FILE 'keys' DECODE PARQUET;
		CREATE VIEW totals AS SELECT count(*) AS found, min(c) AS fewest, max(c) AS most, sum(s) AS total FROM (
			SELECT count(*) AS c, sum(f.n) AS s FROM facts f JOIN names k ON f.n %% %d + 1 = k.n GROUP BY k.n);
		CREATE VIEW milestones AS SELECT n FROM facts WHERE n %% 100000 = 0;
		CREATE EMITTER writer FROM totals TO FILE 'out' ENCODE JSON;
		CREATE EMITTER reporter FROM milestones TO FILE 'progress' ENCODE JSON;
		START;`, keys))
	await := func(file, text string) {
		nodes.Eventually(t, file+" has "+text, func() bool {
			written, _ := os.ReadFile(p.Node.Root + "/" + file)
			return strings.Contains(string(written), text)
		})
	}
	for _, milestone := range []string{"200000", "500000"} {
		await("progress", milestone)
		p.Restart()
	}
	await("out", fmt.Sprintf(`"found":%d,"fewest":%d,"most":%[2]d,"total":%d`, keys, rows/keys, rows*(rows+1)/2))
}
