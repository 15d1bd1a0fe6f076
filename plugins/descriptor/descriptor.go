// SPDX-License-Identifier: Apache-2.0

// Package descriptor is what a connector says about itself without being started: the file <kind>.json beside its binary.
// Statements are checked against it. The connector prints it (`<binary> --descriptor`), with the SHA-256 of the binary in it, so the
// build only stores the output. docs/internals/formats/plugin.md lists the fields.
package descriptor

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Protocol is the version of the plugin protocol of this tree.
const Protocol = 1

// Descriptor describes one connector kind.
type Descriptor struct {
	Kind     string `json:"kind"`
	Protocol Range  `json:"protocol,omitzero"`
	// Version names the build for operators, in at most 64 printable ASCII characters. The host only
	// shows it.
	Version string `json:"version,omitempty"`
	// Client is the schema of the CONFIG of a client of this kind, for source and sink alike.
	Client []Option `json:"client"`
	Source *Source  `json:"source,omitempty"`
	Sink   *Sink    `json:"sink,omitempty"`
	// Environment names the variables that the connector inherits from the node, beside the few that
	// every connector does.
	Environment []string `json:"environment,omitempty"`
	// Rules and Traits are optional.
	Rules  *Rules  `json:"rules,omitempty"`
	Traits *Traits `json:"traits,omitempty"`
	// Builtin marks a descriptor that is compiled into the host. Its Rules and Traits are not stored with
	// clients, which always follow those of the running version.
	Builtin bool `json:"-"`
	// SHA256 of the binary, lower-case hex.
	SHA256 string `json:"sha256,omitempty"`
}

// Range is the protocol versions a connector speaks.
type Range struct {
	Min int `json:"min"`
	Max int `json:"max"`
}

// Source is the source side of a connector.
type Source struct {
	Options  []Option `json:"options"`
	Metadata []Column `json:"metadata"`
	// Position names the fields of a position: consecutive little-endian int64 values.
	Position []string `json:"position"`
	// Finite says that the source ends by itself, unless its option Follow is set.
	Finite bool `json:"finite"`
	// Modes are those that an ingestor may ask for. None: AckParallel and AckSequential.
	Modes []Mode `json:"modes,omitempty"`
	// Quiesce lists the ON QUIESCE modes, the default first. None means Suspend.
	Quiesce []Quiesce `json:"quiesce,omitempty"`
	// EventTime names the DATETIME metadata column that is a row's event time when the ingestor has
	// no TIMESTAMP clause.
	EventTime string `json:"event_time,omitempty"`
	// Sequence names the I64 metadata column that increases within a partition and keeps its value
	// when a row is read again.
	Sequence string `json:"sequence,omitempty"`
	// Polled means that the host calls sdk.Poller on the domain's clock, at the interval in the
	// option Every.
	Polled bool `json:"polled,omitempty"`
	// DelayFirstPoll means that the first poll is due one interval after the start, not at once.
	DelayFirstPoll bool `json:"delay_first_poll,omitempty"`
	// Parallel means that an ingestor may open several instances, as many as the option Instances.
	Parallel bool `json:"parallel,omitempty"`
	// Blocking means that Read waits for input by itself, so the SDK calls it again at once even if it has
	// returned no row. Other sources are read with backoff while they are idle.
	Blocking bool `json:"blocking,omitempty"`
}

// Sink is the sink side of a connector.
type Sink struct {
	Options []Option `json:"options"`
	// Lines asks for the payloads of an attempt as one block of lines (sdk.Payloads.Lines).
	Lines bool `json:"lines,omitempty"`
	// Modes are those that an emitter may ask for. None: Ack.
	Modes []Mode `json:"modes,omitempty"`
	// Target names the keys of CONFIG and OPTIONS that together say where the sink writes, if each such place takes one writer only.
	Target []string `json:"target,omitempty"`
	// Values are the columns that an emitter can compute for each payload. Those that are not
	// Optional are required and never null.
	Values []Column `json:"values,omitempty"`
	// AnyValues means that the sink takes VALUES of any name and type, and no payload.
	AnyValues bool `json:"any_values,omitempty"`
	// Headers means that the sink sends the headers of write_header.
	Headers bool `json:"headers,omitempty"`
	// OptionalPayload allows WITHOUT BODY.
	OptionalPayload bool `json:"optional_payload,omitempty"`
	// Tokens means that the sink implements sdk.Committer, and so supports MODE EXACTLY ONCE.
	Tokens bool `json:"tokens,omitempty"`
}

