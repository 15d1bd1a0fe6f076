// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"strings"
	"testing"
	"time"
)

// A payload's number beyond F32 travels as an infinity; the emitter that cannot write it decides.
func TestAnInfinityFollowsThePolicyOfItsEmitter(t *testing.T) {
	for clause, sentAgain := range map[string]bool{
		"FLUSH IMMEDIATE ON MESSAGE ERROR IGNORE":                                                 false,
		"FLUSH IMMEDIATE ON MESSAGE ERROR LOG":                                                    true,
		"WHERE input.n NOT IN ('inf' AS F32, '-inf' AS F32) FLUSH IMMEDIATE ON MESSAGE ERROR LOG": false,
	} {
		bubble(t, func(n *node) {
			source := n.source("probes", `{"bed":"a","n":1e39}`, item("b", 2))
			n.define(strings.NewReplacer("n I64", "n F32", "n INTEGER", "n NUMBER").Replace(schemas) + `
CREATE RELAY ins SCHEMA reading UNBRANCHED CAPACITY 2;
CREATE INGESTOR probes` + fromFile + `TO ins INHERIT ALL UNBRANCHED FLUSH IMMEDIATE` + logAll + general + `
CREATE EMITTER sink FROM ins` + toFile + clause + general)
			n.must(n.startDomain(false))
			pass(time.Second)
			if out := n.emitted(); len(out) != 1 || out[0] != item("b", 2) || len(source.Rejects()) > 0 != sentAgain {
				n.t.Errorf("%s: emitted %v, sent again %v", clause, out, source.Rejects())
			}
		})
	}
}
