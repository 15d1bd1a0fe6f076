// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// ChecksumRequest is the argument of Connector.Checksum.
type ChecksumRequest struct {
	// Client and Options are those of a sink if Scan.Target is set, and otherwise those of a source.
	Client, Options map[string]string
	Scan            descriptor.ChecksumScan
}

// Checksum implements the control service.
func (s *Server) Checksum(ctx context.Context, r *pluginv1.ChecksumRequest) (*pluginv1.ChecksumReply, error) {
	env, err := s.ready()
	if err != nil {
		return nil, err
	}
	if s.connector.Checksum == nil {
		err := Definitive(fmt.Errorf("%s cannot verify a table", s.connector.Descriptor.Kind))
		return &pluginv1.ChecksumReply{Refusal: refusal(err)}, nil
	}
	request := ChecksumRequest{Client: r.GetClient(), Options: r.GetOptions()}
	if err := json.Unmarshal(r.GetScan(), &request.Scan); err != nil {
		return nil, err
	}
	page, err := recovered(ctx, recovery{env.Log, s.panicked}, s.connector.Checksum, request)
	if err != nil {
		return &pluginv1.ChecksumReply{Refusal: refusal(err)}, nil
	}
	reply := &pluginv1.ChecksumReply{Entries: page.Entries}
	page.Entries = nil
	reply.Page, err = json.Marshal(page)
	return reply, err
}
