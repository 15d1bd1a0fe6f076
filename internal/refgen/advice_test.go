// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

func TestEveryCodeHasAdvice(t *testing.T) {
	for _, e := range fault.Catalogue() {
		if adviceFor(e) == "" {
			t.Errorf("%s needs a hint, or an entry in generalAdvice", e.Code)
		}
	}
}
