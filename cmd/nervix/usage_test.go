// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/cli"
)

func TestDomainClockUsage(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"domain-clock"}, "needs --domain"},
		{[]string{"--domain", "d", "domain-clock", "x"}, "select the domain with --domain"},
		{[]string{"--domain", "d", "domain-clock", "--for", "0s"}, "above zero"},
		{[]string{"--domain", "d", "domain-clock", "--for", "soon"}, "invalid"},
		{[]string{"--domain", "d", "domain-clock", "--format", "xml"}, "--format"},
	} {
		var out, notes bytes.Buffer
		code := run(t.Context(), c.args, cli.Terminal{In: strings.NewReader(""), Out: &out, Err: &notes, Getenv: func(string) string { return "" }})
		if code != cli.ExitUsage || !strings.Contains(notes.String(), c.want) || out.Len() > 0 {
			t.Errorf("%v: exit %d, %s%s", c.args, code, &notes, &out)
		}
	}
}

func TestUploadUsage(t *testing.T) {
	for _, args := range [][]string{{"upload", "models"}, {"upload", "models", "x"}, {"--domain", "d", "upload", "a", "b", "c"}, {"--format", "csv", "--domain", "d", "upload", "a", "b"}} {
		var told bytes.Buffer
		if code := run(t.Context(), args, cli.Terminal{In: strings.NewReader(""), Out: &told, Err: &told, Getenv: func(string) string { return "" }}); code != cli.ExitUsage {
			t.Fatal(args, code, told.String())
		}
	}
}
