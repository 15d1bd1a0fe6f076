// SPDX-License-Identifier: Apache-2.0

package awsauth

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/test/kit/require"
)

// TestMain confines every request to loopback, also one that the library sends with its default client.
func TestMain(m *testing.M) {
	transport := http.DefaultTransport.(*http.Transport)
	transport.Proxy = nil
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		to, err := netip.ParseAddrPort(address)
		if err != nil || !to.Addr().IsLoopback() {
			return nil, errors.New("the test does not dial " + address)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	os.Exit(m.Run())
}

// tokenService plays STS, the container service and the instance metadata service. The access key
// that it issues says how it was asked.
type tokenService struct {
	*httptest.Server
	requests atomic.Int64
	lifetime time.Duration
}

// newTokenService also replaces the AWS variables with env, in which URL stands for the service and
// TOKEN for a file with a token.
func newTokenService(t *testing.T, lifetime time.Duration, env ...string) *tokenService {
	s := &tokenService{lifetime: lifetime}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("hunter2"), 0o600))
	for _, name := range bundled.AWSEnvironment() {
		t.Setenv(name, "")
	}
	for _, variable := range append([]string{"AWS_ENDPOINT_URL_STS=URL", "AWS_EC2_METADATA_SERVICE_ENDPOINT=URL"}, env...) {
		name, value, _ := strings.Cut(variable, "=")
		if !slices.Contains(bundled.AWSEnvironment(), name) {
			t.Fatalf("a connector does not inherit %s", name)
		}
		t.Setenv(name, strings.NewReplacer("URL", s.URL, "TOKEN", token).Replace(value))
	}
	return s
}

func (s *tokenService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	expiry := time.Now().Add(s.lifetime).UTC().Format(time.RFC3339)
	asJSON := func(key string) {
		fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":"t","Expiration":%q}`, key, expiry)
	}
	asXML := func(key string) {
		fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials>`+
			`<AccessKeyId>%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey><Expiration>%s</Expiration>`+
			`</Credentials></%[1]sResult></%[1]sResponse>`, r.FormValue("Action"), key, expiry)
	}
	switch {
	case r.FormValue("RoleArn") == "forbidden":
		http.Error(w, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><Error><Code>AccessDenied</Code>`+
			`<Message>hunter2</Message></Error></ErrorResponse>`, http.StatusForbidden)
	case r.FormValue("Action") == "AssumeRole":
		_, signer, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		signer, _, _ = strings.Cut(signer, "/")
		asXML(r.FormValue("RoleArn") + r.FormValue("ExternalId") + " by " + signer)
	case r.FormValue("Action") == "AssumeRoleWithWebIdentity":
		asXML(r.FormValue("RoleArn") + " for " + r.FormValue("WebIdentityToken"))
	case r.URL.Path == "/container":
		asJSON("container " + r.Header.Get("Authorization"))
	case r.URL.Path == "/latest/api/token", strings.HasSuffix(r.URL.Path, "/security-credentials/"):
		fmt.Fprint(w, "name")
	case strings.HasSuffix(r.URL.Path, "/security-credentials/name"):
		asJSON("instance")
	default:
		http.Error(w, "hunter2", http.StatusServiceUnavailable)
	}
}

var (
	environmentKeys = []string{"AWS_ACCESS_KEY_ID=environment", "AWS_SECRET_ACCESS_KEY=s"}
	webIdentity     = []string{"AWS_WEB_IDENTITY_TOKEN_FILE=TOKEN", "AWS_ROLE_ARN=pod"}
	container       = []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI=URL/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=TOKEN"}
	everyIdentity   = slices.Concat(environmentKeys, webIdentity, container)
)

func TestSources(t *testing.T) {
	node := Config{NodeIdentity: true}
	for _, c := range []struct {
		name     string
		config   Config
		env      []string
		key      string
		requests int64
	}{
		{"anonymous ignores the node", Config{}, everyIdentity, "", 0},
		{"anonymous ignores the instance", Config{}, nil, "", 0},
		{"keys ignore the node", Config{AccessKeyID: "own", SecretAccessKey: "s"}, everyIdentity, "own", 0},
		{"environment", node, everyIdentity, "environment", 0},
		{"web identity", node, slices.Concat(webIdentity, container), "pod for hunter2", 1},
		{"container", node, container, "container hunter2", 1},
		{"instance", node, nil, "instance", 3},
		{"role with keys", Config{AccessKeyID: "own", SecretAccessKey: "s", RoleARN: "r", ExternalID: "7"}, everyIdentity, "r7 by own", 1},
		{"role with the node", Config{NodeIdentity: true, RoleARN: "r"}, nil, "r by instance", 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			service := newTokenService(t, time.Hour, c.env...)
			keys := New(c.config)
			for range 2 {
				value, err := Get(t.Context(), keys)
				if err != nil || value.AccessKeyID != c.key || service.requests.Load() != c.requests {
					t.Fatalf("got %q, %v after %d requests", value.AccessKeyID, err, service.requests.Load())
				}
			}
		})
	}
}

func TestExpiredCredentialsAreRenewed(t *testing.T) {
	service := newTokenService(t, -time.Minute, container...)
	keys := New(Config{NodeIdentity: true, RoleARN: "r"})
	for round := range int64(3) {
		_, err := Get(t.Context(), keys)
		if want := 2 * (round + 1); err != nil || service.requests.Load() != want {
			t.Fatalf("%v after %d requests, want %d", err, service.requests.Load(), want)
		}
	}
}

func TestFailures(t *testing.T) {
	for _, c := range []struct {
		role   string
		env    []string
		denied bool
		text   string
	}{
		{"forbidden", environmentKeys, true, "for the role forbidden: the token service answered AccessDenied"},
		{"", []string{"AWS_WEB_IDENTITY_TOKEN_FILE=TOKEN", "AWS_ROLE_ARN=forbidden"}, true, "web identity token"},
		{"r", []string{"AWS_EC2_METADATA_DISABLED=true"}, true, "no AWS identity"},
		{"", environmentKeys[:1], false, "AWS_SECRET_ACCESS_KEY"},
		{"", []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI=URL/down"}, false, "container service: 503"},
	} {
		t.Run(c.text, func(t *testing.T) {
			newTokenService(t, time.Hour, c.env...)
			_, err := Get(t.Context(), New(Config{NodeIdentity: true, RoleARN: c.role}))
			failure, ok := errors.AsType[*Error](err)
			if !ok || failure.Denied != c.denied || !strings.Contains(err.Error(), c.text) || strings.Contains(err.Error(), "hunter2") {
				t.Fatalf("%#v", err)
			}
		})
	}
}

// The token service plays the proxy too. TestMain fails a request that bypasses it, without dialing.
func TestOnlySTSIsReachedThroughAProxy(t *testing.T) {
	env := []string{"HTTP_PROXY=URL", "AWS_ENDPOINT_URL_STS=http://sts.invalid"}
	newTokenService(t, time.Hour, env...)
	_, err := Get(t.Context(), New(Config{AccessKeyID: "a", SecretAccessKey: "s", RoleARN: "role"}))
	require.NoError(t, err)
	if nodeIdentity("").Provider.(*credentials.IAM).Client.Transport.(*http.Transport).Proxy != nil {
		t.Error("the metadata service would be asked through the proxy")
	}
	newTokenService(t, time.Hour, append(env, "AWS_WEB_IDENTITY_TOKEN_FILE=TOKEN", "AWS_ROLE_ARN=role")...)
	_, err = Get(t.Context(), New(Config{NodeIdentity: true}))
	require.NoError(t, err)
}
