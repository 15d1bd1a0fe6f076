// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestKeysThatCannotWorkAreReported(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	const iam = "'sasl.mechanism' = 'AWS_MSK_IAM', 'access_key_id' = 'a', 'secret_access_key' = 'b'"
	const bearer = "'bearer.auth.credentials.source' = "
	for _, c := range []struct{ config, want string }{
		{"'linger.ms' = 5, 'batch.size' = 16384", ""},
		{"'retries' = 5", "'retries' has no effect"},
		{"'bearer.auth.token' = 'a'", "only with STATIC_TOKEN"},
		{bearer + "'STATIC_TOKEN', 'bearer.auth.token' = 'a'", ""},
		{bearer + "'STATIC_TOKEN', 'bearer.auth.token' = 'a', 'basic.auth.user.info' = 'a:b'", "two ways to log in"},
		{bearer + "'OAUTHBEARER'", "needs 'bearer.auth.issuer.endpoint.url'"},
		{bearer + "'SASL_OAUTHBEARER_INHERIT'", "no OAUTHBEARER login"},
		{"'enable.idempotence' = FALSE", "always idempotent"},
		{"'sasl.oauthbearer.client.id' = 'a'", "only with OAUTHBEARER"},
		{"'basic.auth.user.info' = 'user'", "has no password"},
		{"'ssl.truststore.location' = 'a.jks'", "as PEM"},
		{iam, "only with SASL"},
		{iam + ", 'security.protocol' = 'SASL_SSL', 'node_identity' = TRUE", "cannot have both"},
		{iam + ", 'security.protocol' = 'SASL_SSL', 'acks' = 'all', 'enable.idempotence' = TRUE", ""},
	} {
		w.Write("p.nspl", "CREATE DOMAIN d; USE d;\n"+
			"CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = '127.0.0.1:1', "+c.config+"};")
		got := w.Nervix("check", "p.nspl")
		said := got.Stdout + got.Stderr
		if !strings.Contains(said, c.want) || c.want == "" && strings.Contains(said, "[model.") {
			t.Errorf("%s: want %q in\n%s", c.config, c.want, said)
		}
	}
}
