// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/dragon"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/control/remote"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/losses"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/datadir"
)

// Environment replaces the parts of a node that use sockets, processes or the disk, so that it can run
// in virtual time. Unlike Simulation, it changes no behavior of the engine or the control plane.
//
// Options.Data must be an empty directory. All that outlives the node is in Log, Disk and Files.
type Environment struct {
	Identity    datadir.Identity
	Incarnation ident.Incarnation
	// Log must already have the members and the users.
	Log ClusterLog
	// Network is nil for a node that is alone.
	Network peer.Network
	// Disk and CommitDelay are state.Options.FS and state.Options.CommitDelay.
	Disk        vfs.FS
	CommitDelay func()
	// Files is the directory for uploaded resources and compiled modules.
	Files   string
	Sources connector.Sources
	Sinks   connector.Sinks
	// Lanes, LagLimits, SimulatedPairTime and SimulatedLoadStep are as in engine.Config.
	Lanes             int
	LagLimits         lag.Limits
	SimulatedPairTime time.Duration
	SimulatedLoadStep func()
	// SpillBytes is as in session.Config.
	SpillBytes int
	// PlannedLosses is as in control.Config.
	PlannedLosses func(*registry.Domain, losses.List)
}

// ClusterLog is the log of a node that can have peers. dragon.Log implements it.
type ClusterLog interface {
	controlLog
	remote.Log
	Resign(ctx context.Context, to ident.Node) error
}

var _ ClusterLog = (*dragon.Log)(nil)

// plannedLosses returns control.Config.PlannedLosses. A nil receiver stands for a real node.
func (e *Environment) plannedLosses() func(*registry.Domain, losses.List) {
	if e == nil {
		return nil
	}
	return e.PlannedLosses
}

// engine applies the environment to c. A nil receiver stands for a real node.
func (e *Environment) engine(c engine.Config) engine.Config {
	if e != nil {
		c.Sources, c.Sinks, c.Lanes = e.Sources, e.Sinks, e.Lanes
		c.LagLimits, c.SimulatedPairTime = e.LagLimits, e.SimulatedPairTime
		c.SimulatedLoadStep = e.SimulatedLoadStep
	}
	return c
}

// spillBytes returns 0 for a real node.
func (e *Environment) spillBytes() int {
	if e == nil {
		return 0
	}
	return e.SpillBytes
}

// fileDir creates and returns a directory for files that outlive the process.
func (n *Node) fileDir(name string) (string, error) {
	if e := n.options.Environment; e != nil {
		path := filepath.Join(e.Files, name)
		return path, os.MkdirAll(path, 0o700)
	}
	return n.dir.Sub(name)
}
