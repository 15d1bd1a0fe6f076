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

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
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

// crashing is a connector process that prints a secret as it ends.
type crashing struct{ supervise.Running }

const crashText = "panic: hunter2"

func (crashing) Reason() string      { return crashText }
func (crashing) LastLines() []string { return []string{crashText} }

type crashingLauncher struct {
	supervise.Launcher
	started chan supervise.Running
}

func (l crashingLauncher) Launch(ctx context.Context, c supervise.Installed) (supervise.Running, error) {
	r, err := l.Launcher.Launch(ctx, c)
	if err != nil {
		return nil, err
	}
	select {
	case l.started <- r:
	default:
	}
	return crashing{r}, nil
}

// idleEnd is a source and sink that accepts only the password hunter2.
type idleEnd struct{}

func (idleEnd) login(client map[string]string) error {
	if client["password"] != "hunter2" {
		return sdk.Definitive(errors.New("login failed"))
	}
	return nil
}

func (idleEnd) Read(ctx context.Context, _ *sdk.Batch) error {
	<-ctx.Done()
	return nil
}

func (idleEnd) Reject(context.Context, []byte, *sdk.Batch) error          { return nil }
func (idleEnd) Publish(context.Context, sdk.Payloads, *sdk.Answers) error { return nil }
func (idleEnd) Close() error                                              { return nil }

type loginSource struct{ idleEnd }

func (s loginSource) Open(_ context.Context, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	return sdk.SourceOpened{}, s.login(r.Client)
}

type loginSink struct{ idleEnd }

func (s loginSink) Open(_ context.Context, r sdk.SinkRequest) error { return s.login(r.Client) }

func TestSecretRotationAndCrash(t *testing.T) {
	dir := t.TempDir()
	write := func(value string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "pw"), []byte(value), 0o600))
	}
	d := descriptor.Descriptor{
		Kind: "login", Protocol: descriptor.Range{Min: 1, Max: 1}, Source: &descriptor.Source{}, Sink: &descriptor.Sink{},
		Client: []descriptor.Option{{Name: "password", Type: descriptor.TypeString}},
	}
	inside, _ := inproc.New(slog.New(slog.DiscardHandler), sdk.Connector{
		Descriptor: d, Source: func() sdk.Source { return loginSource{} }, Sink: func() sdk.Sink { return loginSink{} },
	})
	launcher := crashingLauncher{inside, make(chan supervise.Running, 1)}
	host := supervise.New(supervise.Options{
		Connectors: map[string]supervise.Installed{d.Kind: {Descriptor: d}}, Launcher: launcher, Secrets: supervise.NewSecrets(dir),
	})
	defer host.Close(context.Background())
	client := map[string]string{"password": "{{ secret.pw }}"}
	plan := connector.SourcePlan{Kind: d.Kind, Client: client, CreditRows: 1}

	if _, err := conformance.OpenSource(t, host, plan); err == nil || !strings.Contains(err.Error(), "create the file") {
		t.Fatalf("without the secret: %v", err)
	}
	write("hunter2")
	source, err := conformance.OpenSource(t, host, plan)
	require.NoError(t, err)
	defer source.Close()
	sink := conformance.OpenSink(t, host, connector.SinkPlan{Kind: d.Kind, Client: client})
	defer sink.Close()
	source.State(connector.Open)
	sink.State(connector.Open)

	write("stale")
	(<-launcher.started).Kill()
	shown := fmt.Sprint(sink.State(connector.Lost), source.State(connector.Lost), host.Status())
	if strings.Contains(shown, "hunter2") || !strings.Contains(shown, "panic: <secret>") {
		t.Errorf("got %s", shown)
	}
	for !strings.Contains(source.State(connector.Lost).Detail, "login failed") {
	}
	write("hunter2")
	source.State(connector.Open)
}

