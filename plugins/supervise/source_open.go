// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/node/connector"
)

// OpenSource implements connector.Sources. It waits until the source is open or the connector gave an answer. The error is a definitive
// refusal, a process that could not be started (plugin.checksum, plugin.protocol, plugin.descriptor, plugin.start), one that ended in each
// of openAttempts attempts, or the end of ctx.
func (h *Host) OpenSource(ctx context.Context, plan connector.SourcePlan, events connector.SourceEvents) (connector.SourceSession, error) {
	p, err := h.process(plan.Kind, plan.Client, plan.Ingestor)
	if err != nil {
		return nil, err
	}
	d := p.kind.Descriptor
	if d.Source == nil {
		return nil, fault.New(fault.PluginRefused, "supervise.OpenSource", plan.Ingestor, "connector "+plan.Kind+" is not a source", nil)
	}
	if plan.Client, plan.Options, err = checked(plan.Ingestor, d.Client, d.Source.Options, plan.Client, plan.Options); err != nil {
		return nil, err
	}
	metadata, err := wantedMetadata(plan, d.Source.Metadata)
	if err != nil {
		return nil, err
	}
	s := newSourceSession(p, plan, metadata, events)
	go s.run()
	p.attach(s)
	select {
	case err = <-s.first:
	case <-ctx.Done():
		return nil, s.giveUp(ctx)
	}
	if err != nil {
		<-s.done
		return nil, err
	}
	return s, nil
}
