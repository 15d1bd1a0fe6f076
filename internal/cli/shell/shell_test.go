// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/complete"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestInputEnds(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, "-- note": true, "exit": true, "LIST DOMAINS": true, "LIST DOMAINS; -- note": true, "LIST\nDOMAINS;": true,
		"LIST": false, "LIST -- note;": false, "LIST\nDOMAINS": false, "LIST\nDOMAINS\n": true, "LIST\n\n": false,
		"LIST DOMAINS; LIST": false, "LIST NOTHING": true, "CREATE SCHEMA s (": false, "CREATE SCHEMA s (a I64,": false,
		"CREATE SCHEMA s (\na WRONG,": false, "LOOKUP $$a;": false, "LOOKUP $$a;\nb$$;": true, "USE\n'open;": true,
	} {
		if inputEnds(text) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}

func TestHistory(t *testing.T) {
	path := historyPath(func(name string) string { return map[string]string{"XDG_STATE_HOME": t.TempDir()}[name] })
	kept := []string{"LOOKUP m KEY 'https://example.com' -- ann@example.com", "CREATE SCHEMA s (\n  user STRING\n);", `LOOKUP m KEY 'a\n\\'`}
	h := openHistory(path, t.Errorf)
	for _, text := range slices.Concat(kept, kept[2:], []string{
		"CREATE USER a WITH PASSWORD 'x'", "alter user a with pasword 'x'", "CRATE USER a 'x'",
		"CREATE CLIENT c TYPE HTTP CONFIG {'authorization' = 'x'}", "CREATE CLIENT c TYPE HTTP CONFG {'authorization' = 'x'}",
		"CREATE INGESTOR i FROM PLUGIN p OPTIONS 'x'", "CREATE ENDPOINT e ON v PATH '/' TYPE HTTP WITH TOKEN 'x'",
		"CREATE EMITTER e FROM r TO HTTP 'https://ann:x/y@example.com/rows' ENCODE JSON",
	}) {
		h.add(text)
	}
	if got := openHistory(path, t.Errorf).entries; !slices.Equal(got, kept) || h.Len() != len(kept)+8 {
		t.Errorf("saved %q of %d", got, h.Len())
	}

	require.NoError(t, os.WriteFile(path, []byte("old\n"+strings.Repeat("a\x1b\n", maxHistory)), 0o600))
	h = openHistory(path, t.Errorf)
	if text, _ := os.ReadFile(path); h.Len() != maxHistory || strings.Contains(h.entries[0], "\x1b") || text[0] != 'a' {
		t.Errorf("%d entries, the first %q", h.Len(), h.entries[0])
	}

	notes := 0
	h = openHistory(path+"/below-a-file", func(string, ...any) { notes++ })
	h.add("a")
	h.add("b")
	if notes != 1 || h.Len() != 2 {
		t.Errorf("%d notes and %d entries without a file", notes, h.Len())
	}
}

func TestTables(t *testing.T) {
	got := renderTables(`{"relay":"r","replicas":[],"entries":[
		{"key":{"k":"日本"},"payload":{"n":9007199254740993,"key":"a\nb"}},
		{"key":{"k":"\u001b"},"payload":{"n":-1,"tags":["x","y"]}}],"omitted":0}`, 80)
	const want = `relay: r
replicas: -

entries:
key                      n  key       tags
--------  ----------------  --------  ----
k=日本    9007199254740993  a\u000ab  -
k=\u001b                -1  -         x, y

omitted: 0`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := renderTables(`{"ingestors":[]}`, 80); got != "(0 rows)" {
		t.Error(got)
	}
	const wide = `[{"id":"x","aa":1,"bb":2,"cc":3}]`
	if got := renderTables(wide, 10); got != "id  aa  bb\n--  --  --\nx    1   2\n\nid  cc\n--  --\nx    3\n(1 row)" {
		t.Errorf("in 10 columns:\n%s", got)
	}
}

func TestCommonEdit(t *testing.T) {
	for _, c := range []struct{ text, labels, want string }{
		{"pu", "purchases", "purchases "}, {"pu", "purchases purple", "pur"}, {"pur", "purchases purple", ""}, {"a", "aé aè", ""},
	} {
		var candidates []complete.Candidate
		for _, label := range strings.Fields(c.labels) {
			candidates = append(candidates, complete.Candidate{Edit: complete.Edit{Length: len(c.text), Text: label}})
		}
		if edit, ok := commonEdit(c.text, len(c.text), candidates); ok != (c.want != "") || ok && edit.Text != c.want {
			t.Errorf("%+v: %+v %t", c, edit, ok)
		}
	}
}

func TestTopologyEvents(t *testing.T) {
	// req: X-291 half: topology events
	var last facts
	for i, step := range []struct{ status, want string }{
		{status: `{"leader":"n1","nodes":[{"node":"n1","state":"up"},{"node":"n2","state":"up"}]}`},
		{`{"leader":"n1","nodes":[{"node":"n1","state":"up"},{"node":"n2","state":"up","cordoned":true}],
			"shards":[{"domain":"d","shard":1,"owner":"n1"}],"warnings":["links take 80 ms"]}`,
			"topology node n2 is up, cordoned; server WARN: links take 80 ms"},
		{`{"leader":null,"nodes":[{"node":"n1","state":"unavailable"},{"node":"n3","state":"joining"}],
			"shards":[{"domain":"d","shard":1,"owner":"n3"}],"warnings":["links take 115 ms"]}`,
			"topology the leader is unknown; topology node n1 is unavailable; topology node n3 is joining; " +
				"topology shard 1 of domain d has moved to n3; topology node n2 has left the cluster"},
	} {
		var status clusterStatus
		require.NoError(t, json.Unmarshal([]byte(step.status), &status))
		next := status.facts()
		if got := strings.Join(last.diff(next), "; "); i > 0 && got != step.want || len(next.diff(next)) > 0 {
			t.Errorf("step %d: %s", i, got)
		}
		last = next
	}
}
