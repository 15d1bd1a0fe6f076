// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"encoding/json"
	"errors"

	"google.golang.org/grpc"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// maxChecksumBytes bounds the reply to Checksum.
const maxChecksumBytes = 128 << 20

// Checksum starts a connector if necessary, and has it read a page of a table. The arguments are as
// in sdk.ChecksumRequest. It makes one attempt, and its errors are free of secrets.
func (h *Host) Checksum(
	ctx context.Context, domain ident.Domain, kind string, client, options map[string]string,
	scan descriptor.ChecksumScan,
) (page descriptor.ChecksumPage, _ error) {
	c, err := h.usable(kind, client, ident.Ref{})
	if err != nil {
		return page, err
	}
	// This adds the client's defaults. The options are those of a running source or sink.
	client, _, err = checked(ident.Ref{}, c.Descriptor.Client, nil, client, nil)
	if err != nil {
		return page, err
	}
	p, release, err := h.acquire(c, ident.Ref{Domain: domain})
	if err != nil {
		return page, err
	}
	defer release()
	if why := p.forbidden(client, options); why != "" {
		return page, errors.New(why)
	}
	request := &pluginv1.ChecksumRequest{Client: client, Options: options}
	request.Scan, _ = json.Marshal(scan) // none of its types can fail
	var reply *pluginv1.ChecksumReply
	err = p.callOnce(ctx, func(c Control) (_ *pluginv1.Refusal, err error) {
		reply, err = c.Checksum(ctx, request, grpc.MaxCallRecvMsgSize(maxChecksumBytes))
		return reply.GetRefusal(), err
	})
	if err != nil {
		return page, err
	}
	err = json.Unmarshal(reply.GetPage(), &page)
	page.Entries = reply.GetEntries()
	return page, err
}
