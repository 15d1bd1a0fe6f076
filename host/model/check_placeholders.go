// SPDX-License-Identifier: Apache-2.0

package model

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// placeholder matches the templates of other tools: {{ name }}, ${NAME} and ${! expression }.
var placeholder = regexp.MustCompile(`\{\{[^{}]*[A-Za-z][^{}]*\}\}|\$\{[A-Za-z_!][^{}]*\}`)

// warnOfPlaceholders points out text in a value that looks like a placeholder, is not among the
// expanded ones, and so is used as written. References to secrets are checked elsewhere. The warning
// quotes nothing, because the value may be a password.
func warnOfPlaceholders(r *report, text string, span fault.Span, expanded ...string) {
	for _, found := range placeholder.FindAllString(text, -1) {
		if hasSecret(found) || slices.Contains(expanded, found) {
			continue
		}
		hint := "the placeholders are {{ secret.NAME }} in CONFIG and TOKEN; " + ast.SubtaskMark +
			", without spaces, in the options of a sink; and {{instance}} in an MQTT client_id"
		isVariable := strings.HasPrefix(found, "$") && !strings.HasPrefix(found, "${!")
		if isVariable || strings.Contains(strings.ToLower(found), "env") {
			hint = "environment variables are written {{ env.NAME }}, and are replaced only in the CONFIG and " +
				"connector options of a program file; for a password or TOKEN, write {{ secret.NAME }}"
		}
		r.warn(fault.At(fault.StageCheck, fault.ModelOption, span,
			"this string has an unknown placeholder, which is used as written", hint))
		return
	}
}

// warnOfFieldAsName points out an unquoted option of a sink, as in TOPIC input.kind, that looks like
// a field but is a constant name.
func warnOfFieldAsName(r *report, value *ast.Literal) {
	unquoted := value.Span.Length == len(value.Text)
	if unquoted && strings.HasPrefix(value.Text, "input.") {
		r.warn(fault.At(fault.StageCheck, fault.ModelOption, value.Span,
			"this is a constant name, not a field: computed names are not supported in this version",
			"use one emitter with WHERE for each name; if this name is meant, put it in quotes"))
	}
}
