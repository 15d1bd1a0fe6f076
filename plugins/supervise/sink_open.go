// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"maps"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// OpenSink implements connector.Sinks.
func (h *Host) OpenSink(_ context.Context, plan connector.SinkPlan, events connector.SinkEvents) (connector.SinkSession, error) {
	plan.Client, plan.Options = maps.Clone(plan.Client), maps.Clone(plan.Options) // each restart reads them again
	c, err := h.usable(plan.Kind, plan.Client, plan.Emitter)
	if err != nil {
		return nil, err
	}
	client, _, err := sinkOptions(&c.Descriptor, &plan)
	if err != nil {
		return nil, err
	}
	p, release, err := h.acquire(c, plan.Emitter)
	if err != nil {
		return nil, err
	}
	defer release()
	s := newSinkSession(p, plan, client, events)
	go s.run()
	p.attach(s)
	return s, nil
}

// sinkOptions is like sourceOptions.
func sinkOptions(d *descriptor.Descriptor, plan *connector.SinkPlan) (client, options map[string]string, err error) {
	if d.Sink == nil {
		return nil, nil, fault.New(fault.PluginRefused, "supervise.OpenSink", plan.Emitter,
			"connector "+plan.Kind+" is not a sink", nil)
	}
	// The descriptor lacks this option, so that users cannot set it.
	options = plan.Options
	copies := options[descriptor.CopiesOption]
	hasCopies := copies != "" && d.Traits != nil && d.Traits.PendingCopies
	if hasCopies {
		options = maps.Clone(options)
		delete(options, descriptor.CopiesOption)
	}
	client, options, err = checked(plan.Emitter, d.Client, d.Sink.Options, plan.Client, options)
	if err == nil && hasCopies {
		options[descriptor.CopiesOption] = copies
	}
	return client, options, err
}
