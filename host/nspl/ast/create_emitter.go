// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// CreateEmitter is `CREATE [ATTACHED|DETACHED] EMITTER name inputs TO sink construct flush policies`.
type CreateEmitter struct {
	Create
	Attachment Attachment
	Inputs     Inputs
	Sink       Sink
	Construct  Construct
	Flush      Flush
	OnError    MessagePolicy
	OnGeneral  GeneralPolicy
}

// DefKind is KindEmitter.
func (*CreateEmitter) DefKind() ident.Kind { return ident.KindEmitter }

// References names the input relays, the client, the codec and the error relay.
func (c *CreateEmitter) References() []Reference { return nodeReferences(c) }
