// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Options configure a Host; they do not change while it lives.
type Options struct {
	// Connectors is what is installed, by kind: see Discover.
	Connectors map[string]Installed
	// Directory, unless empty, is where Discover has found them. The host then notices new builds and
	// kinds there. Equip, unless nil, completes a new kind.
	Directory string
	Equip     func(Installed) Installed
	// Processes is how many domains get their own process of one kind. All others share a further one.
	// Zero: DefaultProcesses. Negative: none.
	Processes int
	// MemoryLimit is the Status.Memory above which a process is killed and restarted. Zero: none.
	MemoryLimit int64
	// Launcher starts the connectors. Nil: GoPlugin with the system's temporary directory.
	Launcher Launcher
	// FileRoot is the absolute directory below which file connectors stay; empty: no files.
	FileRoot string
	// Private are absolute directories and files that no connector may touch, also below FileRoot: the node's data and programs.
	Private []string
	// Secrets resolves the secret references in the CONFIG of clients; nil if the node has none.
	Secrets *Secrets
	// Upgrading reports whether a node of the previous release may open a source next. Nil: never.
	Upgrading func() bool
	// MaxBodyBytes bounds a data frame. Zero: wire.DefaultMaxBody.
	MaxBodyBytes int
	// BatchBytes and BatchRows are what a source aims at for a batch. Zero: 256 KiB and 4,096 rows.
	BatchBytes, BatchRows int
	// Log receives what connectors say and what happens to them. Nil: nothing is logged.
	Log *slog.Logger

	// pingEvery, pingTimeout and idleTimeout are shorter in tests.
	pingEvery, pingTimeout, idleTimeout time.Duration
	// stopGrace, dumpGrace and startTimeout are longer in tests.
	stopGrace, dumpGrace, startTimeout time.Duration
}

// ensureDefaults fills in zero values.
func (o *Options) ensureDefaults() {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Upgrading == nil {
		o.Upgrading = func() bool { return false }
	}
	if o.Equip == nil {
		o.Equip = func(c Installed) Installed { return c }
	}
	o.Processes = cmp.Or(o.Processes, DefaultProcesses)
	o.idleTimeout = cmp.Or(o.idleTimeout, idleTimeout)
	if o.Launcher == nil {
		o.Launcher = GoPlugin{Log: o.Log}
	}
	if o.MaxBodyBytes <= 0 {
		o.MaxBodyBytes = wire.DefaultMaxBody
	}
	if o.BatchBytes <= 0 {
		o.BatchBytes = 256 << 10
	}
	if o.BatchRows <= 0 {
		o.BatchRows = 4096
	}
	if o.pingEvery <= 0 {
		o.pingEvery, o.pingTimeout = pingEvery, callTimeout
	}
	if o.startTimeout <= 0 {
		o.startTimeout = startTimeout
	}
	if o.stopGrace <= 0 {
		o.stopGrace = stopGrace
	}
}

// Host runs the connectors of one node. It implements connector.Sources and connector.Sinks. A process is
// started when its first session opens, and stopped a minute after its last one has closed.
type Host struct {
	o         Options
	directory directory
	pool      pool
}

var (
	_ connector.Sources = (*Host)(nil)
	_ connector.Sinks   = (*Host)(nil)
)

// New makes a host; nothing is started yet.
func New(o Options) *Host {
	o.ensureDefaults()
	h := &Host{o: o}
	h.directory.options, h.directory.kinds = &h.o, o.Connectors
	h.pool.options, h.pool.directory, h.pool.restarts = &h.o, &h.directory, make(map[string]int)
	return h
}

// Descriptor returns the descriptor of an installed kind, for the checks at CREATE.
func (h *Host) Descriptor(kind string) (descriptor.Descriptor, bool) {
	c, ok := h.directory.installed()[kind]
	return c.Descriptor, ok
}

