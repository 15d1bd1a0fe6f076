// SPDX-License-Identifier: Apache-2.0

package database

import (
	"crypto/tls"
	"crypto/x509"
	"net/http/httptest"
	"testing"
)

func TestChainVerifierRejectsAnotherAuthority(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	state, roots := tls.ConnectionState{PeerCertificates: []*x509.Certificate{server.Certificate()}}, x509.NewCertPool()
	if chainVerifier(roots)(state) == nil {
		t.Error("an unknown authority was accepted")
	}
	roots.AddCert(server.Certificate())
	if err := chainVerifier(roots)(state); err != nil {
		t.Error(err)
	}
}
