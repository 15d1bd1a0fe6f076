// SPDX-License-Identifier: Apache-2.0

package supervise_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/node/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// quotingSink accepts one address, and quotes its address in every error.
type quotingSink struct{ addr string }

func (s *quotingSink) Open(_ context.Context, r sdk.SinkRequest) error {
	if s.addr = r.Client["addr"]; s.addr != "db://app:right%2Fone@host" {
		return errors.New("login failed for " + s.addr)
	}
	return nil
}

func (s *quotingSink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	a.Rejected(p.ID(0), p.ID(0), "rejected by "+s.addr)
	return errors.New("lost " + s.addr)
}

func (*quotingSink) Close() error { return nil }

func TestSecretsAreReadAtEachOpenAndRedacted(t *testing.T) {
	dir := t.TempDir()
	write := func(value string) {
		staged := filepath.Join(dir, "staged")
		if err := errors.Join(os.WriteFile(staged, []byte(value), 0o600), os.Rename(staged, filepath.Join(dir, "db"))); err != nil {
			t.Fatal(err)
		}
	}
	d := descriptor.Descriptor{
		Kind: "quoting", Protocol: descriptor.Range{Min: 1, Max: 1}, Sink: &descriptor.Sink{},
		Client: []descriptor.Option{{Name: "addr", Type: descriptor.TypeString}},
	}
	launcher, _ := inproc.New(slog.New(slog.DiscardHandler), sdk.Connector{Descriptor: d, Sink: func() sdk.Sink { return new(quotingSink) }})
	secrets := supervise.NewSecrets(dir)
	host := supervise.New(supervise.Options{
		Connectors: map[string]supervise.Installed{d.Kind: {Descriptor: d}}, Launcher: launcher, Secrets: secrets,
	})
	defer host.Close(context.Background())

	write("wrong/one\n")
	sink := conformance.OpenSink(t, host, connector.SinkPlan{Kind: d.Kind, Client: map[string]string{"addr": "db://app:{{ secret.db }}@host"}})
	defer sink.Close()
	if detail := sink.State(connector.Lost).Detail; !strings.Contains(detail, "login failed for db://app:<secret>@host") {
		t.Errorf("got %q", detail)
	}
	write("right/one\n")
	sink.State(connector.Open)
	sink.Offer("a", "b")
	if answer := fmt.Sprint(sink.Answer()); strings.Contains(answer, "right") || strings.Count(answer, "<secret>") != 2 {
		t.Errorf("got %s", answer)
	}

	var log bytes.Buffer
	secrets.Logger(slog.New(slog.NewTextHandler(&log, nil))).With("a", 1).Error("right/one", "error", errors.New("wrong%2Fone"))
	if !strings.HasSuffix(log.String(), "msg=<secret> a=1 error=<secret>\n") {
		t.Errorf("got %s", &log)
	}
}
