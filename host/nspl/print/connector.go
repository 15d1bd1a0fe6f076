// SPDX-License-Identifier: Apache-2.0

package print

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func (p *printer) createClient(s *ast.CreateClient) {
	kind := "PLUGIN " + text(s.Type.Kind())
	if s.Type.Short().Descriptor != nil {
		kind = string(s.Type)
	}
	p.line(0, "CREATE CLIENT "+name(s.Name)+" TYPE "+kind)
	if !s.Config.Omitted {
		p.configMap(2, "CONFIG", s.Config)
	}
}

func (p *printer) source(s ast.Source) {
	p.connection("FROM ", s.Connection, s.Form.Short().Source)
	var details []string
	if s.Mode == descriptor.AckParallel {
		details = append(details, "MAX "+strconv.FormatUint(s.MaxParallel.Value, 10))
	}
	if s.BatchTimeout != nil {
		details = append(details, "BATCH TIMEOUT "+s.BatchTimeout.Text)
	}
	if s.Ack.Timeout.Text != "" {
		details = append(details, "ACK TIMEOUT "+s.Ack.Timeout.Text)
	}
	p.delivery(s.Mode, details, s.Ack.Retry)
	if !s.QuiesceOmitted {
		p.line(4, "ON QUIESCE SUSPEND")
	}
}

func (p *printer) sink(s ast.Sink) {
	p.connection("TO ", s.Connection, s.Form.Short().Sink)
	p.delivery(s.Mode, nil, s.Retry)
	p.line(4, "ENCODE "+coding(s.Encode))
}

// delivery prints the mode, its details and the retry policy on one line. Each may be omitted.
func (p *printer) delivery(mode descriptor.Mode, words []string, r ast.Retry) {
	if mode != "" {
		words = slices.Insert(words, 0, "MODE "+string(mode))
	}
	if r.Backoff.Text != "" {
		words = append(words, retry(r))
	}
	if len(words) > 0 {
		p.line(4, strings.Join(words, " "))
	}
}

func coding(c ast.Coding) string {
	switch {
	case c.Format == "":
		return "USING " + name(c.Codec)
	case c.Schema.Name == "":
		return string(c.Format)
	}
	return string(c.Format) + " SCHEMA " + name(c.Schema)
}

func (p *printer) connection(line string, c ast.Connection, short ast.ShortSide) {
	line += cmp.Or(string(c.Form), "PLUGIN")
	if !c.Inline() {
		line += " " + name(c.Client)
	}
	if c.Form == "" && !c.Options.Omitted {
		p.configMap(2, line+" OPTIONS", c.Options)
		return
	}
	for i, e := range c.Options.Entries {
		word := strings.ToUpper(e.Key.Value)
		if i > 0 || !c.Inline() {
			line += " " + word
		}
		if slices.Contains(short.Texts, word) {
			line += " " + literal(e.Value)
		}
	}
	p.line(2, line)
}
