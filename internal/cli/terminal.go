// SPDX-License-Identifier: Apache-2.0

// Package cli has what the commands of nervix share: the standard streams, the root flags, exit codes
// and the login. The packages below it implement the commands.
package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Terminal has the standard streams and the environment of a command.
type Terminal struct {
	In       io.Reader
	Out, Err io.Writer
	Getenv   func(string) string
}

// Notef prints a line to standard error, after the name of the program.
func (t Terminal) Notef(format string, args ...any) {
	fmt.Fprintf(t.Err, "nervix: "+format+"\n", args...)
}

// The output formats.
const (
	FormatTable = "table"
	FormatJSONL = "jsonl"
)

// Options are the flags of the root command.
type Options struct {
	Context   string   // path of the context file; empty to search for it
	Domain    string   // as the user wrote it
	Format    string   // FormatTable or FormatJSONL
	OnError   string   // "stop" or "continue"
	Reference string   // idempotency key; empty for a new one
	Atomic    bool     // run all statements in one transaction
	Commands  []string // the texts of -c
	Files     []string // the paths of -f
}

// SelectedDomain is the domain of --domain as it is stored; empty without the flag.
func (o *Options) SelectedDomain() ident.Domain { return ident.Domain(strings.ToLower(o.Domain)) }

// WriteJSONLine writes a value as one line of JSON.
func WriteJSONLine(w io.Writer, value any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(value)
}

// Plural returns a count and its noun, such as "1 row" or "2 rows".
func Plural(n int, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return fmt.Sprintf("%d %s", n, thing)
}
