// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/secret"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	hiddenPrefix = "<secret of "
	// hiddenPathPrefix is for the PATH of an HTTP emitter, which released clients reject if it has a space.
	hiddenPathPrefix = "<secret-of-"
)

// placeholder stands for a secret. It names the owner, so that the targets of two owners differ.
func placeholder(owner ident.Name) string { return hiddenPrefix + string(owner) + ">" }

// WithoutSecretOptions returns a copy with a placeholder for the value of each secret option.
func (m Map) WithoutSecretOptions(owner ident.Name, known []descriptor.Option) Map {
	m.Entries = slices.Clone(m.Entries)
	for i, e := range m.Entries {
		if o := descriptor.Find(known, e.Key.Value); o != nil && o.Secret {
			m.Entries[i].Value = stringLiteral(placeholder(owner))
		}
	}
	return m
}

// WithoutSecrets is WithoutSecretOptions that also hides whatever may be secret in the URLs of the
// other options.
func (m Map) WithoutSecrets(owner ident.Name, known []descriptor.Option) Map {
	m = m.WithoutSecretOptions(owner, known)
	for i, e := range m.Entries {
		if text := secret.HideInOption(e.Value.Text, placeholder(owner)); text != e.Value.Text {
			m.Entries[i].Value = stringLiteral(text)
		}
	}
	return m
}

// WithoutSecretOptions returns a copy without the values of the options that known marks as secret.
func (c *CreateClient) WithoutSecretOptions(known []descriptor.Option) *CreateClient {
	hidden := *c
	hidden.Config = c.Config.WithoutSecretOptions(c.DefName(), known)
	return &hidden
}

// WithoutSecrets returns the client as users without ADMIN see it. known are the options of its connector.
func (c *CreateClient) WithoutSecrets(known []descriptor.Option) *CreateClient {
	hidden := *c
	hidden.Config = c.Config.WithoutSecrets(c.DefName(), known)
	return &hidden
}

// HideConnectionSecrets modifies a source or sink to be as users without WRITE see it, and reports
// whether that changed it. terms describes its connector. Other definitions are left as they are.
func HideConnectionSecrets(def Definition, terms *descriptor.Descriptor) (changed bool) {
	c, sink := ConnectionOf(def)
	if c == nil {
		return false
	}
	side, _ := terms.Side(sink)
	options := c.Options.WithoutSecrets(def.DefName(), side.Options)
	changed = !maps.Equal(options.Texts(), c.Options.Texts())
	c.Options = options

	emitter, ok := def.(*CreateEmitter)
	if !ok {
		return changed
	}
	// The stored descriptor of a bundled connector has no traits.
	isHTTP := TypeOfKind(terms.Kind).Traits().HTTPSink || terms.Traits != nil && terms.Traits.HTTPSink
	return emitter.hideRequestSecrets(isHTTP) || changed
}

// HasHiddenConnection reports whether def is a source or sink with a placeholder of
// HideConnectionSecrets. def may be nil.
func HasHiddenConnection(def Definition) bool {
	c, _ := ConnectionOf(def)
	if c == nil {
		return false
	}
	if slices.ContainsFunc(c.Options.Entries, MapEntry.Hidden) {
		return true
	}
	emitter, ok := def.(*CreateEmitter)
	if !ok {
		return false
	}
	for _, v := range emitter.Sink.Values.Entries {
		if HasPlaceholder(v.Expr) {
			return true
		}
	}
	for _, h := range emitter.Invoke.Headers {
		if HasPlaceholder(h.Value) {
			return true
		}
	}
	return false
}

// HasPlaceholder reports whether a literal in x is Hidden.
func HasPlaceholder(x Expr) (found bool) {
	Walk(x, func(x Expr) bool {
		if literal, ok := x.(*Literal); ok && literal.Hidden() {
			found = true
		}
		return !found
	})
	return found
}

// IsHidden reports whether a text has a placeholder in the place of a secret.
func IsHidden(text string) bool {
	return strings.Contains(text, hiddenPrefix) || strings.Contains(text, hiddenPathPrefix)
}

// Hidden reports whether the value has a placeholder of WithoutSecrets.
func (e MapEntry) Hidden() bool { return e.Value.Hidden() }

// Hidden reports whether the literal has a placeholder in the place of a secret.
func (l *Literal) Hidden() bool { return IsHidden(l.Text) }

// plainHeaders are the HTTP headers that hold no secret.
var plainHeaders = []string{"accept", "content-type", "content-encoding", "user-agent"}

// hideRequestSecrets puts placeholders in the string literals of an emitter's VALUES and headers, and
// reports whether it has changed any. It hides whatever may be secret in URLs, and the value of a header
// such as Authorization. If the sink sends HTTP requests, it hides their path and all but plainHeaders.
func (e *CreateEmitter) hideRequestSecrets(isHTTP bool) (changed bool) {
	// There are three ways to hide a literal. A path keeps its leading slash, so that it stays valid.
	hidden := placeholder(e.DefName())
	hideURLs := func(text string) string { return secret.HideInOption(text, hidden) }
	hideAll := func(string) string { return hidden }
	hiddenPath := hiddenPathPrefix + string(e.DefName()) + ">"
	hidePath := func(text string) string {
		rest, isAbsolute := strings.CutPrefix(text, "/")
		switch {
		case rest == "":
			return text
		case isAbsolute:
			return "/" + hiddenPath
		}
		return hiddenPath
	}
	replace := func(x Expr, hide func(string) string) {
		Walk(x, func(x Expr) bool {
			if literal, ok := x.(*Literal); ok && literal.Kind == LiteralString {
				text := hide(literal.Text)
				changed = changed || text != literal.Text
				literal.Text = text
			}
			return true
		})
	}

	// Choose one for each value and each header.
	for _, v := range e.Sink.Values.Entries {
		if isHTTP && v.Key.Value == "path" {
			replace(v.Expr, hidePath)
		} else {
			replace(v.Expr, hideURLs)
		}
	}
	for _, h := range e.Invoke.Headers {
		name, _ := NameLiteral(h.Name)
		if secret.IsCredentialName(string(name)) || isHTTP && !slices.Contains(plainHeaders, string(name)) {
			replace(h.Value, hideAll)
		} else {
			replace(h.Value, hideURLs)
		}
	}
	return changed
}
