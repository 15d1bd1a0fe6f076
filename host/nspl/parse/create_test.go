// SPDX-License-Identifier: Apache-2.0

package parse_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/parse"
)

func TestCallAsInputOfFunction(t *testing.T) {
	for text, valid := range map[string]bool{
		"FROM f(g((FROM t) PARTITION BY a) PARTITION BY b)": true,
		"FROM f(g((FROM t), n => 1) PARTITION BY b)":        true,
		"FROM f(g(t PARTITION BY a":                         false,
		"FROM f(g('t":                                       false,
		"FROM " + strings.Repeat("f(", 1000) + "t" + strings.Repeat(" PARTITION BY a)", 1000): false,
	} {
		if _, faults := parse.Statement(text); (len(faults) == 0) != valid {
			t.Errorf("%.60s: got %v", text, faults)
		}
	}
}

func TestPacedDatabaseHasHint(t *testing.T) {
	_, faults := parse.Statement("CREATE PACED DATABASE d WITH PERIOD 1h SKEW 1h")
	if len(faults) != 1 || !strings.Contains(faults[0].Hint, "CREATE PACED DOMAIN") {
		t.Errorf("got %v", faults)
	}
}
