// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

func TestOnlyBundledSinksReceiveDecimals(t *testing.T) {
	g := build(t, newDomain(t, `
		CREATE SCHEMA s (price DECIMAL(4, 2) NAMED 'Unit Price');
		CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = 'postgres://app@localhost/shop?sslmode=disable'};
		CREATE CLIENT other TYPE PLUGIN 'ledger' CONFIG {};
		CREATE EMITTER bundled FROM r TO POSTGRES db INSERT TO TABLE 't';
		CREATE EMITTER external FROM r TO PLUGIN other OPTIONS {} VALUES {'p' = input.price};`))
	for name, want := range map[ident.Name]string{"bundled": "Unit Price DECIMAL(4, 2)", "external": "p STRING"} {
		plan := g.Emitter(name)
		field := plan.Sink.Values[0]
		if got := string(field.Name) + " " + field.Type.String(); got != want || !plan.Values[0].Program.Type().Equal(field.Type) {
			t.Errorf("%s sends %s, want %s", name, got, want)
		}
	}
}
