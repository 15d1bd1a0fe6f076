// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

func contextOf(n *nodes.Node) string { return filepath.Join(n.Data, "context.json") }

func TestScripts(t *testing.T) {
	shared := nodes.Start(t, nodes.Options{})
	t.Cleanup(shared.Stop)
	programs := filepath.Dir(nodes.Built().Daemon) + string(os.PathListSeparator) + filepath.Dir(nodes.Must(nodes.CLI()))
	guests, err := filepath.Abs("../../../wasm/guest/testdata")
	nodes.NoError(t, err)
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(e *testscript.Env) error {
			e.Setenv("PATH", programs+string(os.PathListSeparator)+e.Getenv("PATH"))
			e.Setenv("HOME", filepath.Join(e.WorkDir, "home"))
			e.Setenv("NERVIX_CONTEXT", contextOf(shared))
			e.Setenv("SHARED", contextOf(shared))
			e.Setenv("REFERENCE", client.NewReference())
			e.Setenv("ROOT", shared.Root)
			e.Setenv("GUESTS", guests)
			e.Values[scriptKey{}] = script{e.T().(testing.TB), map[string]*nodes.Node{}}
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits": exits, "lines": lines, "value": value, "hides": hides, "node": node, "stopnode": stopNode, "password": password, "mix": mix,
			"edit": edit, "until": until,
		},
		RequireUniqueNames: true,
	})
}

// script is the state of one script, stored under scriptKey.
type script struct {
	t     testing.TB
	nodes map[string]*nodes.Node
}

type scriptKey struct{}

func own(ts *testscript.TestScript) script { return ts.Value(scriptKey{}).(script) }

func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARGS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	err = ts.Exec(args[1], args[2:]...)
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// line is the object of the interface. Pointers tell a missing member from an empty one.
type line struct {
	Statement      *int            `json:"statement"`
	Disposition    *string         `json:"disposition"`
	Reference      *string         `json:"reference"`
	AlreadyExisted *bool           `json:"already_existed"`
	Text           *string         `json:"text"`
	Data           json.RawMessage `json:"data"`
	Diagnostics    *[]diagnostic   `json:"diagnostics"`
}

type diagnostic struct {
	Stage, Code, Message, Hint   *string
	Offset, Length, Line, Column *int
}

func lines(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: lines N")
	}
	output := ts.ReadFile("stdout")
	all := strings.SplitAfter(output, "\n")
	if all[len(all)-1] != "" {
		ts.Fatalf("the last line has no end")
	}
	all = all[:len(all)-1]
	if want, err := strconv.Atoi(args[0]); err != nil || len(all) != want {
		ts.Fatalf("%d lines, want %s", len(all), args[0])
	}
	for _, text := range all {
		if why := judge(text); why != "" {
			ts.Fatalf("%s: %s", why, text)
		}
	}
}

// judge tells what is wrong with a line of jsonl.
func judge(text string) string {
	var l line
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&l); err != nil {
		return err.Error()
	}
	if _, err := d.Token(); err != io.EOF {
		return "more than one value"
	}
	switch {
	case l.Statement == nil, l.Disposition == nil, l.Reference == nil, l.AlreadyExisted == nil, l.Text == nil, l.Data == nil, l.Diagnostics == nil:
		return "a member is missing"
	case *l.Disposition != "completed" && *l.Disposition != "failed" && *l.Disposition != "unknown":
		return "the disposition"
	case !bytes.Equal(l.Data, []byte("null")) && l.Data[0] != '{' && l.Data[0] != '[': // LIST DOMAINS is a list
		return "data is neither an object, a list nor null"
	case (*l.Disposition == "completed") != (len(*l.Diagnostics) == 0):
		return "diagnostics do not fit the disposition"
	}
	for _, d := range *l.Diagnostics {
		if d.Stage == nil || d.Code == nil || d.Message == nil || d.Hint == nil || d.Offset == nil || d.Length == nil || d.Line == nil || d.Column == nil {
			return "a member of a diagnostic is missing"
		}
		if *d.Stage == "" || *d.Code == "" || *d.Message == "" || *d.Offset < 0 || *d.Length < 0 || *d.Line < 1 || *d.Column < 1 {
			return "a member of a diagnostic is empty"
		}
	}
	return ""
}

func value(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: value LINE PATH WANT")
	}
	number, err := strconv.Atoi(args[0])
	ts.Check(err)
	all := strings.Split(ts.ReadFile("stdout"), "\n")
	if number > len(all)-1 {
		ts.Fatalf("there are only %d lines", len(all)-1)
	}
	d := json.NewDecoder(strings.NewReader(all[number-1]))
	d.UseNumber()
	var at any
	ts.Check(d.Decode(&at))
	for _, step := range strings.Split(args[1], ".") {
		switch one := at.(type) {
		case map[string]any:
			at = one[step]
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i >= len(one) {
				ts.Fatalf("%s: there is no element %s of %d", args[1], step, len(one))
			}
			at = one[i]
		default:
			ts.Fatalf("%s: nothing to take %s from", args[1], step)
		}
	}
	got, isText := at.(string)
	if !isText {
		text, err := json.Marshal(at)
		ts.Check(err)
		got = string(text)
	}
	if got != args[2] {
		ts.Fatalf("line %d, %s is %s, want %s", number, args[1], got, args[2])
	}
}

func hides(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: hides TEXT")
	}
	for _, stream := range []string{"stdout", "stderr"} {
		if strings.Contains(ts.ReadFile(stream), args[0]) {
			ts.Fatalf("%s holds the text", stream)
		}
	}
}

func node(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 {
		ts.Fatalf("usage: node NAME [FLAGS...]")
	}
	d, err := nodes.TryStart(own(ts).t, nodes.Options{Data: ts.MkAbs(args[0]), Root: ts.MkAbs("."), Flags: args[1:]})
	ts.Check(err)
	ts.Defer(d.Kill)
	own(ts).nodes[args[0]] = d
	ts.Setenv("NERVIX_CONTEXT", contextOf(d))
}

func stopNode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 || own(ts).nodes[args[0]] == nil {
		ts.Fatalf("usage: stopnode NAME")
	}
	own(ts).nodes[args[0]].Stop()
}

func password(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: password FILE NEW")
	}
	c := readContext(ts, args[0])
	c["password"] = args[1]
	writeContext(ts, args[0], c)
}

func mix(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: mix FILE FILE NEW")
	}
	c := readContext(ts, args[0])
	c["ca_pem"] = readContext(ts, args[1])["ca_pem"]
	writeContext(ts, args[2], c)
}

func readContext(ts *testscript.TestScript, path string) (c map[string]any) {
	ts.Check(json.Unmarshal([]byte(ts.ReadFile(path)), &c))
	return c
}

func writeContext(ts *testscript.TestScript, path string, c map[string]any) {
	content, err := json.Marshal(c)
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(path), content, 0o600))
}

func edit(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 || !strings.Contains(ts.ReadFile(args[0]), args[1]) {
		ts.Fatalf("usage: edit FILE OLD NEW, with OLD in the file")
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.ReplaceAll(ts.ReadFile(args[0]), args[1], args[2])), 0o644))
}

func until(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: until TEXT PROGRAM ARGS...")
	}
	for end := time.Now().Add(time.Minute); ts.Exec(args[1], args[2:]...) != nil || !strings.Contains(ts.ReadFile("stdout"), args[0]); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			ts.Fatalf("the text did not come")
		}
	}
}
