// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"github.com/nervix-go/nervix/host/backup"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/query/session"
)

// Control returns the control plane of the node.
func (n *Node) Control() *control.Control { return n.control }

// Engine returns what runs its domains.
func (n *Node) Engine() *engine.Engine { return n.engine }

// Sources returns what opens the sources of its connectors.
func (n *Node) Sources() connector.Sources { return n.plugins }

// Sessions returns the service that opens SQL sessions.
func (n *Node) Sessions() *session.Service { return n.sql }

// Activity returns the registry in which a caller of Sessions registers its clients.
func (n *Node) Activity() *activity.Registry { return n.activity }

// Backups returns the service behind BACKUP and RESTORE. It is nil on a temporary node.
func (n *Node) Backups() *backup.Service { return n.backups }

// Connectors are those that this node has.
func (n *Node) Connectors() planner.Connectors { return n.plugins.Descriptors() }
