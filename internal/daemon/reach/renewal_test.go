// SPDX-License-Identifier: Apache-2.0

package reach

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/test/kit/require"
)

// dated is a renewal whose authority and certificate were made at another time.
func dated(t *testing.T, ago time.Duration) *Renewal {
	t.Helper()
	dir, err := datadir.Open(t.TempDir(), osclock.UTC())
	require.NoError(t, err)
	t.Cleanup(func() { _ = dir.Close() })
	c, err := dir.Certificates(vtime.UTCFromNS(osclock.UTC().NS() - int64(ago)))
	require.NoError(t, err)
	r := &Renewal{dir: dir, hosts: Names{listen: "node-a"}.Hosts, log: slog.New(slog.DiscardHandler)}
	r.shown.Store(&c)
	return r
}

func wantTrusted(t *testing.T, c *tls.Certificate, authority []byte) {
	t.Helper()
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(authority)
	if _, err := c.Leaf.Verify(x509.VerifyOptions{Roots: pool, DNSName: "node-a"}); err != nil {
		t.Error(err)
	}
}

const day = 24 * time.Hour

func TestAHandshakeNeverShowsACertificateOutOfDate(t *testing.T) {
	for _, ago := range []time.Duration{366 * day, -2 * time.Hour} {
		r := dated(t, ago)
		authority := r.shown.Load().CAPEM
		c, _ := r.Certificate(nil)
		wantTrusted(t, c, authority)
	}
}

func TestCertificatesAreRenewedWhileTheNodeRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := dated(t, 3640*day)
		former, published := r.shown.Load().CAPEM, [][]byte{}
		r.Watch(former, func(authority []byte) error {
			if published = append(published, authority); len(published) == 1 {
				return syscall.ENOSPC
			}
			return nil
		})
		time.Sleep(5 * renewEvery)
		r.stop()
		if len(published) != 2 {
			t.Fatalf("%d attempts to publish, want one that fails and one more", len(published))
		}
		wantTrusted(t, &r.shown.Load().Server, former)
		time.Sleep(100 * day)
		require.NoError(t, os.RemoveAll(filepath.Join(r.dir.Path(), "tls")))
		r.renew() // fails, and keeps what it has
		wantTrusted(t, &r.shown.Load().Server, published[1])
	})
}

func TestRenewalOfTheAuthorityAtStartupIsLogged(t *testing.T) {
	for age, want := range map[time.Duration]bool{400 * day: false, 3640 * day: true} {
		r, log := dated(t, age), &strings.Builder{}
		if _, err := NewRenewal(r.dir, r.hosts, slog.New(slog.NewTextHandler(log, nil))); err != nil {
			t.Fatal(err)
		}
		if expiry := r.Shown().Authority.Leaf.NotAfter.Format(time.DateOnly); strings.Contains(log.String(), expiry) != want {
			t.Errorf("age %v, expiry %s, log %q", age, expiry, log)
		}
	}
}
