// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// DescribeRequest is the argument of Connector.Describe.
type DescribeRequest struct {
	// Client and Options are as in SourceRequest. If Options has "table", the result must have that table
	// alone. Otherwise it has all tables that a source with these options could read.
	Client, Options map[string]string
	// Format is the name of the format after DECODE, as in [Format], or empty.
	Format      string
	Environment Environment
}

// Describe implements the control service.
func (s *Server) Describe(ctx context.Context, r *pluginv1.DescribeRequest) (*pluginv1.DescribeReply, error) {
	env, err := s.ready()
	if err != nil {
		return nil, err
	}
	if s.connector.Describe == nil {
		err := Definitive(fmt.Errorf("%s cannot describe its source", s.connector.Descriptor.Kind))
		return &pluginv1.DescribeReply{Refusal: refusal(err)}, nil
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-replyMargin))
		defer cancel()
	}
	request := DescribeRequest{Client: r.GetClient(), Options: r.GetOptions(), Format: r.GetFormat(), Environment: env}
	catalog, err := s.connector.Describe(ctx, request)
	if err != nil {
		return &pluginv1.DescribeReply{Refusal: refusal(err)}, nil
	}
	encoded, err := json.Marshal(catalog)
	return &pluginv1.DescribeReply{Catalog: encoded}, err
}

// targetTable decodes OpenSinkRequest.target. It returns nil if there is none.
func targetTable(encoded []byte) (target *descriptor.TargetTable) {
	if json.Unmarshal(encoded, &target) != nil {
		return nil
	}
	return target
}

// MissingTarget returns the error of Sink.Open for a table that does not exist, and may no longer be created. Another
// error may quote it. The host then keeps the changes of an updating view pending, so that they block no other sink.
func MissingTarget(table string) error { return errors.New("the table " + table + missingTargetText) }

const missingTargetText = " was dropped after rows were written to it; " +
	"restore it, or run RESET INGESTOR to create and fill it again"

// UnusableTarget is like MissingTarget, for a table that the server refuses to create or extend, or whose
// columns would change the values. reason must not quote a row.
func UnusableTarget(table, reason string) error {
	return errors.New(unusableTargetText + table + ": " + reason)
}

const unusableTargetText = "CREATE IF MISSING cannot provide the table "
