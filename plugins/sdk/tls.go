// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
)

// TLSConfig returns a client configuration from PEM files on the node. Without caFile it trusts the
// system's authorities, and without certFile and keyFile it presents no certificate. Errors are
// Definitive.
func TLSConfig(caFile, certFile, keyFile string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pem, err := os.ReadFile(caFile)
		if err != nil {
			return nil, Definitive(fmt.Errorf("cannot read the CA file: %w", err))
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, Definitive(fmt.Errorf("the CA file %s holds no certificate in PEM format", caFile))
		}
	}
	if (certFile == "") != (keyFile == "") {
		return nil, Definitive(errors.New("a client certificate and its key must be configured together"))
	}
	if certFile != "" {
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if err != nil {
			return nil, Definitive(fmt.Errorf("cannot load the client certificate %s with the key %s: %w",
				certFile, keyFile, err))
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