// Option is one key of CONFIG or OPTIONS.
type Option struct {
	Name     string `json:"name"`
	Type     string `json:"type"` // string, uint, bool, path
	Required bool   `json:"required,omitempty"`
	Default  string `json:"default,omitempty"`
	// Secret hides the value from DESCRIBE, and from users who may not create the object that has it.
	Secret bool   `json:"secret,omitempty"`
	Help   string `json:"help,omitempty"`
	// Min and Max bound a uint at CREATE; Max 0 is no bound. Unit is what it counts, for messages.
	Min  uint64 `json:"min,omitempty"`
	Max  uint64 `json:"max,omitempty"`
	Unit string `json:"unit,omitempty"`
	// OneOf, unless empty, lists the allowed values of a string, separated by "|". Case is ignored,
	// and the connector receives the spelling given here.
	OneOf string `json:"one_of,omitempty"`
}

// Column is a metadata column of a source, or a VALUES column of a sink.
type Column struct {
	Name string `json:"name"`
	// Type is the NSPL name of the type. Metadata has one of the Column constants. The suffix
	// Optional allows nulls.
	Type string `json:"type"`
}

// Optional follows the type of a Column that may be null.
const Optional = " OPTIONAL"

// Base returns the column's type without the suffix Optional, and reports whether it had one.
func (c Column) Base() (name string, optional bool) { return strings.CutSuffix(c.Type, Optional) }

// The types of options and columns.
const (
	TypeString = "string"
	TypeUint   = "uint"
	TypeBool   = "bool"
	TypePath   = "path"
	// TypeDuration is a positive duration in the syntax of time.ParseDuration.
	TypeDuration = "duration"

	ColumnString   = "STRING"
	ColumnI64      = "I64"
	ColumnI32      = "I32"
	ColumnBytes    = "BYTES"
	ColumnDatetime = "DATETIME"
)

var (
	optionTypes = []string{TypeString, TypeUint, TypeBool, TypePath, TypeDuration}
	columnTypes = []string{ColumnString, ColumnI64, ColumnI32, ColumnBytes, ColumnDatetime}
)

// Prefix may stand before the kind in the name of a binary and of its descriptor.
const Prefix = "nervix-connector-"

// MaxBytes is the largest descriptor file that is read.
const MaxBytes = 1 << 20

const maxVersionBytes = 64

var kindForm = regexp.MustCompile(`^[a-z][a-z0-9_]{0,62}$`)

// ValidKind says whether a text can name a kind.
func ValidKind(kind string) bool { return kindForm.MatchString(kind) }

// Parse reads a descriptor file and checks it. Unknown fields are ignored: they may belong to a newer version.
func Parse(b []byte) (Descriptor, error) {
	var d Descriptor
	if len(b) > MaxBytes {
		return d, fmt.Errorf("the descriptor has %d bytes, the limit is %d", len(b), MaxBytes)
	}
	if err := json.Unmarshal(b, &d); err != nil {
		return d, fmt.Errorf("the descriptor is not valid JSON: %w", err)
	}
	if err := d.Check(); err != nil {
		return d, err
	}
	if sum, err := hex.DecodeString(d.SHA256); err != nil || len(sum) != 32 {
		return d, fmt.Errorf("the descriptor of %q has no valid sha256", d.Kind)
	}
	return d, nil
}

