// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/grpc"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// maxCatalogBytes bounds the reply to Describe.
const maxCatalogBytes = 64 << 20

// Describe starts a connector if necessary, and asks it for the tables of a source. The arguments are as in
// sdk.DescribeRequest. It makes one attempt, and its errors are free of secrets.
func (h *Host) Describe(
	ctx context.Context, domain ident.Domain, kind string, client, options map[string]string, format string,
) (found descriptor.Catalog, _ error) {
	c, err := h.usable(kind, client, ident.Ref{})
	if err != nil {
		return found, err
	}
	d := c.Descriptor
	if d.Source == nil || d.Traits == nil || !d.Traits.Describes {
		return found, fmt.Errorf("connector %s cannot describe its source", kind)
	}
	client, options, err = checked(ident.Ref{}, d.Client, d.Source.Options, client, options)
	if err != nil {
		return found, err
	}
	p, release, err := h.acquire(c, ident.Ref{Domain: domain})
	if err != nil {
		return found, err
	}
	defer release()
	if why := p.forbidden(client, options); why != "" {
		return found, errors.New(why)
	}

	var reply *pluginv1.DescribeReply
	err = p.callOnce(ctx, func(c Control) (_ *pluginv1.Refusal, err error) {
		request := &pluginv1.DescribeRequest{Client: client, Options: options, Format: format}
		reply, err = c.Describe(ctx, request, grpc.MaxCallRecvMsgSize(maxCatalogBytes))
		return reply.GetRefusal(), err
	})
	if err != nil {
		return found, err
	}
	err = json.Unmarshal(reply.GetCatalog(), &found)
	return found, err
}

// callOnce keeps the process running for one call outside any session. A refusal becomes an error.
func (p *process) callOnce(ctx context.Context, call func(Control) (*pluginv1.Refusal, error)) error {
	waiter := make(linkWaiter, 1)
	p.attach(waiter)
	defer p.detach(waiter)
	first := note{reason: "it did not start in time"}
	select {
	case first = <-waiter:
	case <-ctx.Done():
	}
	if first.link == nil {
		return fmt.Errorf("connector %s: %s", p.kind, p.secrets.Redact(first.reason))
	}
	refusal, err := call(first.link.control)
	if err != nil {
		return fmt.Errorf("connector %s: %s", p.kind, p.secrets.Redact(whyNot(err)))
	}
	if refusal != nil {
		return errors.New(refusal.GetMessage())
	}
	return nil
}

// linkWaiter keeps a process running for one call. It receives the first link, or the reason why there is none.
type linkWaiter chan note

func (w linkWaiter) up(l *link) { w.offer(note{link: l}) }

func (w linkWaiter) down(_ *link, reason string, _ error) { w.offer(note{reason: reason}) }

func (w linkWaiter) ended() { w.offer(note{reason: "the node is stopping"}) }

func (w linkWaiter) offer(n note) {
	select {
	case w <- n:
	default:
	}
}
