// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// tokenService issues the unsigned JWTs that the broker accepts, over HTTPS with the broker's certificate.
type tokenService struct {
	*httptest.Server
	// lifetime is that of the next token, in seconds.
	lifetime atomic.Int64
	// down makes the service drop connections.
	down atomic.Bool
}

const clientSecret = "the-client-secret"

func (w *topicPair) startTokenService() *tokenService {
	s := new(tokenService)
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if s.down.Load() {
			panic(http.ErrAbortHandler)
		}
		if _, secret, _ := r.BasicAuth(); secret != clientSecret {
			out.WriteHeader(http.StatusUnauthorized)
			return
		}
		lifetime := s.lifetime.Load()
		claims := fmt.Sprintf(`{"sub":"app","exp":%d}`, time.Now().Unix()+1+lifetime)
		out.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(out, `{"access_token":"%s.%s.","expires_in":%d}`, encode(`{"alg":"none"}`), encode(claims), lifetime)
	}))
	certificate, err := tls.LoadX509KeyPair(w.broker.CA, w.broker.Key)
	nodes.NoError(w.t, err)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	s.StartTLS()
	w.t.Cleanup(s.Close)
	return s
}

func TestOAuthLoginAndRenewal(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	tokens := w.startTokenService()
	config := fmt.Sprintf("'bootstrap.servers' = '%s', 'security.protocol' = 'SASL_SSL', 'ssl.ca.location' = '%s', "+
		"'sasl.mechanism' = 'OAUTHBEARER', 'sasl.oauthbearer.token.endpoint.url' = '%s', "+
		"'sasl.oauthbearer.client.id' = 'app', 'sasl.oauthbearer.client.secret' = '{{ secret.kafka }}'",
		w.broker.TLSAddr, w.broker.CA, tokens.URL)
	w.Node.SetSecret("kafka", "wrong")
	w.defineWith("d", config, config)
	w.expectRefused("START", "the token endpoint rejected the request")

	w.Node.SetSecret("kafka", clientSecret)
	tokens.lifetime.Store(-60)
	w.expectRefused("START", w.broker.TLSAddr, "authentication failed")

	const lifetime = 4
	tokens.lifetime.Store(lifetime)
	tokens.down.Store(true)
	w.do("START")
	w.AwaitMatch("INGESTOR feed", "cannot get a token from "+tokens.Listener.Addr().String())
	tokens.down.Store(false)
	w.send(1, 1, 1)
	w.expect(rows(1, 1))
	w.awaitCommitted()

	// The broker ends each session when its token expires, so the next row needs new tokens.
	tokens.lifetime.Store(3600)
	time.Sleep((lifetime + 1) * time.Second)
	w.send(2, 2, 1)
	w.expect(rows(1, 2))
	w.awaitCommitted()
	if strings.Contains(w.Node.Log(), clientSecret) {
		t.Error("the log has the secret")
	}
}
