// SPDX-License-Identifier: Apache-2.0

package reach

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestConsoleAddress(t *testing.T) {
	session, err := Parse("192.0.2.1:1", []string{"node.example"})
	require.NoError(t, err)
	for _, c := range []struct {
		Console
		bound, want string
	}{
		{Console{Listen: "localhost:0"}, "127.0.0.1:7", "http://localhost:7 [node.example 192.0.2.1]"},
		{Console{Listen: "[::1]:7", CertFile: "c"}, "[::1]:7", "https://[::1]:7 [node.example 192.0.2.1]"},
		{Console{Listen: "192.0.2.2:7"}, "192.0.2.2:7", "https://192.0.2.2:7 [192.0.2.2 node.example 192.0.2.1]"},
		{Console{Listen: ":7", CertFile: "c"}, "[::]:7", "https://node.example:7 [node.example 192.0.2.1]"},
		{Console{Listen: "[::1]:7", PublicURL: "https://Proxy:443/a/"}, "[::1]:7", "https://proxy/a [node.example 192.0.2.1]"},
	} {
		bound := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.bound))
		if got := fmt.Sprint(c.URL(bound, session), session.WithConsole(c.Console).Hosts()); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestConsoleCertificateIsReloaded(t *testing.T) {
	c := Console{CertFile: t.TempDir() + "/cert", KeyFile: t.TempDir() + "/key"}
	get := c.Certificate()
	for serial := int64(1); serial <= 2; serial++ {
		public, private, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{SerialNumber: big.NewInt(serial)}
		certificate, _ := x509.CreateCertificate(nil, template, template, public, private)
		key, _ := x509.MarshalPKCS8PrivateKey(private)
		replace := func(path, kind string, der []byte, want int64) {
			require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
			_ = os.Chtimes(path, time.Time{}, time.Unix(serial, 0))
			if got, err := get(nil); (err != nil) != (want == 0) || err == nil && got.Leaf.SerialNumber.Int64() != want {
				t.Fatalf("after the %s of pair %d: want pair %d, got %v", kind, serial, want, err)
			}
		}
		replace(c.CertFile, "CERTIFICATE", certificate, serial-1)
		replace(c.KeyFile, "PRIVATE KEY", key, serial)
	}
}
