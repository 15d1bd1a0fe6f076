// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"errors"
	"testing"

	"github.com/nervix-go/nervix/host/control/memlog"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/test/kit/require"
)

// fixedInspector gives the same answer to every inspection.
type fixedInspector struct {
	json string
	err  error
}

func (i fixedInspector) Inspect(context.Context, *registry.State, ident.Domain, ast.Statement) (Inspection, error) {
	return Inspection{JSON: []byte(i.json)}, i.err
}

func TestUnknownSinkIsNotHealthy(t *testing.T) {
	d := &registry.Domain{Name: "d"}
	d.Define(&registry.Definition{Key: registry.Key{Kind: ident.KindEmitter, Name: "e"}})
	for name, c := range map[string]struct {
		owner             fixedInspector
		mayFail, rejected bool
		cause             fault.Cause
	}{
		"healthy":   {owner: fixedInspector{json: `{}`}},
		"retrying":  {fixedInspector{json: `{"transient_error": "refused"}`}, true, true, operator.SinkFailing},
		"silent":    {fixedInspector{json: `{"detail": "` + operator.SinkSilent + `"}`}, false, true, operator.SinkFailing},
		"no answer": {fixedInspector{err: errors.New("the owner is away")}, true, true, ""},
		"no JSON":   {fixedInspector{}, true, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			ld := &Leader{core: &core{ctx: t.Context(), cfg: Config{Log: memlog.New(), Inspector: c.owner}}}
			require.Equal(t, ld.mayHaveFailingSink(d), c.mayFail)
			err := ld.checkSinksAnswer(d)
			require.Equal(t, fault.CodeOf(err) == fault.DomainBusy, c.rejected)
			require.Equal(t, fault.CauseOf(err), c.cause)
		})
	}
}
