// SPDX-License-Identifier: Apache-2.0

package descriptor

import (
	"cmp"
	"encoding/json"
	"slices"
)

// Mode is what follows MODE in a source or sink.
type Mode string

// The modes of sources, then those of sinks.
const (
	AckParallel   Mode = "ACK PARALLEL"
	AckSequential Mode = "ACK SEQUENTIAL"
	NoAckParallel Mode = "NO_ACK PARALLEL"
	// NoAckSequential is for sources that answer their sender on receipt.
	NoAckSequential Mode = "NO_ACK SEQUENTIAL"

	Ack   Mode = "ACK"
	NoAck Mode = "NO_ACK"
	// ExactlyOnce is never listed in Sink.Modes. A sink supports it by setting Sink.Tokens.
	ExactlyOnce Mode = "EXACTLY ONCE"
)

// Quiesce is what follows ON QUIESCE: what a source does while its ingestor is paused.
type Quiesce string

// The quiesce modes. The host implements Suspend; the others need an sdk.Pauser.
const (
	// Suspend leaves the data at the source.
	Suspend Quiesce = "SUSPEND"
	// Buffer keeps payloads up to a size and then refuses the sender.
	Buffer Quiesce = "BUFFER"
	// BufferOverflow keeps payloads up to a size and then drops the oldest or the newest.
	BufferOverflow Quiesce = "BUFFER ON OVERFLOW"
	// Drop discards and counts payloads.
	Drop Quiesce = "DROP"
	// Reject refuses the sender and asks it to retry later.
	Reject Quiesce = "REJECT"
)

// The keys whose meaning the host knows.
const (
	// Root, of a client and of TypePath, is a folder at or below the node's file root.
	Root = "root"
	// Path, of TypePath, is the file below Root that a source reads or a sink writes.
	Path = "path"
	// Follow, when true, makes a finite source endless.
	Follow = "follow"
	// Every, of TypeDuration, is the interval of a Polled source in domain time.
	Every = "every"
	// Instances, of TypeUint, is the number of instances of a Parallel source.
	Instances = "instances"
)

// Find gives the option of a name; nil if there is none.
func Find(list []Option, name string) *Option {
	if i := slices.IndexFunc(list, func(o Option) bool { return o.Name == name }); i >= 0 {
		return &list[i]
	}
	return nil
}

// Value is what is given for an option, or else its default.
func Value(list []Option, given map[string]string, name string) string {
	v, ok := given[name]
	if o := Find(list, name); !ok && o != nil {
		return o.Default
	}
	return v
}

// Side is what sources and sinks have in common.
type Side struct {
	Options []Option
	Modes   []Mode
	// File says that the option Path names a file below Root.
	File bool
}

// Side gives the sink or the source; false if there is none, or d is nil.
func (d *Descriptor) Side(sink bool) (s Side, ok bool) {
	usual := []Mode{AckParallel, AckSequential}
	switch {
	case d != nil && sink && d.Sink != nil:
		s.Options, s.Modes, usual = d.Sink.Options, d.Sink.Modes, []Mode{Ack}
	case d != nil && !sink && d.Source != nil:
		s.Options, s.Modes = d.Source.Options, d.Source.Modes
	default:
		return s, false
	}
	if len(s.Modes) == 0 {
		s.Modes = usual
	}
	s.File = d.Rooted() && isPath(Find(s.Options, Path))
	return s, true
}

// Rooted says whether clients have a Root; d may be nil.
func (d *Descriptor) Rooted() bool { return d != nil && isPath(Find(d.Client, Root)) }

func isPath(o *Option) bool { return o != nil && o.Type == TypePath }

// Stored returns the terms against which statements are validated, as JSON, or an empty string for
// nil. The result does not depend on the build or on help texts. It omits Sequence and Tokens,
// for which the installed connector counts.
func (d *Descriptor) Stored() string {
	if d == nil {
		return ""
	}
	t := Descriptor{Kind: d.Kind, Client: withoutHelp(d.Client)}
	if !d.Builtin {
		t.Rules, t.Traits = d.Rules, d.Traits
	}
	if s := d.Source; s != nil {
		t.Source = &Source{Options: withoutHelp(s.Options), Metadata: s.Metadata, Finite: s.Finite, Modes: s.Modes,
			Quiesce: s.Quiesce, EventTime: s.EventTime, Polled: s.Polled, DelayFirstPoll: s.DelayFirstPoll, Parallel: s.Parallel}
	}
	if s := d.Sink; s != nil {
		t.Sink = &Sink{Options: withoutHelp(s.Options), Modes: s.Modes, Target: s.Target,
			Values: s.Values, AnyValues: s.AnyValues, Headers: s.Headers, OptionalPayload: s.OptionalPayload}
	}
	b, _ := json.Marshal(t) // texts and numbers cannot fail
	return string(b)
}

func withoutHelp(list []Option) (bare []Option) {
	for _, o := range list {
		o.Help = ""
		bare = append(bare, o)
	}
	return bare
}

// FromStored reverses Stored. A client without terms is of a version that knew only FILE.
func FromStored(terms string) (*Descriptor, error) {
	d := new(Descriptor)
	return d, json.Unmarshal([]byte(cmp.Or(terms, releasedFile)), d)
}
