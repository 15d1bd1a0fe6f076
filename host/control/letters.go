// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// changeLetters executes a REPLAY or DELETE. Letters are state of the graph, so the leader takes no part. No
// outcome is stored either: a letter that was replayed or deleted is not selected again.
func (fe *Frontend) changeLetters(ctx context.Context, req Request, p parse.Parsed) response {
	if fe.cfg.Others != nil {
		fe.cfg.Others.CatchUp(ctx)
	}
	h := call{user: req.User, domain: req.Domain, span: p.Span, stmt: p.Stmt}
	if a, denied := fe.denied(h); denied {
		return a
	}
	d, a, ok := fe.selected(h)
	if !ok {
		return a
	}
	if fe.cfg.Letters == nil {
		return reject(fault.StageAdmit, fault.RequestUnsupported, h.span, "this statement cannot be executed here")
	}
	text, changed, err := fe.cfg.Letters(ctx, d, p.Stmt, fe.describeSource)
	a = inspected(Inspection{Text: text}, err)
	a.affected = int64(changed)
	return a
}
