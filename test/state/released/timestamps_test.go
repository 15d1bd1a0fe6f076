// SPDX-License-Identifier: Apache-2.0

package released

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// The timestamp columns of release 0.6 store nanoseconds, and must keep doing so beside the wider new ones.
func TestTimestampColumnsOf2679af98(t *testing.T) {
	a := unpack06(t, "restored", "backup.tar")
	n := nodes.Start(t, nodes.Options{Root: a.dir + "/restored/files"})
	nervix(t, n, "restore", "cluster", "--input", a.dir+"/backup.tar", "--resume")
	c := pgclient.Connect(t, pgclient.URL(n, "store"))
	stored := c.Run("SELECT id, made FROM tickets ORDER BY id")
	count := c.Run("SELECT count(*) FROM tickets")

	// A column stays narrow under a new name, and one that takes its former name is wide.
	c.Run("ALTER TABLE tickets RENAME made TO issued")
	c.Run("ALTER TABLE tickets ADD made timestamptz DEFAULT 'infinity'")
	c.Expect("SELECT id, issued FROM tickets ORDER BY id", stored)

	// It also stays narrow in a copy of the table.
	c.Run("CREATE VIEW latest AS SELECT max(issued) FROM tickets")
	c.Run("ALTER TABLE tickets ADD position serial")
	c.Run("DROP VIEW latest")
	c.ExpectError("UPDATE tickets SET issued = '9999-12-31'", "22003")
	if definition := c.Run("SHOW CREATE TABLE tickets"); strings.Contains(definition, "nanoseconds") {
		t.Errorf("the copy has kept a label: %s", definition)
	}
	c.Expect("SELECT count(*) FROM tickets WHERE issued < made AND issued BETWEEN '0001-01-01' AND 'infinity'", count)

	// The two widths can be joined, although now() has left nanoseconds in the narrow column.
	c.Run("CREATE TABLE copied AS SELECT id, issued FROM tickets")
	c.Run("CREATE VIEW paired AS SELECT count(*) AS n FROM tickets JOIN copied USING (id, issued)")
	c.Expect("TABLE paired", count)
	c.Expect("SELECT count(*) FROM tickets WHERE issued IN (SELECT issued FROM copied)", count)
	c.Run("DROP VIEW paired")

	c.Run("ALTER TABLE tickets ALTER issued TYPE timestamptz(6)")
	c.Expect("SELECT id, issued FROM tickets ORDER BY id", stored)
	c.Run("UPDATE tickets SET issued = '9999-12-31'")
}