func TestRedactKnowsTheSpellingsOfASecret(t *testing.T) {
	dir := t.TempDir()
	for value, texts := range map[string][]string{
		`pa"ss\word`:                            {`pa"ss\word`, `pa\"ss\\word`, `pa\\"ss\\\\word`},
		"BEGIN KEY\nMIIEvQIBADANBgkqhkiG9w0B\n": {"MIIEvQIBADANBgkqhkiG9w0B"},
		`hunter2\hunter3`:                       {`hunter2\\\\\\\\hunter3`, "hunter2" + strings.Repeat(`\`, 64) + "hunter3"},
		`it's "süß"`:                            {`it\'s "süß"`, `it's \\\"s\\u00fc\\u00df\\\"`},
		"tab\t\"é😀":                             {`tab\t\"\u00e9\U0001f600`, `tab\\t\\\"\\u00e9\\ud83d\\ude00`, `tab\t"\xe9\U0001f600`},
		"straße😀":                               {`stra\xc3\x9fe\xf0\x9f\x98\x80`},
		"db://app:in%2Furl@host":                {"in/url"},
		"secret":                                {"secret", "<secret>"},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "s"), []byte(value), 0o600))
		secrets := supervise.NewSecrets(dir)
		if _, err := secrets.Expand("{{ secret.s }}"); err != nil {
			t.Fatal(err)
		}
		for _, text := range texts {
			if got := secrets.Redact(text); got != "<secret>" {
				t.Errorf("Redact(%q) = %q", text, got)
			}
		}
	}
}

func TestRedactDecodesNoControlCharacter(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "s"), []byte("süßes-pw"), 0o600))
	secrets := supervise.NewSecrets(dir)
	_, err := secrets.Expand("{{ secret.s }}")
	require.NoError(t, err)
	require.Equal(t, secrets.Redact(`s\xfc\xdfes-pw\n\x1b[2J \U99999999`), `<secret>\n\x1b[2J \U99999999`)
	require.Equal(t, secrets.Redact(`C:\new\table`), `C:\new\table`)
}

// echoSink fails to open, with its option `error` as the reason.
type echoSink struct{ idleEnd }

func (echoSink) Open(_ context.Context, r sdk.SinkRequest) error {
	return errors.New(r.Options["error"])
}

func TestSecretsThatAreWrittenDirectlyAreRedacted(t *testing.T) {
	text := func(name string, secret bool) descriptor.Option {
		return descriptor.Option{Name: name, Type: descriptor.TypeString, Secret: secret}
	}
	d := descriptor.Descriptor{
		Kind: "echo", Protocol: descriptor.Range{Min: 1, Max: 1},
		Client: []descriptor.Option{text("endpoint", false), text("addr", true), text("authorization", true)},
		Sink:   &descriptor.Sink{Options: []descriptor.Option{text("error", false), text("pin", true)}},
	}
	launcher, _ := inproc.New(slog.New(slog.DiscardHandler),
		sdk.Connector{Descriptor: d, Sink: func() sdk.Sink { return echoSink{} }})
	secrets := new(supervise.Secrets)
	host := supervise.New(supervise.Options{
		Connectors: map[string]supervise.Installed{d.Kind: {Descriptor: d}}, Launcher: launcher, Secrets: secrets,
	})
	defer host.Close(context.Background())

	sink := conformance.OpenSink(t, host, connector.SinkPlan{
		Kind: d.Kind,
		Client: map[string]string{
			"endpoint": "https://app:open%2Fsesame%20now@feed/prices?day=monday&api_key=k+3y/1", "authorization": "Bearer t0ken",
			"addr": "postgres://postgres:postgres@db/shop",
		},
		Options: map[string]string{"error": "open/sesame now, k+3y/1, t0ken and 4711 are wrong on monday", "pin": "4711"},
	})
	defer sink.Close()
	const want = "<secret>, <secret>, <secret> and <secret> are wrong on monday"
	if detail := sink.State(connector.Lost).Detail; !strings.Contains(detail, want) {
		t.Errorf("got %q", detail)
	}
	for text, want := range map[string]string{
		"a=open%2fsesame+now&b=k%2B3y/1 100%":          "a=<secret>&b=<secret> 100%",
		"open%252Fsesame%2520now%0A":                   `<secret>\n`,
		"Basic YXBwOm9wZW4vc2VzYW1lIG5vdw==":           "Basic <secret>",
		"postgres://postgres:postgres@db/shop":         "postgres://<secret>@db/shop",
		`Post "https://hooks.example/T0/abc?k=v": EOF`: `Post "https://hooks.example/<secret>?k=<secret>": EOF`,
		"postgres: no table a%20b for app in db":       "postgres: no table a%20b for app in db",
	} {
		if got := secrets.Redact(text); got != want {
			t.Errorf("Redact(%q) = %q, want %q", text, got, want)
		}
	}
}
