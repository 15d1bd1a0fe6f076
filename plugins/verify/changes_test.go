// SPDX-License-Identifier: Apache-2.0

package verify_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/checklist"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/plugins/verify"
	"github.com/nervix-go/nervix/test/kit/require"
)

func tableConnector() sdk.Connector {
	var options []descriptor.Option
	for _, name := range []string{"file", "defect", "on_conflict", "conflict_columns"} {
		options = append(options, descriptor.Option{Name: name, Type: descriptor.TypeString})
	}
	return sdk.Connector{
		Descriptor: descriptor.Descriptor{
			Kind: "table", Protocol: descriptor.Range{Min: 1, Max: 1}, Sink: &descriptor.Sink{Options: options, AnyValues: true},
			Traits: &descriptor.Traits{Changes: descriptor.ChangesUpserted, FencesWrites: true, SystemName: "Table"},
		},
		Sink: func() sdk.Sink { return new(tableSink) },
	}
}

// tableSink keeps its rows in a file, as a JSON array of keys and payloads.
type tableSink struct {
	request sdk.SinkRequest
	rows    [][2]string
}

func (s *tableSink) Open(_ context.Context, r sdk.SinkRequest) error {
	s.request = r
	if text, err := os.ReadFile(r.Options["file"]); err == nil {
		return json.Unmarshal(text, &s.rows)
	}
	return nil
}

func (s *tableSink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	r, defect := s.request, s.request.Options["defect"]
	for i := range p.Len() {
		row := [2]string{"", strings.Clone(p.Value(r.ValueIndex("payload")).ValueStr(i))}
		if r.Options["conflict_columns"] != `["id"]` {
			s.rows = append(s.rows, row)
			continue
		}
		row[0] = strings.Clone(p.Value(r.ValueIndex("id")).ValueStr(i))
		deletes := p.Value(r.ValueIndex(descriptor.DeletedValue)).(*array.Boolean).Value(i)
		if deletes && defect != "skips deletes" || !deletes && defect != "ignores the key" {
			s.rows = slices.DeleteFunc(s.rows, func(old [2]string) bool { return old[0] == row[0] })
		}
		if !deletes || defect == "upserts deletes" {
			s.rows = append(s.rows, row)
		}
	}
	a.AllDelivered(p)
	text, _ := json.Marshal(s.rows)
	return os.WriteFile(r.Options["file"], text, 0o600)
}

func (*tableSink) Close() error { return nil }

func TestDeclaredTraitsAreCheckedOrListed(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	installed, err := verify.Load(t.Context(), self, "table")
	require.NoError(t, err)
	for _, c := range []struct {
		defect, key string
		outcome     checklist.Outcome
		detail      string
	}{
		{"none", "id", checklist.Holds, ""},
		{"none", "", checklist.NotApplicable, "unchecked"},
		{"ignores the key", "id", checklist.Fails, "keeps its old value"},
		{"skips deletes", "id", checklist.Fails, "deleted row is still there"},
		{"upserts deletes", "id", checklist.Fails, "delete was written as a row"},
	} {
		t.Run(c.defect, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "table")
			host := supervise.New(supervise.Options{Connectors: map[string]supervise.Installed{"table": installed}})
			defer host.Close(context.Background())
			config := verify.Config{
				Kind: "table", Sink: verify.Options{"file": file, "defect": c.defect}, Key: c.key, Read: verify.Command{"cat", file},
			}
			var traits []checklist.Finding
			for _, f := range verify.Run(t.Context(), host, config, 2*time.Minute).Findings {
				if strings.HasPrefix(f.Check, "trait.") {
					traits = append(traits, f)
				}
			}
			if len(traits) != 2 || traits[0].Outcome != c.outcome || !strings.Contains(traits[0].Detail, c.detail) ||
				traits[1].Check != "trait.fences_writes" || traits[1].Outcome != checklist.NotApplicable {
				t.Errorf("got %+v", traits)
			}
		})
	}
}
