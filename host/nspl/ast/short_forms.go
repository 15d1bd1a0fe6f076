// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/plugins/descriptor"

// ShortForm lets a kind of connector be written with words of its own: `FROM FILE c PATH 'x' FOLLOW` is
// `FROM PLUGIN c OPTIONS {'path' = 'x', 'follow' = TRUE}`.
type ShortForm struct {
	Type         ClientType
	Source, Sink ShortSide
	// Descriptor judges clients of this type where no node says better.
	Descriptor *descriptor.Descriptor
}

// ShortSide is the short form of a source or sink. Each word sets the option of its name.
type ShortSide struct {
	// Texts must stand, each before a string; Flags may follow them.
	Texts, Flags []string
	Mode         descriptor.Mode
	// Hints are given when a word stands where it may not.
	Hints map[string]string
}

// ShortForms is to be read only.
var ShortForms = []ShortForm{{
	Type: ClientFile,
	Source: ShortSide{Texts: []string{"PATH"}, Flags: []string{"WHOLE", "FOLLOW"}, Mode: descriptor.AckParallel, Hints: map[string]string{
		"FOLLOW":     "FOLLOW stands directly after PATH '..'",
		"WHOLE":      "WHOLE stands directly after PATH '..', before FOLLOW",
		"NO_ACK":     "a file is read with MODE ACK PARALLEL MAX n",
		"SEQUENTIAL": "a file is read with MODE ACK PARALLEL MAX n",
	}},
	Sink:       ShortSide{Texts: []string{"PATH"}, Mode: descriptor.Ack},
	Descriptor: new(descriptor.File()),
}}

// ClientFile is the type of the FILE connector.
const ClientFile ClientType = "FILE"

// Short gives the short form of a type; zero if it has none.
func (t ClientType) Short() ShortForm {
	for _, form := range ShortForms {
		if form.Type == t {
			return form
		}
	}
	return ShortForm{}
}
