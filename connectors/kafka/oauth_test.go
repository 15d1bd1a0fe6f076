// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestOAuthClientCredentials(t *testing.T) {
	var issued atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, secret, _ := r.BasicAuth()
		if secret != "right" || r.FormValue("grant_type") != "client_credentials" || r.FormValue("scope") != "kafka" {
			http.Error(w, "bad secret "+r.FormValue("client_secret"), http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":"token%d","expires_in":3600}`, issued.Add(1))
	}))
	defer server.Close()
	for _, secret := range []string{"right", "hunter2"} {
		_, mechanisms, err := security(map[string]string{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
			"sasl.oauthbearer.token.endpoint.url": server.URL, "sasl.oauthbearer.scope": "kafka",
			"sasl.oauthbearer.client.id": "app", "sasl.oauthbearer.client.secret": secret,
			"sasl.oauthbearer.extensions": "logicalCluster=a, identityPoolId=b",
		})
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // the second connection reuses the token
			_, message, err := mechanisms[0].Authenticate(t.Context(), "broker:9092")
			const want = "n,,\x01auth=Bearer token1\x01identityPoolId=b\x01logicalCluster=a\x01\x01"
			if secret == "right" && string(message) != want {
				t.Errorf("got %q, %v", message, err)
			}
			if secret != "right" && (!loginFailed(err) || strings.Contains(err.Error(), secret)) {
				t.Errorf("with a wrong secret: %v", err)
			}
		}
	}
}
