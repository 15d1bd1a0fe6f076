// SPDX-License-Identifier: Apache-2.0

package kafka

import "testing"

func TestRenameKeepsOffsets(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 2)
		w.define(copyProgram{offsets: offsets})
		w.produce(rows(1, 10))
		w.expect(rows(1, 10))

		w.do("ALTER INGESTOR feed RENAME TO source")
		w.produce(rows(11, 20))
		w.do("ALTER EMITTER drain RENAME TO sink;\nALTER CLIENT k RENAME TO broker")
		w.expect(rows(1, 20))

		w.stop(offsets)
		w.produce(rows(21, 30))
		w.do("ALTER INGESTOR source RENAME TO reader;\nSTART")
		w.expect(rows(1, 30))
	})
}
