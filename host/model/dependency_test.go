// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

const dependencyBase = `
CREATE SCHEMA s (id I64, pin STRING OPTIONAL SENSITIVE);
CREATE SCHEMA k (id I64);
CREATE BRANCH one SCHEMA k TTL 1h;
CREATE BRANCH twin SCHEMA k TTL 1h;
CREATE RELAY a SCHEMA k BRANCHED BY one;
CREATE RELAY b SCHEMA k BRANCHED BY twin;
CREATE RELAY o SCHEMA k BRANCHED BY one;
CREATE RELAY m SCHEMA s BRANCHED BY one WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY n SCHEMA s BRANCHED BY twin WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE GENERATOR ticks USING MATERIALIZED STATE m EACH 1s BRANCHED BY one TO m SET id = relay_state.m.id + 1;
`

func TestInvalidDependencies(t *testing.T) {
	// req: R-061
	const junction, uses = "CREATE JUNCTION j FROM a ", "USING MATERIALIZED STATE "
	const wait, generator = uses + "m REQUIRED WAIT ", "CREATE GENERATOR g " + uses
	d := newDomain(t, dependencyBase)
	for _, c := range []struct {
		text    string
		code    fault.Code
		message string
	}{
		{junction + uses + "o REQUIRED SKIP TO o", fault.ModelNotMaterialized, "RELAY o, which is not materialized"},
		{junction + uses + "n REQUIRED SKIP TO o", fault.ModelBranch, "RELAY n is BRANCHED BY twin"},
		{junction + wait + wait + "TO o", fault.ModelDuplicate, "listed twice"},
		{junction + "TO o SET id = relay_state.m.id", fault.ExprScope, "`relay_state` is not available"},
		{junction + wait + "TO o SET id = relay_state.n.id", fault.ExprScope, "has no USING MATERIALIZED STATE n"},
		{junction + wait + "TO o SET id = relay_state.m.di", fault.ExprField, "relay `m` has no field `di`"},
		{junction + wait + "TO o SET id = coalesce(length(relay_state.m.pin), 0)", fault.ConstructSensitive, "sensitive"},
		{junction + uses + "m DEFAULT {} TO o", fault.ConstructUninitialised, "`id`"},
		{junction + uses + "m DEFAULT {id = 'x'} TO o", fault.ConstructType, "`id` is I64"},
		{junction + uses + "m DEFAULT {id = NULL} TO o", fault.ConstructNullable, "cannot be NULL"},
		{junction + uses + "m DEFAULT {id = 1, id = 2} TO o", fault.ModelDuplicate, "assigned twice"},
		{junction + uses + "m DEFAULT {id = input.id} TO o", fault.ExprPlace, "DEFAULT"},
		{junction + uses + "m DEFAULT {id = 1, pin = uuid_v4()} TO o", fault.ExprPlace, "DEFAULT"},
		{junction + uses + "m DEFAULT {id = 1 / 0} TO o", fault.ConstructType, "cannot be computed"},
		{"CREATE EMITTER e FROM a, b " + wait + "TO STDOUT ENCODE JSON", fault.ModelBranch, "RELAY m is BRANCHED BY one"},
		{generator + "o EACH 1s BRANCHED BY one TO o SET id = 1", fault.ModelNotMaterialized, "RELAY o"},
		{generator + "n EACH 1s BRANCHED BY one TO o SET id = 1", fault.ModelBranch, "RELAY n"},
		{generator + "m EACH 1s BRANCHED BY one TO o SET id = input.id", fault.ExprScope, "`input`"},
		{generator + "m EACH 1s BRANCHED BY one TO o SET id = relay_state.n.id", fault.ExprScope, "generator has no"},
		{"ALTER RELAY m DROP MATERIALIZED STATE", fault.ModelNotMaterialized, "GENERATOR ticks reads the state"},
	} {
		_, faults := model.Check("farm", d.list(), nspltest.Parse[ast.Statement](t, c.text))
		if len(faults) != 1 || faults[0].Code != c.code || !strings.Contains(faults[0].Message, c.message) {
			t.Errorf("%s:\ngot %v, want %s with %q", c.text, faults, c.code, c.message)
		}
	}
}

func TestDeletedEntriesAreAnnounced(t *testing.T) {
	d := newDomain(t, dependencyBase)
	for text, want := range map[string]string{
		"ALTER RELAY n DROP MATERIALIZED STATE":  "n",
		"DROP RELAY n":                           "n",
		"ALTER SCHEMA s ADD FIELD x I8 OPTIONAL": "",
		"ALTER RELAY n SET UNBRANCHED":           "n",
		"ALTER RELAY n SET CAPACITY 9":           "",
	} {
		got := ""
		for _, loss := range mustCheck(t, d.list(), nspltest.Parse[ast.Statement](t, text)).StateLosses() {
			got += string(loss.Ref.Name)
		}
		if got != want {
			t.Errorf("%s deletes the state of %q, want %q", text, got, want)
		}
	}
}
