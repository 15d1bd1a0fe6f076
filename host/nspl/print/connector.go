// SPDX-License-Identifier: Apache-2.0

package print

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func (p *printer) createClient(s *ast.CreateClient) {
	kind := "PLUGIN " + text(s.Type.Kind())
	if s.Type.Short().Descriptor != nil && !s.Plugin {
		kind = string(s.Type)
	}
	p.line(0, "CREATE CLIENT "+name(s.Name)+" TYPE "+kind)
	if s.Pool != nil {
		p.line(2, "POOL SIZE MIN "+number(s.Pool.Min)+" MAX "+number(s.Pool.Max))
	}
	if !s.Config.Omitted {
		p.configMap(2, "CONFIG", s.Config)
	}
}

func (p *printer) createVhost(s *ast.CreateVhost) {
	hosts := make([]string, len(s.Hosts))
	for i, host := range s.Hosts {
		hosts[i] = external(host.Value)
	}
	p.list(0, "CREATE VHOST "+name(s.Name), hosts)
	if s.TLS != nil {
		p.line(2, "WITH TLS "+name(s.TLS.Resource)+" "+version(s.TLS.Version))
	}
}

func (p *printer) createEndpoint(s *ast.CreateEndpoint) {
	p.line(0, "CREATE ENDPOINT "+name(s.Name)+" ON "+name(s.Vhost)+" PATH "+text(s.Path.Value)+" TYPE HTTP")
	if s.Token != nil {
		p.line(2, "WITH TOKEN "+p.masked(text(s.Token.Value)))
	}
}

func (p *printer) source(s ast.Source) {
	side := s.Form.Short().Source
	p.connection("FROM ", s.Connection, side, ast.Values{})
	if !side.FixedMode {
		mode := ast.SinkMode{Mode: s.Mode, MaxParallel: s.MaxParallel, AckTimeout: s.Ack.Timeout, Retry: s.Ack.Retry}
		if s.AutoWindow {
			mode.Mode += " AUTO"
		}
		p.delivery(mode, s.BatchTimeout)
	}
	if s.Quiesce.Mode != "" {
		p.line(4, "ON QUIESCE "+Quiesce(s.Quiesce))
	}
}

// Quiesce returns the text that follows ON QUIESCE.
func Quiesce(q ast.Quiesce) string {
	switch q.Mode {
	case descriptor.Reject:
		return "REJECT RETRY AFTER " + q.RetryAfter.Text
	case descriptor.Buffer:
		return "BUFFER MAX SIZE " + q.MaxSize.Text
	case descriptor.BufferOverflow:
		side := "NEWEST"
		if q.DropOldest {
			side = "OLDEST"
		}
		return "BUFFER MAX SIZE " + q.MaxSize.Text + " ON OVERFLOW DROP " + side
	}
	return string(q.Mode)
}

func (p *printer) sink(s ast.Sink) {
	p.connection("TO ", s.Connection, s.Form.Short().Sink, s.Values)
	p.delivery(ast.SinkMode{
		Prefix: s.ModePrefix, Mode: s.Mode, MaxParallel: s.MaxParallel, AckTimeout: s.AckTimeout, Retry: s.Retry,
	}, nil)
	if s.WithoutBody {
		p.line(4, "WITHOUT BODY")
	} else if s.Encode != (ast.Coding{}) {
		p.line(4, "ENCODE "+coding(s.Encode))
	}
}

// delivery prints the mode of a source or sink and its details on one line. Each may be omitted.
func (p *printer) delivery(m ast.SinkMode, batchTimeout *ast.Duration) {
	var words []string
	switch {
	case m.Prefix == ast.QOS0, m.Prefix != "" && m.Mode == "":
		words = append(words, "MODE "+string(m.Prefix))
	case m.Prefix != "":
		words = append(words, "MODE "+string(m.Prefix), string(m.Mode))
	case m.Mode != "":
		words = append(words, "MODE "+string(m.Mode))
	}
	if m.Mode == descriptor.AckParallel {
		words = append(words, "MAX "+number(m.MaxParallel))
	}
	if batchTimeout != nil {
		words = append(words, "BATCH TIMEOUT "+batchTimeout.Text)
	}
	if m.AckTimeout.Text != "" {
		words = append(words, "ACK TIMEOUT "+m.AckTimeout.Text)
	}
	if m.Retry.Backoff.Text != "" {
		words = append(words, retry(m.Retry))
	}
	if len(words) > 0 {
		p.line(4, strings.Join(words, " "))
	}
}

func coding(c ast.Coding) string {
	if c.Format == "" {
		return "USING " + name(c.Codec)
	}
	text := string(c.Format)
	if c.Schema.Name != "" {
		text += " SCHEMA " + name(c.Schema)
	}
	if m := c.Protobuf; m != nil {
		text += " USING RESOURCE " + name(m.Resource) + " " + version(m.Version) + textAfter("MESSAGE", &m.Message)
	}
	if c.Dates {
		text += " WITH DATES"
	}
	if c.Debezium.Avro {
		text += " AVRO"
	}
	if c.Debezium.Decimals != "" {
		text += " DECIMALS " + c.Debezium.Decimals
	}
	return text
}

