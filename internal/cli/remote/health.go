// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// BriefTimeout bounds a request that must also end without a quorum or a domain's owner.
const BriefTimeout = 3 * time.Second

// AskBriefly is Ask with the timeout BriefTimeout.
func (c Catalog) AskBriefly(ctx context.Context, domain ident.Domain, s ast.Statement, target any) error {
	ctx, cancel := osclock.WithTimeout(ctx, BriefTimeout)
	defer cancel()
	_, err := c.Ask(ctx, domain, s, target)
	if err != nil && ctx.Err() != nil {
		return errors.New("no response within " + BriefTimeout.String() + "; a node or the quorum may be unavailable")
	}
	return err
}

// OperatorHealth is the part of DESCRIBE that shows whether an operator is blocked.
type OperatorHealth struct {
	Owner, Status, Detail string
	TransientError        string `json:"transient_error"`
	Consumers             uint64
	QueuedRows            uint64 `json:"queued_rows"`
	PendingChanges        struct {
		Count  uint64
		Reason string
	} `json:"pending_changes"`
	Blocked *struct {
		Path, Reason string
		Line         uint64
	}
}

// IsWaiting reports whether the detail of a table or view describes work in progress, and no fault.
func IsWaiting(detail string) bool { return strings.HasPrefix(detail, "waiting: ") }

// Reason returns why the operator is blocked, or "" if it is not.
func (h OperatorHealth) Reason() string {
	b := h.Blocked
	switch {
	case h.Consumers > 0 && !strings.EqualFold(h.Status, "error"):
		return "" // the detail only reports deliveries in flight
	case b == nil && IsWaiting(h.Detail):
		return h.TransientError
	case b == nil:
		return cmp.Or(h.Detail, h.TransientError)
	case b.Line == 0 || strings.Contains(b.Reason, fmt.Sprintf("line %d", b.Line)) && strings.Contains(b.Reason, b.Path):
		return b.Reason
	}
	return strings.TrimSpace(fmt.Sprintf("%s line %d: %s", b.Path, b.Line, b.Reason))
}

// SinkFails reports whether the sink of an emitter has an error or is stalled. It returns false if
// the emitter queues its rows or cannot be inspected.
func (c Catalog) SinkFails(ctx context.Context, domain ident.Domain, emitter ident.Name) bool {
	var h OperatorHealth
	describe := &ast.Describe{Kind: ident.KindEmitter, Name: ast.Ident{Name: emitter}, Format: ast.FormatJSON}
	return c.AskBriefly(ctx, domain, describe, &h) == nil && h.Reason() != "" && h.QueuedRows == 0
}
