// SPDX-License-Identifier: Apache-2.0

package console

import (
	"os/exec"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestSnapshotProgress(t *testing.T) {
	b := findBrowser(t)
	t.Parallel()
	server := servers.Postgres(t)
	nodes.NoError(t, exec.Command(server.Psql, "-X", server.URL, "-c", `CREATE TABLE stock (item int PRIMARY KEY);
INSERT INTO stock SELECT generate_series(1, 7); CREATE PUBLICATION p FOR TABLE stock`).Run())
	c := nodes.StartCluster(t, 1, nodes.Options{})
	c.Nodes[0].Dial().Do(`CREATE DOMAIN shop;
USE shop;
CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = '` + server.URL + `'};
CREATE TABLE stock (item INTEGER PRIMARY KEY) FROM POSTGRES db SLOT 's' PUBLICATION 'p' SNAPSHOT TABLE 'stock';
START;`)
	b.run(t, "postgres.js", c, "http://"+c.Nodes[0].Console+"/")
}
