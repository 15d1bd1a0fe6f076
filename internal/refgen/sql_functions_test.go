// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/sql/scalar"
)

func TestSQLFunctionsListsEveryName(t *testing.T) {
	var page strings.Builder
	writeSQLFunctions(&page)
	for _, o := range scalar.Overloads() {
		for _, name := range o.Names {
			if !strings.Contains(page.String(), "`"+name+"(") && !strings.Contains(page.String(), "`"+name+"`") {
				t.Errorf("the page lacks %s", name)
			}
		}
	}
	if strings.Contains(page.String(), "| --- |\n\n") {
		t.Error("a topic has no functions")
	}
}
