// SPDX-License-Identifier: Apache-2.0

package verify_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/checklist"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/plugins/verify"
	"github.com/nervix-go/nervix/test/kit/require"
)

// The test binary is also a connector that reads and writes lines, with one defect at a time.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "lines" {
		os.Args = slices.Delete(os.Args, 1, 2)
		sdk.Serve(sdk.Connector{
			Descriptor: descriptor.Descriptor{
				Kind: "lines", Protocol: descriptor.Range{Min: 1, Max: 1},
				Client: []descriptor.Option{{Name: "file", Type: descriptor.TypeString}, {Name: "defect", Type: descriptor.TypeString}},
				Source: &descriptor.Source{
					Position: []string{"line"}, Finite: true,
					Metadata: []descriptor.Column{{Name: "n", Type: descriptor.ColumnI64}}, Sequence: "n",
				},
				Sink: &descriptor.Sink{Tokens: true}, Traits: &descriptor.Traits{Replayable: true},
			},
			Source: func() sdk.Source { return new(lineSource) },
			Sink:   func() sdk.Sink { return new(lineSink) },
		})
	}
	if len(os.Args) > 1 && os.Args[1] == "table" {
		os.Args = slices.Delete(os.Args, 1, 2)
		sdk.Serve(tableConnector())
	}
	os.Exit(m.Run())
}

type lineSource struct {
	defect string
	lines  [][]byte
	next   uint64
	first  uint64 // next at Open
}

var opens int // in this process

func (s *lineSource) Open(_ context.Context, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	text, err := os.ReadFile(r.Client["file"])
	s.defect, s.lines = r.Client["defect"], bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	if opens++; len(r.Position) > 0 && s.defect != "starts over" {
		s.next = binary.LittleEndian.Uint64(r.Position)
		if s.defect == "skips after a restart" || s.defect == "skips after a crash" && opens == 1 {
			s.next++
		}
	}
	if len(r.Position) == 0 && s.defect == "forgets what was read" {
		if _, err := os.Stat(r.Client["file"] + ".read"); err == nil {
			s.next = 1
		}
		err = os.WriteFile(r.Client["file"]+".read", nil, 0o600)
	}
	s.first = s.next
	switch expired := slices.ContainsFunc(s.lines, func(line []byte) bool { return string(line) == "expired" }); {
	case expired && s.defect == "refuses after a gap":
		return sdk.SourceOpened{}, sdk.Definitive(errors.New("the position has expired"))
	case expired && s.defect == "restarts after a gap":
		return sdk.SourceOpened{Restarted: true, Detail: "the position has expired"}, nil
	}
	if s.defect == "drops the last line" {
		s.lines = s.lines[:len(s.lines)-1]
	}
	return sdk.SourceOpened{Identity: []byte("lines")}, err
}

func (s *lineSource) Read(_ context.Context, b *sdk.Batch) error {
	for rows := 0; s.next < uint64(len(s.lines)); rows++ {
		if b.Full() && (s.defect != "ignores credit" || rows > 1000) {
			return nil
		}
		s.next++
		switch line := string(s.lines[s.next-1]); {
		case line == "expired" && s.defect != "hides a gap", s.defect == "invents a gap":
			b.Gap("lines have expired", 1)
		case line == "corrupt" && s.defect == "stops at a bad line":
			return io.EOF
		}
		b.Append(s.lines[s.next-1], binary.LittleEndian.AppendUint64(nil, s.next))
		s.number(b, s.next)
	}
	return io.EOF
}

func (s *lineSource) Reject(_ context.Context, position []byte, b *sdk.Batch) error {
	line := binary.LittleEndian.Uint64(position)
	if s.defect == "redelivers another line" {
		line++
	}
	b.Append(s.lines[line-1], position)
	s.number(b, line)
	return nil
}

func (s *lineSource) number(b *sdk.Batch, line uint64) {
	switch s.defect {
	case "numbers from each open":
		line -= s.first
	case "numbers all alike":
		line = 1
	}
	b.SetInt64(0, int64(line))
}

func (*lineSource) Close() error { return nil }

type lineSink struct {
	defect string
	file   *os.File
	held   []byte

	exactlyOnce bool
	token       []byte // the last one read or committed
}

func (s *lineSink) Open(_ context.Context, r sdk.SinkRequest) (err error) {
	s.exactlyOnce = r.ExactlyOnce
	flags := os.O_CREATE | os.O_WRONLY | os.O_APPEND
	if s.defect = r.Client["defect"]; s.defect == "overwrites" {
		flags |= os.O_TRUNC
	}
	s.file, err = os.OpenFile(r.Client["file"]+".out", flags, 0o600)
	return err
}

func (s *lineSink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	for i := range p.Len() {
		line := p.Payload(i)
		switch s.defect {
		case "reorders":
			line = p.Payload(p.Len() - 1 - i)
		case "duplicates":
			line = slices.Concat(line, []byte("\n"), line)
		case "truncates":
			line = line[:min(len(line), 64<<10)]
		}
		s.held = append(append(s.held, line...), '\n')
	}
	a.AllDelivered(p)
	if s.exactlyOnce && s.defect != "writes before the commit" {
		return nil
	}
	if s.defect == "buffers" && bytes.Contains(s.held, []byte("durable")) {
		return nil
	}
	_, err := s.file.Write(s.held)
	s.held = nil
	return err
}

