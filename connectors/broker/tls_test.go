// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// mutualTLS returns a PEM file with a self-signed certificate and its key, and the configuration of a
// server that has this certificate and requires it of its clients.
func mutualTLS(t *testing.T) (file string, server *tls.Config) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC),
	}
	certificate, certificateErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	file = filepath.Join(t.TempDir(), "both.pem")
	if err := errors.Join(certificateErr, keyErr, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	server = &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool(),
	}
	server.ClientCAs.AppendCertsFromPEM(text)
	return file, server
}

// shakeHands accepts one connection and returns the result of its TLS handshake.
func shakeHands(listener net.Listener, config *tls.Config, greeting string) error {
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, greeting)
	if err = tls.Server(conn, config).Handshake(); err != nil {
		_, _ = io.Copy(io.Discard, conn) // a reset could overtake the alert
	}
	return err
}

// A server that requires a client certificate gets the configured one. Without it, START must fail.
func TestClientCertificates(t *testing.T) {
	file, config := mutualTLS(t)
	for scheme, connector := range map[string]sdk.Connector{"tls": NATS(), "mqtts": MQTT(), "rediss": Redis(), "amqps": RabbitMQ()} {
		for _, identity := range []string{file, ""} {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			greeting := map[string]string{"tls": `INFO {"tls_required":true}` + "\r\n"}[scheme]
			handshake := make(chan error, 1)
			go func() {
				defer listener.Close()
				handshake <- shakeHands(listener, config, greeting)
			}()
			s := connector.Source()
			_, err = s.Open(t.Context(), sdk.SourceRequest{Instances: 1, Client: map[string]string{
				"addr":            scheme + "://" + listener.Addr().String(),
				bundled.TLSCAFile: file, bundled.TLSCertFile: identity, bundled.TLSKeyFile: identity,
			}})
			s.Close()
			listener.Close()
			if got, missing := <-handshake, identity == ""; (got != nil) != missing || sdk.IsDefinitive(err) != missing {
				t.Errorf("%s, certificate %q: the server has %v, and the source %v", scheme, identity, got, err)
			}
		}
	}
}
