// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"encoding/json"
	"fmt"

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
	catalog, err := recovered(ctx, recovery{env.Log, s.panicked}, s.connector.Describe, request)
	if err != nil {
		return &pluginv1.DescribeReply{Refusal: refusal(err)}, nil
	}
	encoded, err := json.Marshal(catalog)
	return &pluginv1.DescribeReply{Catalog: encoded}, err
}
