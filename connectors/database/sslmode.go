// SPDX-License-Identifier: Apache-2.0

package database

import (
	"crypto/tls"
	"crypto/x509"
	"errors"

	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// TLSConfig returns the settings for an sslmode, which are nil for disable. As in libpq, require with
// a CA file is verify-ca. No mode falls back to an unencrypted connection.
func TLSConfig(host, mode string, client map[string]string) (*tls.Config, error) {
	ca, cert, key := client[bundled.TLSCAFile], client[bundled.TLSCertFile], client[bundled.TLSKeyFile]
	switch {
	case mode == "disable" && ca+cert+key != "":
		return nil, errors.New("TLS files are not used with sslmode=disable")
	case mode == "disable":
		return nil, nil
	case mode == "verify-ca" && ca == "":
		return nil, errors.New("sslmode=verify-ca needs tls_ca_file")
	case mode != "verify-full" && mode != "verify-ca" && mode != "require":
		return nil, errors.New("addr needs sslmode=verify-full, verify-ca, require or disable")
	}
	config, err := sdk.TLSConfig(ca, cert, key)
	if err != nil {
		return nil, err
	}
	config.ServerName = host // hosted services route by this name
	config.InsecureSkipVerify = mode != "verify-full"
	if mode != "verify-full" && ca != "" {
		config.VerifyConnection = chainVerifier(config.RootCAs)
	}
	return config, nil
}

// chainVerifier accepts a certificate of any name that one of roots has signed.
func chainVerifier(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, c := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(c)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}
