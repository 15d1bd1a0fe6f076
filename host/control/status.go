// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// statusTimeout bounds the wait for the status of one operator.
const statusTimeout = 5 * time.Second

// statusOf asks the owners of an operator for its status. S declares the members of the JSON of
// DESCRIBE that the caller needs. After an error the status is unknown; its zero value must not be
// taken for that of a healthy operator.
func statusOf[S any](ctx context.Context, c *core, ref ident.Ref) (status S, err error) {
	err = c.decodeStatus(ctx, ref, &status)
	return status, err
}

// decodeStatus is statusOf for a pointer to the status.
func (c *core) decodeStatus(ctx context.Context, ref ident.Ref, status any) error {
	ctx, cancel := osclock.WithTimeout(ctx, statusTimeout)
	defer cancel()
	stmt := &ast.Describe{Kind: ref.Kind, Name: ast.Ident{Name: ref.Name}, Format: ast.FormatJSON}
	return c.askOwner(ctx, ref.Domain, stmt, status)
}

// askOwner executes an inspection with FORMAT JSON on the owner of a domain, and decodes its result.
func (c *core) askOwner(ctx context.Context, domain ident.Domain, stmt ast.Statement, result any) (err error) {
	var got Inspection
	switch {
	case c.cfg.Others != nil:
		got, err = c.cfg.Others.Inspect(ctx, domain, print.Statement(stmt))
	case c.cfg.Inspector != nil:
		got, err = c.cfg.Inspector.Inspect(ctx, c.State(), domain, stmt)
	default:
		err = errors.New("this node runs no operators")
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(got.JSON, result); err != nil {
		return fmt.Errorf("the response of the owner cannot be decoded: %w", err)
	}
	return nil
}

// watermarkOf implements generations.WatermarkReader.
func (c *core) watermarkOf(operator ident.Ref) (ns int64, ok bool) {
	type watermarkStatus struct{ Watermark struct{ Time time.Time } }
	status, err := statusOf[watermarkStatus](c.ctx, c, operator)
	return status.Watermark.Time.UnixNano(), err == nil && !status.Watermark.Time.IsZero()
}

// storedRows implements planner.Domain.StoredRows.
func (c *core) storedRows(resultTable ident.Ref) int64 {
	type rowsStatus struct{ State struct{ Rows int64 } }
	status, err := statusOf[rowsStatus](c.ctx, c, resultTable)
	if err != nil {
		return 0
	}
	return status.State.Rows
}
