// SPDX-License-Identifier: Apache-2.0

package http_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// identity is a self-signed certificate in the files tls.crt and tls.key of dir.
type identity struct {
	dir         string
	certificate tls.Certificate
	pool        *x509.CertPool
}

func newIdentity(t *testing.T, host string) identity {
	t.Helper()
	must := func(der []byte, err error) []byte {
		nodes.NoError(t, err)
		return der
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(nil, err)
	template := &x509.Certificate{
		DNSNames: []string{host}, IPAddresses: []net.IP{{127, 0, 0, 1}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})
	id := identity{dir: t.TempDir(), pool: x509.NewCertPool()}
	id.certificate, err = tls.X509KeyPair(certPEM, keyPEM)
	must(nil, err)
	id.pool.AppendCertsFromPEM(certPEM)
	nodes.WriteFile(t, id.dir+"/tls.crt", certPEM)
	nodes.WriteFile(t, id.dir+"/tls.key", keyPEM)
	return id
}

func TestEmitterUsesMutualTLS(t *testing.T) {
	t.Parallel()
	theirs, ours := newIdentity(t, "server"), newIdentity(t, "client")
	s := unstartedServer(t, nil)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.TLS = &tls.Config{
		Certificates: []tls.Certificate{theirs.certificate}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ours.pool,
	}
	s.StartTLS()
	ca := t.TempDir() + "/ca.pem"
	nodes.WriteFile(t, ca, nodes.ReadFile(t, ours.dir+"/tls.crt")) // the wrong one
	p := newHTTPDomain(t, startNode(t), "mutual")
	p.readEndpoint()
	p.connect("out", s.URL, fmt.Sprintf(", 'tls_ca_file' = '%s', 'tls_cert_file' = '%s/tls.crt', 'tls_key_file' = '%[2]s/tls.key'", ca, ours.dir))
	p.Do("CREATE EMITTER sender FROM items TO HTTP out MODE ACK "+retry+" ENCODE JSON", "START")
	response := p.postLater(item(1))
	p.AwaitDescribed("EMITTER sender", "certificate")
	nodes.WriteFile(t, ca, nodes.ReadFile(t, theirs.dir+"/tls.crt"))
	(<-response).want(t, 200)
	s.wantBodies(t, item(1))
}

func TestVirtualHostWithTLS(t *testing.T) {
	t.Parallel()
	const host = "secure.example"
	p := newHTTPDomain(t, startNode(t, "--https-listen", "127.0.0.1:0"), "plain")
	first, second := newIdentity(t, host), newIdentity(t, host)
	p.Do("CREATE RESOURCE cert")
	for _, dir := range []string{first.dir, second.dir, newIdentity(t, "other.example").dir} {
		p.MustUpload(p.domain, "cert", dir)
	}
	vhost := func(version string) string {
		return "CREATE VHOST s '" + host + "', '127.0.0.1' WITH TLS cert VERSION " + version
	}
	if text := p.Refused(vhost("LATEST")); !strings.Contains(text, "does not name the host "+host) {
		t.Errorf("a certificate for another host: %s", text)
	}
	p.readEndpoint()
	p.Do(vhost("1"), "CREATE ENDPOINT safe ON s PATH '/in' TYPE HTTP", "CREATE INGESTOR guarded FROM ENDPOINT safe DECODE JSON TO items")
	p.startToFile()
	post := func(trusted identity, serverName, host string, id int) reply {
		config := &tls.Config{RootCAs: trusted.pool, ServerName: serverName}
		c := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
		return send(c, "POST", "https://"+p.node.HTTPS+"/in", item(id), "Host: "+host)
	}
	post(first, host, host, 1).want(t, 200)
	post(first, "", "127.0.0.1", 2).want(t, 200)
	post(first, host, p.host(), 0).want(t, 404)
	post(first, p.host(), p.host(), 0).want(t, 0, "unrecognized name")
	p.post(item(0), "Host: "+host).want(t, 404)

	p.Refused("REBIND RESOURCE cert TO VERSION 3")
	p.Do("REBIND RESOURCE cert TO VERSION 2")
	post(first, host, host, 0).want(t, 0, "certificate")
	post(second, host, host, 3).want(t, 200)
	p.wantOutput(items(1, 3)...)
}

func TestHostKeepsTheCertificateOfItsFirstDomain(t *testing.T) {
	t.Parallel()
	const host = "pay.example"
	const vhost = "CREATE VHOST s '" + host + "' WITH TLS cert VERSION 1"
	node := startNode(t, "--https-listen", "127.0.0.1:0")
	admin, owner := node.Dial(), newIdentity(t, host)
	for domain, id := range map[string]identity{"pay": owner, "lab": newIdentity(t, host)} {
		admin.Script("CREATE DOMAIN "+domain, "USE "+domain, "CREATE RESOURCE cert")
		admin.MustUpload(domain, "cert", id.dir)
	}
	admin.Script("USE pay", vhost, "CREATE USER guest WITH PASSWORD 'p' RESTRICTED", "GRANT WRITE ON DOMAIN lab TO guest")
	config := node.Config()
	config.User = "guest"
	config.Password = "p"
	guest := node.DialWith(t, config)
	guest.Use("lab")
	if reason := guest.Refused(vhost); !strings.Contains(reason, "another domain already serves") {
		t.Error(reason)
	}
	admin.Script("USE lab", vhost)
	connection, err := tls.Dial("tcp", node.HTTPS, &tls.Config{RootCAs: owner.pool, ServerName: host})
	nodes.NoError(t, err)
	connection.Close()
}
