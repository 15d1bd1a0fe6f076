// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// CreateEmitter is `CREATE [ATTACHED|DETACHED] EMITTER name [PARALLELISM n] inputs dependencies
// TO sink construct [invoke] [batch] flush policies`.
type CreateEmitter struct {
	Create
	Parallelism Parallelism

	Attachment   Attachment
	Inputs       Inputs
	Dependencies Dependencies
	Sink         Sink
	Construct    Construct
	Invoke       Invoke
	Batch        *Batch
	Flush        Flush
	OnError      MessagePolicy
	OnGeneral    GeneralPolicy
}

// Invoke is `INVOKE write_header(name, value), ..`. It has no headers if omitted.
type Invoke struct {
	Node
	Headers []HeaderWrite
}

// HeaderWrite is one call of write_header.
type HeaderWrite struct {
	Node
	Name, Value Expr
}

// Batch is `BATCH MAX MESSAGES MaxMessages MAX SIZE MaxSize`.
type Batch struct {
	Node
	MaxMessages Uint
	MaxSize     Size
}

// MaxBatchMessages is the largest MAX MESSAGES of a Batch.
const MaxBatchMessages = 1 << 16

// DefKind is KindEmitter.
func (*CreateEmitter) DefKind() ident.Kind { return ident.KindEmitter }

// References names the input relays, the client, the codec and the error relay.
func (c *CreateEmitter) References() []Reference { return nodeReferences(c) }

// IsExactlyOnce reports whether def, which may be nil, is an emitter with MODE EXACTLY ONCE.
func IsExactlyOnce(def Definition) bool {
	e, ok := def.(*CreateEmitter)
	return ok && e.Sink.Mode == descriptor.ExactlyOnce
}
