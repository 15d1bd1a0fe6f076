// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Emitter is the plan of an emitter.
type Emitter struct {
	Node
	// Definition is that of Node, with its type.
	Definition *ast.CreateEmitter
	Client     *Client
	Sink       Sink
	Retry      Retry
	// Codec encodes the constructed rows; its schema is the schema of Construct.
	Codec     *Codec
	Construct *construct.Plan
	Flush     Flush
	Policy    Policy
	// GeneralLog says whether node-wide failures are reported as runtime errors (ON GENERAL ERROR LOG).
	GeneralLog bool
}

// Sink says where payloads go.
type Sink struct {
	// Kind is the connector kind, lower-case, for example `file`.
	Kind string
	// Options are the options of the connector; Shown are the same without secrets.
	Options, Shown map[string]string
	Mode           descriptor.Mode
}
