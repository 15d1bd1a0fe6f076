// SPDX-License-Identifier: Apache-2.0

package views

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestDescribeAsJSONShowsDateAsDatetime(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Serve()
	w.Apply("CREATE DOMAIN d; USE d; CREATE TABLE t (day DATE) FROM FILE 'in' DECODE JSON;")
	for format, want := range map[string]string{"": "type=DATE ", " FORMAT JSON": `"DATETIME"`} {
		if got := w.Exec("d", "DESCRIBE TABLE t"+format); !strings.Contains(got, want) {
			t.Errorf("%q is missing from\n%s", want, got)
		}
	}
}