// Check verifies everything but the hash.
func (d Descriptor) Check() error {
	switch {
	case !ValidKind(d.Kind):
		return fmt.Errorf("kind %q is not a lower-case name", d.Kind)
	case d.Protocol.Min < 0 || d.Protocol.Max < d.Protocol.Min:
		return fmt.Errorf("the protocol range %d..%d of %q is empty", d.Protocol.Min, d.Protocol.Max, d.Kind)
	case len(d.Version) > maxVersionBytes || strings.ContainsFunc(d.Version, func(r rune) bool { return r < ' ' || r > '~' }):
		return fmt.Errorf("the version of %q must have at most %d printable ASCII characters", d.Kind, maxVersionBytes)
	case d.Source == nil && d.Sink == nil:
		return fmt.Errorf("%q is neither source nor sink", d.Kind)
	}
	lists := [][]Option{d.Client}
	if d.Source != nil {
		lists = append(lists, d.Source.Options)
		for i, c := range d.Source.Metadata {
			if slices.ContainsFunc(d.Source.Metadata[:i], func(o Column) bool { return o.Name == c.Name }) {
				return fmt.Errorf("%q has the metadata column %q twice", d.Kind, c.Name)
			}
			if base, _ := c.Base(); !slices.Contains(columnTypes, base) {
				return fmt.Errorf("metadata column %q of %q has type %q", c.Name, d.Kind, c.Type)
			}
		}
	}
	if d.Sink != nil {
		lists = append(lists, d.Sink.Options)
		for _, key := range d.Sink.Target {
			if Find(d.Client, key) == nil && Find(d.Sink.Options, key) == nil {
				return fmt.Errorf("the target of %q names %q, which is not an option of its client or sink", d.Kind, key)
			}
		}
	}
	for _, list := range lists {
		for _, o := range list {
			if !slices.Contains(optionTypes, o.Type) {
				return fmt.Errorf("option %q of %q has type %q", o.Name, d.Kind, o.Type)
			}
		}
	}
	if err := d.checkRecordTraits(); err != nil {
		return err
	}
	return d.Rules.check()
}

// Speaks says whether the connector speaks the protocol of this tree.
func (d Descriptor) Speaks() bool { return d.Protocol.Min <= Protocol && Protocol <= d.Protocol.Max }

// CheckOptions verifies given keys and values against a schema and fills in defaults. The result is a new map. Errors name the key and
// never the value, which may be a secret.
func CheckOptions(schema []Option, given map[string]string) (map[string]string, error) {
	out := make(map[string]string, len(schema))
	known := make([]string, 0, len(schema))
	for _, o := range schema {
		known = append(known, o.Name)
		v, ok := given[o.Name]
		switch {
		case !ok && o.Required:
			return nil, fmt.Errorf("%s is required", o.Name)
		case !ok && o.Default == "":
			continue
		case !ok:
			v = o.Default
		}
		if err := o.check(v); err != nil {
			return nil, err
		}
		out[o.Name], _ = o.Choice(v)
	}
	for _, k := range slices.Sorted(maps.Keys(given)) {
		if _, ok := out[k]; !ok {
			return nil, fmt.Errorf("%s is not known, expected one of: %s", k, strings.Join(known, ", "))
		}
	}
	return out, nil
}

// Choice returns the entry of OneOf that v names and reports whether there is one. Without OneOf,
// every value names itself.
func (o Option) Choice(v string) (string, bool) {
	for choice := range strings.SplitSeq(o.OneOf, "|") {
		if strings.EqualFold(choice, v) {
			return choice, true
		}
	}
	return v, o.OneOf == ""
}

func (o Option) check(v string) error {
	if _, ok := o.Choice(v); !ok {
		return fmt.Errorf("%s must be one of %s", o.Name, strings.ReplaceAll(o.OneOf, "|", ", "))
	}
	switch o.Type {
	case TypeDuration:
		if d, err := time.ParseDuration(v); err != nil || d <= 0 {
			return fmt.Errorf("%s must be a positive duration, such as 30s", o.Name)
		}
	case TypeUint:
		if _, err := strconv.ParseUint(v, 10, 63); err != nil {
			return fmt.Errorf("%s must be a whole number", o.Name)
		}
	case TypeBool:
		if v != "true" && v != "false" {
			return fmt.Errorf("%s must be true or false", o.Name)
		}
	case TypePath:
		if v == "" || strings.ContainsRune(v, 0) {
			return fmt.Errorf("%s must be a path", o.Name)
		}
	}
	return nil
}

// Marshal is the file form, indented, with a line end.
func (d Descriptor) Marshal() ([]byte, error) {
	b, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return nil, err
	}
	return append(b, '\n'), nil
}
