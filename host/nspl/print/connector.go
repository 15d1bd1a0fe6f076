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
	p.line(0, "CREATE CLIENT "+name(s.Name)+" TYPE "+cmp.Or(string(s.Type.Short().Type), "PLUGIN "+text(s.Type.Kind())))
	p.configMap(2, "CONFIG", s.Config)
}

func (p *printer) source(s ast.Source) {
	p.connection("FROM ", s.Connection, s.Form.Short().Source)
	mode := "MODE " + string(s.Mode)
	if s.Mode == descriptor.AckParallel {
		mode += " MAX " + strconv.FormatUint(s.MaxParallel.Value, 10)
	}
	if s.BatchTimeout != nil {
		mode += " BATCH TIMEOUT " + s.BatchTimeout.Text
	}
	if s.Mode != descriptor.NoAckParallel {
		mode += " ACK TIMEOUT " + s.Ack.Timeout.Text + " " + retry(s.Ack.Retry)
	}
	p.line(4, mode)
	p.line(4, "ON QUIESCE SUSPEND")
}

func (p *printer) sink(s ast.Sink) {
	p.connection("TO ", s.Connection, s.Form.Short().Sink)
	p.line(4, "MODE "+string(s.Mode)+" "+retry(s.Retry))
	p.line(4, "ENCODE USING "+name(s.Encode))
}

func (p *printer) connection(line string, c ast.Connection, short ast.ShortSide) {
	if c.Form == "" {
		p.configMap(2, line+"PLUGIN "+name(c.Client)+" OPTIONS", c.Options)
		return
	}
	line += string(c.Form) + " " + name(c.Client)
	for _, e := range c.Options.Entries {
		word := strings.ToUpper(e.Key.Value)
		if line += " " + word; slices.Contains(short.Texts, word) {
			line += " " + literal(e.Value)
		}
	}
	p.line(2, line)
}
