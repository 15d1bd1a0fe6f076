// SPDX-License-Identifier: Apache-2.0

package jaqcodec

import (
	"testing"
	"time"
)

// The deadline ends a program that is still below its step limit.
func TestDeadline(t *testing.T) {
	p, err := Compile("ON INGESTION", "def f: f; try f catch {}")
	if err != nil {
		t.Fatal(err)
	}
	var m meter
	m.reset(10*clockSteps, 0)
	m.started = time.Now().Add(-deadline - time.Second)
	if failure := p.run(&m, nil, nil); failure == nil || failure.Text != errDeadline.Error() {
		t.Fatalf("got %+v", failure)
	}
}
