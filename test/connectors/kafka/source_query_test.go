// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestQueryOfATopic(t *testing.T) {
	t.Parallel()
	w := start(t, 3)
	w.CreateDomain("d")
	w.do("CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER, 'auto.offset.reset' = 'latest'}")
	const source = " FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE JSON"
	w.expectRefused(w.expand("CREATE TABLE t (LIKE SOURCE)"+source), "no records")
	w.do("CREATE TABLE t (n BIGINT)" + source)
	nodes.Contains(t, w.Do("SELECT count(*) AS n FROM t").Text, `{"n":0}`)
	w.do("DROP TABLE t")

	w.send(1, 10, 2) // one partition stays empty
	w.do("CREATE TABLE t (LIKE SOURCE)" + source)
	for range 2 {
		nodes.Contains(t, w.Do("SELECT sum(n) AS n FROM t").Text, `{"n":55}`)
	}
	if offset := w.committed(0); offset > 0 {
		t.Errorf("a query has moved the group to offset %d", offset)
	}
}
