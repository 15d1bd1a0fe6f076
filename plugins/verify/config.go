// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// Config describes how to reach the system behind a connector. Its JSON form is the file of
// `nervixd connector verify --config`.
type Config struct {
	Kind   string  `json:"kind"`
	Client Options `json:"client"`
	// Source and Sink are the options of each side. A side whose options are absent is not checked.
	Source Options `json:"source"`
	Sink   Options `json:"sink"`
	// Values overrides the constant VALUES of a sink that declares such columns.
	Values Options `json:"values"`
	// Key names the column of a sink's table that identifies a row. It gets a text for each record, and
	// enables the check trait.changes.
	Key string `json:"key"`
	// Feed makes each line of its standard input a record of the source.
	Feed Command `json:"feed"`
	// Read prints all records that the sink has written, one per line.
	Read Command `json:"read"`
	// Expire removes the records that the source has not read, as retention would. It adds the checks
	// source.intact and source.gap.
	Expire Command `json:"expire"`
	// Corrupt adds a record that the source cannot read. It adds the check source.isolate.
	Corrupt Command `json:"corrupt"`
	// Reject is a text for which the sink's system refuses a record. It adds the check sink.isolate.
	Reject string `json:"reject"`
	// Break makes the sink's system refuse all records by a fault of its own, until Repair has run. They
	// add the check sink.outage.
	Break  Command `json:"break"`
	Repair Command `json:"repair"`
}

// ParseConfig reads a Config and rejects unknown keys.
func ParseConfig(text []byte) (c Config, err error) {
	d := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff"))))
	d.DisallowUnknownFields()
	switch err := d.Decode(&c); {
	case err != nil:
		return c, fmt.Errorf("%w; expected a JSON object with kind, client, source, sink, values, key, feed, read, "+
			"expire, corrupt, reject, break and repair", err)
	case c.Kind == "":
		return c, errors.New("kind is required")
	case c.Source == nil && c.Sink == nil:
		return c, errors.New("source or sink is required; write {} if it has no options")
	case c.Source != nil && len(c.Feed) == 0:
		return c, errors.New("a source needs feed, a command that takes records on standard input")
	case c.Sink != nil && len(c.Read) == 0:
		return c, errors.New("a sink needs read, a command that prints the records that arrived")
	case c.Key == "payload":
		return c, errors.New("key must be another column than payload")
	case (len(c.Break) == 0) != (len(c.Repair) == 0):
		return c, errors.New("break and repair must be given together")
	}
	c.Kind = strings.ToLower(c.Kind) // statements write TYPE KAFKA
	return c, nil
}

// Options is a JSON object of strings, numbers and booleans, as a connector receives them.
type Options map[string]string

// UnmarshalJSON implements json.Unmarshaler.
func (o *Options) UnmarshalJSON(text []byte) error {
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(text, &raw); err != nil || raw == nil {
		return err
	}
	*o = Options{}
	for key, value := range raw {
		if value[0] == '{' || value[0] == '[' || value[0] == 'n' {
			return fmt.Errorf("option %s must be a string, number or boolean", key)
		}
		text := string(value)
		_ = json.Unmarshal(value, &text) // unquotes a string and leaves anything else
		(*o)[key] = text
	}
	return nil
}

// Command is a program with its arguments. In JSON it is an array, or a string for /bin/sh.
type Command []string

// UnmarshalJSON implements json.Unmarshaler.
func (c *Command) UnmarshalJSON(text []byte) error {
	var script string
	if json.Unmarshal(text, &script) != nil {
		return json.Unmarshal(text, (*[]string)(c))
	}
	if script != "" {
		*c = Command{"/bin/sh", "-c", script}
	}
	return nil
}

// run returns the command's standard output. An error includes its standard error.
func (c Command) run(ctx context.Context, input string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, c[0], c[1:]...)
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = strings.NewReader(input), &stderr, time.Second
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return "", fmt.Errorf("%w: %.500s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
