// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"strings"
	"testing"
)

// With INCLUDING TYPES a sink gets narrow integers, and the source's text of a time.
func TestCopiesOfSourceTypes(t *testing.T) {
	onPairs(t, "postgres,clickhouse", func(m *mirror, _, _ string) {
		m.tables = []string{"a"}
		m.exec("CREATE TABLE a (id int PRIMARY KEY, n smallint, opens time)")
		m.exec("INSERT INTO a VALUES (1, -2, '10:00:01'), (2, NULL, NULL)")
		m.node.Do("CREATE DOMAIN app DIALECT postgres")
		m.node.Use("app")
		m.node.Do(m.source.clients, m.target.clients)
		m.node.Do(strings.Replace(m.definition(), "FROM", "INCLUDING TYPES FROM", 1), "START;")
		m.awaitCopies()
		m.exec("DELETE FROM a WHERE id = 2; INSERT INTO a VALUES (3, 32767, '23:59:59')")
		m.awaitCopies()
		m.expectVerified()
	})
}
