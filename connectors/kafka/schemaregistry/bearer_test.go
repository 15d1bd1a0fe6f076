// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/sdk"
)

func TestBearerLogin(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, secret, _ := r.BasicAuth()
		target := r.Header.Get("target-sr-cluster") + " " + r.Header.Get("Confluent-Identity-Pool-Id")
		switch {
		case r.URL.Path == "/down":
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/token" && secret == "right":
			fmt.Fprint(w, `{"access_token":"valid","expires_in":3600}`)
		case r.Header.Get("Authorization") == "Bearer valid" && target == "lsrc-1 pool-1":
			fmt.Fprint(w, `{"schema":"\"long\""}`)
		default:
			http.Error(w, "hunter2 is wrong", http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	for _, c := range []struct {
		source, key, value string
		problem            string
		rejected           bool
	}{
		{"STATIC_TOKEN", "bearer.auth.token", "valid", "", false},
		{"STATIC_TOKEN", "bearer.auth.token", "hunter2", "the token was rejected", true},
		{"OAUTHBEARER", "bearer.auth.client.secret", "right", "", false},
		{"OAUTHBEARER", "bearer.auth.client.secret", "hunter2", "check bearer.auth.client.id", true},
		{"OAUTHBEARER", "bearer.auth.issuer.endpoint.url", server.URL + "/down", "cannot get a token", false},
		{"SASL_OAUTHBEARER_INHERIT", "sasl.oauthbearer.client.secret", "right", "", false},
	} {
		config := map[string]string{
			"schema.registry.url": server.URL, "bearer.auth.credentials.source": c.source,
			"bearer.auth.logical.cluster": "lsrc-1", "bearer.auth.identity.pool.id": "pool-1",
			"bearer.auth.issuer.endpoint.url": server.URL + "/token",
			"bearer.auth.client.id":           "app", "bearer.auth.client.secret": "hunter2",
			"sasl.oauthbearer.token.endpoint.url": server.URL + "/token", "sasl.oauthbearer.client.id": "app",
		}
		config[c.key] = c.value
		reader, err := NewReader(config, sdk.Format{Name: "avro"})
		if err != nil {
			t.Fatal(err)
		}
		err = reader.Fetch(t.Context(), nil, []byte{0, 0, 0, 0, 1})
		reader.Close()
		text := fmt.Sprint(err)
		if (err == nil) != (c.problem == "") || errors.Is(err, ErrLogin) != c.rejected ||
			!strings.Contains(text, c.problem) || strings.Contains(text, "hunter2") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
