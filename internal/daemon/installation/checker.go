// SPDX-License-Identifier: Apache-2.0

// Package installation judges definitions by what only one machine knows: its connectors and its files.
package installation

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// Checker validates definitions against what only this installation knows: which connectors exist
// and where files may be located.
type Checker struct {
	Plugins  *supervise.Host
	FileRoot string
	// RunsModels reports whether inferencers can run here. It may be nil.
	RunsModels func() bool
}

// Connectors is control.Config.Connectors.
func (c Checker) Connectors(ident.Domain) planner.Connectors { return c.Plugins.Descriptors() }

// Check implements control.Checker.
func (c Checker) Check(domain ident.Domain, uses []preflight.Use) (found planner.Findings) {
	installed := c.Connectors(domain)
	for _, u := range uses {
		if u.Client == nil {
			continue
		}
		client, bad := installed.Describe(served(u.Client, u.Parquet))
		if bad != nil {
			bad[0].Span = u.Definition.Where()
		} else if err := c.fit(u.Definition, client); err != nil {
			bad = fault.Diagnostics{fault.At(fault.StageCheck, fault.PluginOption, u.Definition.Where(), "connector "+client.Type.Kind()+" of this node: "+err.Error(), "")}
		} else {
			bad = c.confined(u.Definition, client)
		}
		found = append(found, planner.At(u.Operation, bad)...)
	}
	return found
}

// served returns a client whose type is the kind of the connector that serves it under a codec.
func served(client *ast.CreateClient, parquet bool) *ast.CreateClient {
	if !parquet {
		return client
	}
	routed := *client
	if d := bundled.Parquet(client.Type.Kind()); d != nil {
		routed.Type, routed.Descriptor = ast.ClientType(strings.ToUpper(d.Kind)), d
	}
	return &routed
}

// fit says why the connector here would refuse a definition that another descriptor has let pass. client has the descriptor of here.
func (c Checker) fit(def ast.Definition, client *ast.CreateClient) error {
	_, err := descriptor.CheckOptions(client.Descriptor.Client, client.Config.Texts())
	err = cmp.Or(err, c.Plugins.Admit(client.Type.Kind(), client.Config.Texts()))
	to, sink := ast.ConnectionOf(def)
	if err != nil || to == nil {
		return err
	}
	side, has := client.Descriptor.Side(sink)
	exactlyOnce := to.Mode == descriptor.ExactlyOnce && has && client.Descriptor.Sink.Tokens
	if !exactlyOnce && !slices.Contains(side.Modes, to.Mode) {
		return errors.New("it has no MODE " + string(to.Mode))
	}
	_, err = descriptor.CheckOptions(side.Options, to.Options.Texts())
	return err
}
