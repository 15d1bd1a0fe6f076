// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/plugins/descriptor"

// ShortForm returns a connector its own keywords: `FROM FILE c PATH 'x' FOLLOW` means
// `FROM PLUGIN c OPTIONS {'path' = 'x', 'follow' = TRUE}`.
type ShortForm struct {
	Type         ClientType
	Source, Sink ShortSide
	// Descriptor validates clients of this type when no node provides one. It is nil if the form
	// never takes a named client.
	Descriptor *descriptor.Descriptor
	// Inline is the client to use when none is named, or nil if a name is required. Without a
	// name, the first of ShortSide.Texts loses its keyword too: `FROM FILE 'x'`.
	Inline *CreateClient
}

// ShortSide is the short form of a source or sink. Each keyword sets the option of the same name.
type ShortSide struct {
	// Texts are required and each takes a string. Flags are optional and follow them.
	Texts, Flags []string
	// Modes is empty if the form cannot be used on this side.
	Modes []descriptor.Mode
	// Hints explain misplaced keywords.
	Hints map[string]string
}

// SourceModes and SinkModes list all modes. They must not be modified.
var (
	SourceModes = []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckParallel}
	SinkModes   = []descriptor.Mode{descriptor.Ack, descriptor.NoAck}
)

// ShortForms lists all short forms. It must not be modified.
var ShortForms = []ShortForm{
	{
		Type: ClientFile,
		Source: ShortSide{
			Texts: []string{"PATH"}, Flags: []string{"WHOLE", "FOLLOW"}, Modes: []descriptor.Mode{descriptor.AckParallel},
			Hints: map[string]string{
				"FOLLOW":     "put FOLLOW directly after the path",
				"WHOLE":      "put WHOLE directly after the path, before FOLLOW",
				"NO_ACK":     "a file is read with MODE ACK PARALLEL MAX n",
				"SEQUENTIAL": "a file is read with MODE ACK PARALLEL MAX n",
			},
		},
		Sink:       ShortSide{Texts: []string{"PATH"}, Modes: []descriptor.Mode{descriptor.Ack}},
		Descriptor: fileRoot.Descriptor,
		Inline:     fileRoot,
	},
	{Type: "STDIN", Source: ShortSide{Modes: SourceModes}, Inline: standardStreams},
	{Type: "STDOUT", Sink: ShortSide{Modes: SinkModes}, Inline: standardStreams},
}

// ClientFile is the type of the FILE connector.
const ClientFile ClientType = "FILE"

// fileRoot is a FILE client whose root is the node's file root.
var fileRoot = &CreateClient{Type: ClientFile, Descriptor: new(descriptor.File()), Config: Map{Entries: []MapEntry{
	{Key: Text{Value: descriptor.Root}, Value: &Literal{Kind: LiteralString, Text: "."}},
}}}

// standardStreams is a pipe client without a command. Its descriptor is the part of the pipe
// connector's that STDIN and STDOUT can use.
var standardStreams = &CreateClient{Type: "PIPE", Descriptor: &descriptor.Descriptor{
	Kind: "pipe",
	Source: &descriptor.Source{
		Metadata: []descriptor.Column{{Name: "line", Type: descriptor.ColumnI64}}, Finite: true, Modes: SourceModes,
	},
	Sink: &descriptor.Sink{Modes: SinkModes},
}}

// Short returns the short form of a type, or the zero value if it has none.
func (t ClientType) Short() ShortForm {
	for _, form := range ShortForms {
		if form.Type == t {
			return form
		}
	}
	return ShortForm{}
}
