// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

func TestRuleConditions(t *testing.T) {
	type condition = descriptor.Condition
	urls := condition{Format: descriptor.FormatHTTPURL, Separator: ","}
	sslmode := condition{Part: "?sslmode", Pattern: "verify-full"}
	for _, tc := range []struct {
		require  condition
		value    string
		violated bool
	}{
		{urls, "http://a:8081, https://b:8081", false},
		{urls, "http://a:8081,b:8081", true},
		{urls, "{{ secret.urls }}", false},
		{sslmode, "postgres://u:{{ secret.pw }}@h?sslmode=verify-full", false},
		{sslmode, "postgres://u:{{ secret.pw }}@h?sslmode=require", true},
		{sslmode, "postgres://h?sslmode={{ secret.mode }}", false},
		{sslmode, "{{ secret.url }}", false},
		{condition{Pattern: "a|b"}, "ab", true},
		{condition{Pattern: "a|b", Not: true}, "a", true},
		{condition{MaxBytes: 1}, "é", true},
		{condition{Key: "other"}, "{{ secret.x }}", true},
		{condition{Format: "of a later version"}, "x", false},
	} {
		s := settings{map[string]string{"k": tc.value}, true}
		_, violated := s.violates(descriptor.Rule{Key: "k", Require: []condition{tc.require}})
		if violated != tc.violated {
			t.Errorf("%+v on %q: violated = %v", tc.require, tc.value, violated)
		}
	}
}

func TestStoredRules(t *testing.T) {
	for _, d := range append(bundled.Drivers(), bundled.Lake()...) {
		if err := d.Check(); err != nil {
			t.Error(err)
		}
		if terms := d.Stored(); strings.Contains(terms, `"rules"`) || strings.Contains(terms, `"traits"`) {
			t.Errorf("the stored terms of %s have rules, so an upgrade would recreate its clients", d.Kind)
		}
	}
	own := descriptor.Descriptor{
		Kind: "queue", Client: []descriptor.Option{{Name: "tls", Type: descriptor.TypeString}},
		Rules: &descriptor.Rules{Client: []descriptor.Rule{
			{Key: "tls", When: []descriptor.Condition{{Pattern: "off"}}, Warning: true, Message: "not encrypted"},
		}},
		Traits: &descriptor.Traits{Replayable: true},
	}
	stmt, _ := parse.Statement(`CREATE CLIENT c TYPE PLUGIN 'queue' CONFIG {'tls' = 'off'};`)
	client := stmt.(*ast.CreateClient)
	client.Descriptor, _ = descriptor.FromStored(own.Stored())
	r := &report{c: &candidate{}, e: &entry{def: client}}
	checkConfig(r, client)
	if r.failed || len(r.c.warnings) != 1 || r.c.warnings[0].Message != "not encrypted" || !client.Traits().Replayable {
		t.Errorf("errors %v, warnings %v, traits %+v", r.c.found, r.c.warnings, client.Traits())
	}
}

// Only CONFIG can select the node's own identity, so whatever defines a client must need ADMIN.
func TestNodeIdentityNeedsAdmin(t *testing.T) {
	for _, text := range []string{
		`CREATE CLIENT c TYPE S3 CONFIG {'node_identity' = TRUE};`,
		`CREATE CLIENT c TYPE PLUGIN 's3' CONFIG {'node_identity' = TRUE};`,
	} {
		stmt, bad := parse.Statement(text)
		if len(bad) > 0 || ast.TraitsOf(stmt).Right != ident.RightAdmin {
			t.Errorf("%s does not need ADMIN: %v", text, bad)
		}
	}
	for _, d := range append(bundled.Drivers(), bundled.Lake()...) {
		for _, sink := range []bool{false, true} {
			if side, _ := d.Side(sink); descriptor.Find(side.Options, bundled.NodeIdentity) != nil {
				t.Errorf("%s lets OPTIONS select the node's identity", d.Kind)
			}
		}
	}
}

