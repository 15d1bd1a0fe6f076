// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/grpc"

	"github.com/nervix-go/nervix/host/kernel/secret"
	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

const (
	// minRedacted is the length below which a value would match too much ordinary text.
	minRedacted = 4
	// minRedactedLine is the same for a single line of a longer value, such as a PEM key.
	minRedactedLine = 16
	// maxRedacted bounds the remembered values, which grow with each rotation.
	maxRedacted = 4096
	// redacted takes the place of a value.
	redacted = "<secret>"
)

// Secrets reads a node's secrets, and removes them from the errors and logs of connectors: drivers and
// servers tend to quote their configuration.
//
// It remembers each secret before a connector receives it. That is the content of a referenced file, the
// value of a secret option, or a credential in a URL of any option. For example, after a client with
// https://app:open%2Fsesame@host is opened, "wrong password open/sesame" becomes "wrong password <secret>".
//
// It is safe for concurrent use. The zero value has no directory, and a nil *Secrets also redacts nothing.
type Secrets struct {
	store secret.Store

	mu       sync.Mutex
	values   []string // oldest first
	replacer *strings.Replacer
}

// NewSecrets returns the secrets in dir, which need not exist yet.
func NewSecrets(dir string) *Secrets {
	s := &Secrets{}
	s.store = secret.Store{Files: os.DirFS(dir), Path: dir, Observe: s.rememberFile}
	return s
}

// Expand replaces the secret references in text with their current values.
func (s *Secrets) Expand(text string) (string, error) {
	if s == nil {
		return secret.Store{}.Expand(text)
	}
	return s.store.Expand(text)
}

func (s *Secrets) rememberFile(content string) {
	s.remember(content)
	for _, value := range secret.Values(content) {
		s.remember(value)
	}
}

// rememberOptions remembers the secrets in the expanded options of a client, source or sink.
func (s *Secrets) rememberOptions(options map[string]string, known []descriptor.Option) {
	if s == nil {
		return
	}
	for key, text := range options {
		find := secret.ValuesInURLs
		if o := descriptor.Find(known, key); o != nil && o.Secret {
			find = secret.Values
		}
		for _, value := range find(text) {
			s.remember(value)
		}
	}
}

func (s *Secrets) remember(value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.values, value) {
		return
	}
	for _, form := range spellings(value) {
		if len(form) >= minRedacted && !slices.Contains(s.values, form) {
			s.values, s.replacer = append(s.values[max(0, len(s.values)+1-maxRedacted):], form), nil
		}
	}
}

// spellings returns value and the forms in which it can reach a log, apart from percent-encoding.
func spellings(value string) (forms []string) {
	if len(value) < minRedacted {
		return nil
	}
	parts := []string{value}
	for line := range strings.Lines(value) { // a connector's output is logged line by line
		if line = strings.TrimSpace(line); len(line) >= minRedactedLine {
			parts = append(parts, line)
		}
	}
	for _, part := range parts {
		// %q and JSON escape quotes and backslashes, and printable escapes them again.
		quoted := strconv.Quote(part)
		inJSON, _ := json.Marshal(part) // strings always encode
		for _, form := range []string{part, quoted[1 : len(quoted)-1], string(inJSON[1 : len(inJSON)-1])} {
			forms = append(forms, form, printable([]byte(form), len(form)))
		}
	}
	return forms
}

// refersToSecret reports whether the CONFIG of a client has a secret reference.
func refersToSecret(client map[string]string) bool {
	for _, text := range client {
		if names, _ := secret.Names(text); len(names) > 0 {
			return true
		}
	}
	return false
}

// encodedWord matches a word that may be percent-encoded.
var encodedWord = regexp.MustCompile(`\S*[%+]\S*`)

// Redact replaces the secrets in text with a placeholder, and likewise whatever may be secret in its URLs.
func (s *Secrets) Redact(text string) string {
	if s == nil || text == "" {
		return text
	}
	replacer := s.currentReplacer()
	text = redactEscaped(replacer.Replace(text), replacer)

	// Encoders differ in the characters that they escape, so search the decoded words.
	if strings.ContainsAny(text, "%+") {
		text = encodedWord.ReplaceAllStringFunc(text, func(word string) string {
			return redactEncoded(word, replacer)
		})
	}
	return secret.HideInURLs(text, redacted)
}

// redactEncoded replaces the percent-encoded secrets in a word. If there is one, the result is decoded too.
func redactEncoded(word string, replacer *strings.Replacer) string {
	for _, decoded := range secret.Decodings(word) {
		if safe := replacer.Replace(decoded); safe != decoded {
			// The next secret may be encoded in another way. The result could also hold control characters.
			return redactEncoded(printable([]byte(safe), len(safe)), replacer)
		}
	}
	return word
}