func (s *lineSink) Token(context.Context, []byte) ([]byte, error) {
	s.token, _ = os.ReadFile(s.file.Name() + ".token")
	return s.token, nil
}

func (s *lineSink) CommitToken(ctx context.Context, previous, next []byte) error {
	if s.defect != "caches the token" {
		_, _ = s.Token(ctx, nil)
	}
	if !bytes.Equal(s.token, previous) && s.defect != "ignores the token" {
		return sdk.ErrTokenMismatch
	}
	if len(s.held) == 0 && s.defect == "skips empty commits" {
		return nil
	}
	_, err := s.file.Write(s.held)
	if s.defect != "commits twice" {
		s.held = nil
	}
	s.token = next
	return errors.Join(err, os.WriteFile(s.file.Name()+".token", next, 0o600))
}

func (s *lineSink) Close() error { return s.file.Close() }

func TestEachDefectFailsItsCheck(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	installed, err := verify.Load(t.Context(), self, "lines")
	require.NoError(t, err)
	for _, c := range []struct {
		defect, want string
		timesOut     bool
	}{
		{defect: "none"},
		{defect: "drops the last line", want: "source.read"},
		{defect: "redelivers another line", want: "source.reject"},
		{defect: "skips after a restart", want: "source.resume"},
		{defect: "starts over", want: "source.position"},
		{defect: "skips after a crash", want: "source.crash"},
		{defect: "numbers from each open", want: "trait.sequence"},
		{defect: "numbers all alike", want: "trait.sequence"},
		{defect: "forgets what was read", want: "trait.replayable"},
		{defect: "invents a gap", want: "source.intact"},
		{defect: "stops at a bad line", want: "source.isolate"},
		{defect: "hides a gap", want: "source.gap"},
		{defect: "refuses after a gap"},
		{defect: "restarts after a gap"},
		{defect: "reorders", want: "sink.write"},
		{defect: "duplicates", want: "sink.write"},
		{defect: "truncates", want: "sink.large"},
		{defect: "skips empty commits", want: "sink.token"},
		{defect: "commits twice", want: "sink.commit"},
		{defect: "writes before the commit", want: "sink.abort"},
		{defect: "ignores the token", want: "sink.compare"},
		{defect: "caches the token", want: "sink.fence"},
		{defect: "ignores credit", want: "source.window"},
		{defect: "buffers", want: "sink.durable", timesOut: true},
		{defect: "overwrites", want: "sink.crash", timesOut: true},
	} {
		t.Run(c.defect, func(t *testing.T) {
			if testing.Short() && c.timesOut {
				t.Skip("waits for a timeout")
			}
			t.Parallel()
			file := filepath.Join(t.TempDir(), "lines")
			config := verify.Config{
				Kind: "lines", Client: verify.Options{"file": file, "defect": c.defect},
				Source: verify.Options{}, Feed: verify.Command{"tee", "-a", file},
				Corrupt: verify.Command{"sed", "-i", "$a corrupt", file},
				Expire:  verify.Command{"sed", "-i", `/-31[0-9]"/c expired`, file},
				Sink:    verify.Options{}, Read: verify.Command{"cat", file + ".out"},
			}
			timeout := 2 * time.Minute
			if c.timesOut {
				config.Source, timeout = nil, 30*time.Second
			}
			if strings.HasPrefix(c.want, "source.") {
				config.Sink = nil
			}
			host := supervise.New(supervise.Options{Connectors: map[string]supervise.Installed{"lines": installed}})
			defer host.Close(context.Background())
			report := verify.Run(t.Context(), host, config, timeout)
			var failed []string
			for _, f := range report.Findings {
				if f.Outcome == checklist.Fails || c.want == "" && f.Outcome != checklist.Holds {
					failed = append(failed, f.Check)
				}
			}
			if strings.Join(failed, " ") != c.want {
				t.Errorf("want %q to fail:\n%+v", c.want, report.Findings)
			}
		})
	}
}

func TestParseConfig(t *testing.T) {
	c, err := verify.ParseConfig([]byte("\ufeff" +
		`{"kind":"k","client":{"n":10000000,"b":true,"s":"x"},"source":{},"feed":"cat","sink":{},"read":["cat","a b"]}`))
	if err != nil || c.Client["n"] != "10000000" || c.Client["b"] != "true" || c.Client["s"] != "x" ||
		!slices.Equal(c.Feed, []string{"/bin/sh", "-c", "cat"}) || !slices.Equal(c.Read, []string{"cat", "a b"}) {
		t.Errorf("got %+v, %v", c, err)
	}
	for text, want := range map[string]string{
		`{"sink":{}}`:                    "kind is required",
		`{"kind":"k"}`:                   "source or sink",
		`{"kind":"k","source":{}}`:       "needs feed",
		`{"kind":"k","sink":{}}`:         "needs read",
		`{"kind":"k","sinks":{}}`:        `unknown field "sinks"`,
		`{"kind":"k","client":{"a":[]}}`: "option a must be",
	} {
		if _, err := verify.ParseConfig([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