func TestConflictingCredentials(t *testing.T) {
	const (
		keys    = `'access_key_id' = '{{ secret.id }}', 'secret_access_key' = 'b'`
		msk     = `KAFKA CONFIG {'bootstrap.servers' = 'a:1', 'security.protocol' = 'SASL_SSL', 'sasl.mechanism' = 'AWS_MSK_IAM', `
		catalog = `ICEBERG_REST CONFIG {'uri' = 'http://a', 'sigv4' = TRUE, `
	)
	for _, c := range []struct{ client, want string }{
		{`S3 CONFIG {'node_identity' = TRUE, ` + keys, "cannot have both"},
		{`S3 CONFIG {'node_identity' = TRUE, 'session_token' = 'a'`, "cannot have both"},
		{`S3 CONFIG {'node_identity' = FALSE, 'role_arn' = 'r'`, "needs credentials"},
		{`S3 CONFIG {'external_id' = 'e', ` + keys, "only with 'role_arn'"},
		{`S3 CONFIG {'sts_endpoint' = 'http://a', ` + keys, "only with 'role_arn'"},
		{`S3 CONFIG {'node_identity' = FALSE, 'role_arn' = 'r', 'external_id' = 'e', ` + keys, ""},
		{`S3 CONFIG {'node_identity' = TRUE, 'role_arn' = 'r'`, ""},
		{msk + `'node_identity' = TRUE, ` + keys, "cannot have both"},
		{msk + `'node_identity' = FALSE`, "needs an identity"},
		{msk + `'node_identity' = TRUE`, ""},
		{catalog + `'oauth_client_id' = 'a', 'oauth_client_secret' = 'b'`, "two ways to log in"},
	} {
		stmt, bad := parse.Statement("CREATE CLIENT c TYPE " + c.client + "};")
		if len(bad) > 0 {
			t.Fatal(bad)
		}
		client := stmt.(*ast.CreateClient)
		r := &report{c: &candidate{}, e: &entry{def: client}}
		checkConfig(r, client)
		if r.failed != (c.want != "") || !strings.Contains(fmt.Sprint(r.c.found), c.want) {
			t.Errorf("%s: got %v, want %q", c.client, r.c.found, c.want)
		}
	}
}

// Any connector can declare how it applies changes, and a replacement inherits that from the bundled one.
func TestChangeModeOfPlugins(t *testing.T) {
	const program = `CREATE CLIENT c TYPE PLUGIN 'KIND' CONFIG {};
CREATE TABLE t (k BIGINT NOT NULL) FROM FILE 'in' DECODE JSON;
CREATE VIEW v AS SELECT k, COUNT(*) AS n FROM t GROUP BY k;
CREATE EMITTER e FROM v TO PLUGIN c OPTIONS {} ENCODE JSON;`
	for _, test := range []struct {
		kind     string
		mode     descriptor.ChangeMode
		rejected string
	}{
		{"ledger", "", ""},
		{"ledger", descriptor.ChangesRejected, "cannot write to LEDGER, which"},
	} {
		parsed, errs := parse.Text(strings.Replace(program, "KIND", test.kind, 1))
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		var statements []ast.Statement
		for _, p := range parsed {
			statements = append(statements, p.Stmt)
		}
		statements[0].(*ast.CreateClient).Descriptor = &descriptor.Descriptor{
			Kind: test.kind, Sink: &descriptor.Sink{}, Traits: &descriptor.Traits{Changes: test.mode},
		}
		_, errs = Check("d", nil, statements, CompileSQL(sql.Compiler()))
		if (len(errs) > 0) != (test.rejected != "") || len(errs) > 0 && !strings.Contains(errs[0].Message, test.rejected) {
			t.Errorf("%s with mode %q: got %v, want %q", test.kind, test.mode, errs, test.rejected)
		}
	}
}