// connection prints a source or sink up to its mode. line is the keyword that precedes it.
func (p *printer) connection(line string, c ast.Connection, side ast.ShortSide, values ast.Values) {
	line += cmp.Or(side.Keyword, string(c.Form), "PLUGIN")
	if c.Form == ast.ClientRows {
		line += " SCHEMA"
	}
	if !c.Inline() && !side.LateClient {
		line += " " + name(c.Client)
	}
	if c.Form == "" && !c.Options.Omitted {
		p.configMap(2, line+" OPTIONS", c.Options)
	} else {
		p.line(2, line)
	}
	for i, phrase := range side.Phrases {
		if i == 0 && c.Inline() {
			phrase.Words = ""
		}
		switch phrase.Operand {
		case ast.ValueMap:
			p.values(values)
		case ast.Expression:
			if x := values.Find(phrase.Key); x != nil {
				p.line(4, phrase.Words+" "+Expr(x))
			}
		default:
			if c.Form == "" { // it is among the OPTIONS
				continue
			}
			words := strings.Join(phraseWords(phrase, c), " ")
			if first, _, _ := strings.Cut(words, " "); i > 0 && (first == "ON" || first == "LOCATION" || first == "COMMIT") {
				p.line(4, words)
			} else if words != "" {
				p.b.WriteString(" " + words)
			}
		}
	}
}

// phraseWords returns the parts of a phrase that sets options, or nil if it is optional and absent.
func phraseWords(phrase ast.Phrase, c ast.Connection) []string {
	options := c.Options
	if phrase.Optional && !present(phrase, options) {
		return nil
	}
	words := strings.Fields(phrase.Words)
	switch value := options.Find(phrase.Key); {
	case phrase.Operand == ast.ClientName:
		words = append(words, name(c.Client))
	case phrase.Operand == ast.StorageName:
		words = append(words, name(c.Storage))
	case value == nil, phrase.Operand == ast.Fixed, phrase.Operand == ast.NoOperand:
	case phrase.Operand == ast.Quoted:
		words = append(words, text(value.Text))
	case phrase.Operand == ast.External:
		words = append(words, external(value.Text))
	case phrase.Operand == ast.Fields:
		names := c.PartitionFields()
		for i := range names {
			names[i] = field(ident.Name(names[i]))
		}
		words = append(words, "("+strings.Join(names, ", ")+")")
	case phrase.Operand == ast.Columns:
		var names []string
		_ = json.Unmarshal([]byte(value.Text), &names) // the parser wrote it
		for i := range names {
			names[i] = text(names[i])
		}
		words = append(words, "("+strings.Join(names, ", ")+")")
	default:
		words = append(words, value.Text)
	}
	for _, next := range phrase.Then {
		words = append(words, phraseWords(next, c)...)
	}
	if phrase.OneOf != nil {
		// If no alternative has set an option, the one that sets none was written. It is the last.
		i := slices.IndexFunc(phrase.OneOf, func(one ast.Phrase) bool { return present(one, options) })
		if i < 0 {
			i = len(phrase.OneOf) - 1
		}
		words = append(words, phraseWords(phrase.OneOf[i], c)...)
	}
	return words
}

// present reports whether options holds anything that the phrase sets.
func present(phrase ast.Phrase, options ast.Map) bool {
	if value := options.Find(phrase.Key); value != nil {
		return phrase.Constant == nil || phrase.Constant.Text == value.Text
	}
	return slices.ContainsFunc(slices.Concat(phrase.Then, phrase.OneOf), func(part ast.Phrase) bool {
		return present(part, options)
	})
}

func (p *printer) values(v ast.Values) {
	if len(v.Entries) == 0 {
		return
	}
	items := make([]string, len(v.Entries))
	for i, e := range v.Entries {
		items[i] = text(e.Key.Value) + " = " + Expr(e.Expr)
	}
	p.braces(4, "VALUES", items)
}

func (p *printer) invoke(in ast.Invoke) {
	if len(in.Headers) == 0 {
		return
	}
	items := make([]string, len(in.Headers))
	for i, h := range in.Headers {
		items[i] = "write_header(" + Expr(h.Name) + ", " + Expr(h.Value) + ")"
	}
	p.list(2, "INVOKE", items)
}

// batch returns the text that follows BATCH.
func batch(b ast.Batch) string {
	return "MAX MESSAGES " + number(b.MaxMessages) + " MAX SIZE " + b.MaxSize.Text
}

func number(n ast.Uint) string { return strconv.FormatUint(n.Value, 10) }

// external prints the name of something outside Nervix, as a word if that reads back unchanged.
func external(value string) string {
	if lex.IsNameWord(value) && len(value) <= ident.MaxNameBytes {
		return value
	}
	return text(value)
}
