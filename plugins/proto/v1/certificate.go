// SPDX-License-Identifier: Apache-2.0

package pluginv1

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"time"
)

// HostCertificateVariable is the environment variable in which go-plugin passes the host's
// certificate, in PEM.
const HostCertificateVariable = "PLUGIN_CLIENT_CERT"

// NewTLSConfig returns a configuration for one end of the control connection, with a new self-signed
// certificate. It trusts nobody until the other end's certificate is added to RootCAs and ClientCAs.
//
// It replaces go-plugin's AutoMTLS and is compatible with it. AutoMTLS uses P-521 keys, which take
// about 25 ms of CPU time per process and start.
func NewTLSConfig() (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	const name = "localhost"
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		// The key ends with the process, so validity need not depend on the clock.
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	peers := x509.NewCertPool()
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		ClientAuth:   tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13, ServerName: name,
		RootCAs: peers, ClientCAs: peers,
	}, nil
}
