// SPDX-License-Identifier: Apache-2.0

package api

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const unauthenticated = "session.unauthenticated"

func basic(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// req: X-307 half: credentials in URLs are not accepted
func testLogin(t *testing.T, n *nodes.Node, admin apitest.Client) {
	admin.Run("", "CREATE USER ann WITH PASSWORD 'pä:ss' RESTRICTED")
	c := apitest.Anonymous(t, n)
	nodes.Equal(t, c.Get("/me", "Authorization", basic("ANN", "pä:ss")).Want(200, "").Get("user"), "ann")
	wrong := c.Get("/me", "Authorization", basic("ann", "x")).Want(401, unauthenticated)
	nodes.Equal(t, c.Post("/login", object{"user": "nobody", "password": "x"}).Want(401, unauthenticated).String(), wrong.String())
	nodes.Equal(t, wrong.Header.Get("WWW-Authenticate") != "", true)
	nodes.Equal(t, c.Get("/me", "Sec-Fetch-Mode", "cors").Header.Get("WWW-Authenticate"), "")
	c.Get("/me?auth="+admin.Token).Want(401, unauthenticated)
	c.Post("/login", object{}).Want(400, "api.invalid")
	c.Post("/login", object{"user": "ann", "code": "x"}).Want(400, "api.invalid")

	printed := apitest.Parse(t, []byte(cli(t, n, "console", "--format=jsonl").Stdout))
	nodes.Equal(t, printed.Get("url"), "http://"+n.Console+"/console/")
	c.Get("/me", "Authorization", "Bearer "+printed.Get("code")).Want(401, unauthenticated)
	c.HTTP.Jar, _ = cookiejar.New(nil)
	login := c.Post("/login", object{"code": " " + strings.ToLower(printed.Get("code"))}).Want(200, "")
	_, attributes, _ := strings.Cut(login.Header.Get("Set-Cookie"), "="+login.Get("token")+"; ")
	nodes.Equal(t, attributes, "Max-Age=43200; HttpOnly; SameSite=Strict")
	c.Post("/login", object{"code": printed.Get("code")}).Want(401, unauthenticated)
	nodes.Equal(t, c.Get("/me").Want(200, "").Get("admin"), "true")
	// A proxy with a login of its own adds its header to the requests of a browser.
	c.Get("/me", "Authorization", "Bearer proxy").Want(401, unauthenticated)
	nodes.Equal(t, c.Get("/me", "Authorization", basic("proxy", "x"), "Sec-Fetch-Site", "same-origin").Want(200, "").Get("user"), "admin")
	c.Do("POST", "/logout", "").Want(204, "")
	c.Get("/me", "Authorization", "Bearer "+login.Get("token")).Want(401, unauthenticated)
	nodes.Equal(t, strings.Contains(n.Log(), login.Get("token")) || strings.Contains(n.Log(), printed.Get("code")), false)
}

func testRevocation(t *testing.T, _ *nodes.Node, admin apitest.Client) {
	admin.Run("", "CREATE USER bob WITH PASSWORD 'p'")
	for _, revoke := range []func(apitest.Client){
		func(c apitest.Client) { c.Do("POST", "/logout", "").Want(204, "") },
		func(apitest.Client) { admin.Run("", "ALTER USER bob WITH PASSWORD 'p'") },
		func(apitest.Client) { admin.Run("", "DROP USER bob; CREATE USER bob WITH PASSWORD 'p'") },
	} {
		c := admin.Login("bob", "p")
		s := c.Dial()
		s.Run("LIST DOMAINS")
		revoke(c)
		c.Try("", "LIST DOMAINS").Want(401, unauthenticated)
		nodes.Equal(t, s.Closed(), 4401)
	}
	admin.Get("/me").Want(200, "")
}

// The proxy terminates TLS, rewrites Host and removes a prefix.
func TestBehindAProxy(t *testing.T) {
	t.Parallel()
	proxy := httptest.NewUnstartedServer(nil)
	origin := "https://" + proxy.Listener.Addr().String()
	n := start(t, "--console-url", origin+"/tools/nervix/")
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: n.Console})
	}}
	proxy.Config.Handler = http.StripPrefix("/tools/nervix", nodes.BufferRequests(forward))
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	printed := apitest.Parse(t, []byte(cli(t, n, "console", "--format=jsonl").Stdout))
	nodes.Equal(t, printed.Get("url"), origin+"/tools/nervix/console/")
	c := apitest.Client{T: t, URL: origin + "/tools/nervix/api/v1", HTTP: proxy.Client()}
	c.HTTP.Jar, _ = cookiejar.New(nil)
	login := c.Post("/login", object{"code": printed.Get("code")}, "Origin", origin).Want(200, "")
	nodes.Equal(t, strings.Contains(login.Header.Get("Set-Cookie"), "; Secure"), true)
	c.Dial("Origin", origin).Run("LIST DOMAINS")
	c.Get("/me", "Origin", "https://other.example").Want(403, "api.foreign")
}

func TestOwnCertificate(t *testing.T) {
	t.Parallel()
	// Any server certificate will do, so take that of httptest.
	donor := httptest.NewTLSServer(nil)
	donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	nodes.NoError(t, err)
	directory := t.TempDir()
	nodes.WriteFile(t, directory+"/cert", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}))
	nodes.WriteFile(t, directory+"/key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	n := start(t, "--console-cert", directory+"/cert", "--console-key", directory+"/key")
	c := apitest.Anonymous(t, n)
	roots := x509.NewCertPool()
	roots.AddCert(donor.Certificate())
	c.URL, c.HTTP.Transport.(*http.Transport).TLSClientConfig = "https://"+n.Console+"/api/v1", &tls.Config{RootCAs: roots}
	login := c.Post("/login", object{"user": "admin", "password": n.Credentials().Password}).Want(200, "")
	nodes.Equal(t, strings.Contains(login.Header.Get("Set-Cookie"), "; Secure"), true)
	c.Token = login.Get("token")
	c.Dial().Run("LIST DOMAINS")
	c.Get("/me", "Host", "example.com").Want(200, "") // a name of the certificate
	c.Get("/me", "Host", "example.org").Want(403, "api.foreign")
}

func TestListenerFlags(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	nodes.NoError(t, err)
	defer busy.Close()
	for flag, want := range map[string]string{
		"--console-listen=" + busy.Addr().String(): "exit 1", "--console-listen=47410": "exit 2", "--console-listen=": "exit 2",
		"--console-cert=x": "exit 2", "--console-url=example.com": "exit 2", "--console-url=https://u:p@example.com": "exit 2",
	} {
		_, err := nodes.TryStart(t, nodes.Options{Data: filepath.Join(t.TempDir(), "data"), Root: t.TempDir(), Flags: []string{flag}})
		name, _, _ := strings.Cut(flag, "=")
		if err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", flag, err)
		}
	}
	n := start(t, "--console-listen=off")
	nodes.Equal(t, n.Console, "")
	if done := cli(t, n, "console"); done.Code != 1 || !strings.Contains(done.Stderr, "--console-listen") {
		t.Errorf("%+v", done)
	}
}
