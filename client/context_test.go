// SPDX-License-Identifier: Apache-2.0

package client

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

func TestContextFilesThatCannotBeUsed(t *testing.T) {
	folder := t.TempDir()
	for _, c := range []struct {
		text string
		code fault.Code
		word string
	}{
		{`{"version":1,"server":"s","username":"u","password":"top-secret"`, fault.ContextInvalid, "JSON"},
		{`{"version":2,"server":"s","username":"u","password":"top-secret"}`, fault.ContextInvalid, "version 2"},
		{`{"server":"s","username":"u","password":"top-secret"}`, fault.ContextInvalid, "no version"},
		{`{"version":1,"username":"u","password":"top-secret"}`, fault.ContextInvalid, "missing"},
		{strings.Repeat(" ", contextLimit+1), fault.ContextInvalid, "1 MiB"},
	} {
		path := filepath.Join(folder, "context.json")
		_ = os.WriteFile(path, []byte(c.text), 0o600)
		_, err := ReadContext(path)
		if fault.CodeOf(err) != c.code || !strings.Contains(err.Error(), c.word) || !strings.Contains(err.Error(), path) ||
			strings.Contains(err.Error(), "top-secret") {
			t.Errorf("%s: %v", c.text, err)
		}
	}
	if _, err := ReadContext(filepath.Join(folder, "none")); !fault.Has(err, fault.ContextMissing) {
		t.Errorf("missing: %v", err)
	}
}

func TestFindContext(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", "/config")
	set := func(string) string { return "/from/variable" }
	unset := func(string) string { return "" }
	for _, c := range []struct {
		flag   string
		getenv func(string) string
		want   string
	}{
		{"/from/flag", set, "/from/flag"},
		{"", set, "/from/variable"},
		{"", unset, "/config/nervix/context.json"},
	} {
		if got, err := FindContext(c.flag, c.getenv); err != nil || got != c.want {
			t.Errorf("got %s, %v, want %s", got, err, c.want)
		}
	}
}

func TestAnEditedContextGivesAConfig(t *testing.T) {
	path := filepath.Join(t.TempDir(), "context.json")
	_ = os.WriteFile(path, []byte("\uFEFF"+`{"version":1,"server":"s","ca_pem":"PEM","login_key":"k","username":"u","password":"top-secret"}`+"\r\n"), 0o600)
	t.Setenv(ContextVariable, path)
	if c, err := LoadConfig(""); err != nil || c.Server != "s" || string(c.CAPEM) != "PEM" || c.LoginKey != "k" || c.User != "u" || c.Password != "top-secret" {
		t.Fatal(c, err)
	}
	c, _ := ReadContext(path)
	if strings.Contains(fmt.Sprintf("%v %+v %#v", c, c, c), "top-secret") {
		t.Fatal("a printed context shows the password")
	}
}