// Descriptors returns those of all installed kinds, to be read only.
func (h *Host) Descriptors() map[string]*descriptor.Descriptor {
	all := make(map[string]*descriptor.Descriptor)
	for kind, c := range h.directory.installed() {
		all[kind] = &c.Descriptor
	}
	return all
}

// Admit asks Installed.Admit of a kind.
func (h *Host) Admit(kind string, client map[string]string) error {
	if admit := h.directory.installed()[kind].Admit; admit != nil {
		return admit(client)
	}
	return nil
}

// Status lists the processes, and the installed connectors that have none, sorted by kind and domain.
func (h *Host) Status() []Status {
	installed := h.directory.installed()
	all, _ := h.pool.status()
	for i, s := range all {
		if s.PID == 0 {
			all[i].Version = installed[s.Kind].Descriptor.Version
		} else {
			all[i].Memory = privateMemory(s.PID)
		}
	}
	for kind, c := range installed {
		if !c.Unlisted && !slices.ContainsFunc(all, func(s Status) bool { return s.Kind == kind }) {
			all = append(all, Status{Kind: kind, Version: c.Descriptor.Version, State: idle.String()})
		}
	}
	slices.SortStableFunc(all, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Domain, b.Domain))
	})
	return all
}

// Restarts returns how often the processes of each kind have been restarted. The counts never decrease.
func (h *Host) Restarts() map[string]int {
	all, restarts := h.pool.status()
	for _, s := range all {
		restarts[s.Kind] += s.Restarts
	}
	for kind, c := range h.directory.installed() {
		if _, counted := restarts[kind]; !counted && !c.Unlisted {
			restarts[kind] = 0
		}
	}
	return restarts
}

// Close stops every connector: ask, grace, TERM, KILL, about 3 s at most, or at once when ctx ends. Sessions should be closed before;
// those that are not report Lost and stay so.
func (h *Host) Close(ctx context.Context) error {
	all := h.pool.close()
	for _, p := range all {
		p.post(occurrence{e: evStop})
	}
	var err error
	for _, p := range all {
		select {
		case <-p.done:
		case <-ctx.Done():
			err = context.Cause(ctx)
			p.kill()
			<-p.done
		}
	}
	return err
}

// usable returns the connector of a kind, or the reason why it cannot serve a client.
func (h *Host) usable(kind string, client map[string]string, subject ident.Ref) (Installed, error) {
	installed := h.directory.installed()
	c, ok := installed[kind]
	if !ok {
		return c, fault.New(fault.PluginUnknown, "supervise.Open", subject,
			"connector "+kind+" is not installed (installed: "+kindsOf(installed)+")", nil)
	}
	if err := h.Admit(kind, client); err != nil {
		return c, fault.New(fault.PluginOption, "supervise.Open", subject, "", err)
	}
	if !c.Descriptor.Speaks() {
		return c, fault.New(fault.PluginProtocol, "supervise.Open", subject, protocolText(c.Descriptor), nil)
	}
	return c, nil
}

// acquire is pool.acquire for the domain of subject, with an error if the host is closed.
func (h *Host) acquire(c Installed, subject ident.Ref) (_ *process, release func(), _ error) {
	p, release := h.pool.acquire(c, subject.Domain)
	if p == nil {
		return nil, nil, fault.New(fault.PluginStopped, "supervise.Open", subject, "", nil)
	}
	return p, release, nil
}

// checked verifies CONFIG and options against the descriptor and fills in defaults.
func checked(subject ident.Ref, schemaClient, schemaOptions []descriptor.Option, client, options map[string]string) (c, o map[string]string, err error) {
	c, err1 := descriptor.CheckOptions(schemaClient, client)
	o, err2 := descriptor.CheckOptions(schemaOptions, options)
	if err := errors.Join(err1, err2); err != nil {
		return nil, nil, fault.New(fault.PluginOption, "supervise.Open", subject, "", err)
	}
	return c, o, nil
}