func (s *Secrets) currentReplacer() *strings.Replacer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replacer == nil {
		// A Replacer takes the first match, and one secret may be a prefix of another.
		longestFirst := func(a, b string) int { return cmp.Compare(len(b), len(a)) }
		pairs := []string{redacted, redacted} // some texts are redacted twice
		for _, value := range slices.SortedFunc(slices.Values(s.values), longestFirst) {
			pairs = append(pairs, value, redacted)
		}
		s.replacer = strings.NewReplacer(pairs...)
	}
	return s.replacer
}

// Logger returns a logger that redacts its messages and their attributes.
func (s *Secrets) Logger(log *slog.Logger) *slog.Logger {
	return slog.New(redactingHandler{log.Handler(), s})
}

type redactingHandler struct {
	slog.Handler
	secrets *Secrets
}

func (h redactingHandler) Handle(ctx context.Context, r slog.Record) error {
	clean := slog.NewRecord(r.Time, r.Level, h.secrets.Redact(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		if text := a.Value.String(); a.Value.Kind() == slog.KindString || a.Value.Kind() == slog.KindAny {
			if safe := h.secrets.Redact(text); safe != text {
				a.Value = slog.StringValue(safe)
			}
		}
		clean.AddAttrs(a)
		return true
	})
	return h.Handler.Handle(ctx, clean)
}

func (h redactingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return redactingHandler{h.Handler.WithAttrs(attrs), h.secrets}
}

func (h redactingHandler) WithGroup(name string) slog.Handler {
	return redactingHandler{h.Handler.WithGroup(name), h.secrets}
}

// secretControl expands the client of each open call, so that a rotated secret takes effect at the
// next attempt and plans never hold a value. It has the secrets of each call remembered for redaction.
type secretControl struct {
	Control
	secrets *Secrets
	terms   *descriptor.Descriptor
}

// expand returns the client with the values of its secrets. options are those of a source or sink.
func (c secretControl) expand(client, options map[string]string) (map[string]string, *pluginv1.Refusal) {
	expanded := make(map[string]string, len(client))
	for key, text := range client {
		var err error
		if expanded[key], err = c.secrets.Expand(text); err != nil {
			return nil, &pluginv1.Refusal{Message: fmt.Sprintf("'%s': %v", key, err), Definitive: true}
		}
	}
	source, _ := c.terms.Side(false)
	sink, _ := c.terms.Side(true)
	c.secrets.rememberOptions(expanded, c.terms.Client)
	c.secrets.rememberOptions(options, source.Options)
	c.secrets.rememberOptions(options, sink.Options)
	return expanded, nil
}

func (c secretControl) redact(r *pluginv1.Refusal) {
	if r != nil {
		r.Message = c.secrets.Redact(r.Message)
	}
}

func (c secretControl) OpenSource(
	ctx context.Context, r *pluginv1.OpenSourceRequest, opts ...grpc.CallOption,
) (*pluginv1.OpenSourceReply, error) {
	var refusal *pluginv1.Refusal
	if r.Client, refusal = c.expand(r.Client, r.Options); refusal != nil {
		return &pluginv1.OpenSourceReply{Refusal: refusal}, nil
	}
	reply, err := c.Control.OpenSource(ctx, r, opts...)
	c.redact(reply.GetRefusal())
	return reply, err
}

func (c secretControl) OpenSink(
	ctx context.Context, r *pluginv1.OpenSinkRequest, opts ...grpc.CallOption,
) (*pluginv1.OpenSinkReply, error) {
	var refusal *pluginv1.Refusal
	if r.Client, refusal = c.expand(r.Client, r.Options); refusal != nil {
		return &pluginv1.OpenSinkReply{Refusal: refusal}, nil
	}
	reply, err := c.Control.OpenSink(ctx, r, opts...)
	c.redact(reply.GetRefusal())
	return reply, err
}

func (c secretControl) Describe(
	ctx context.Context, r *pluginv1.DescribeRequest, opts ...grpc.CallOption,
) (*pluginv1.DescribeReply, error) {
	client, refusal := c.expand(r.Client, r.Options)
	if refusal != nil {
		return &pluginv1.DescribeReply{Refusal: refusal}, nil
	}
	r.Client = client
	reply, err := c.Control.Describe(ctx, r, opts...)
	c.redact(reply.GetRefusal())
	return reply, err
}

func (c secretControl) Checksum(
	ctx context.Context, r *pluginv1.ChecksumRequest, opts ...grpc.CallOption,
) (*pluginv1.ChecksumReply, error) {
	client, refusal := c.expand(r.Client, r.Options)
	if refusal != nil {
		return &pluginv1.ChecksumReply{Refusal: refusal}, nil
	}
	r.Client = client
	reply, err := c.Control.Checksum(ctx, r, opts...)
	c.redact(reply.GetRefusal())
	return reply, err
}

func (c secretControl) Close(
	ctx context.Context, r *pluginv1.CloseRequest, opts ...grpc.CallOption,
) (*pluginv1.CloseReply, error) {
	reply, err := c.Control.Close(ctx, r, opts...)
	if reply != nil {
		reply.Failure = c.secrets.Redact(reply.Failure)
	}
	return reply, err
}
