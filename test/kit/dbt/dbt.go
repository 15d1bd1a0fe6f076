// SPDX-License-Identifier: Apache-2.0

// Package dbt runs the real dbt for tests.
package dbt

import (
	_ "embed"
	"encoding/json"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

var (
	//go:embed run_dbt.py
	runner string
	//go:embed profiles.yml
	profiles string
)

// A Project is a copy of a directory in testdata, with the process that runs dbt in it.
type Project struct {
	t         *testing.T
	dir       string
	requests  *json.Encoder
	responses *json.Decoder
}

// Open copies a project, and adds the profile "shop". The process ends with the test.
func Open(t *testing.T, source string) *Project {
	dir := t.TempDir()
	nodes.NoError(t, os.CopyFS(dir, os.DirFS(source)))
	c := exec.CommandContext(t.Context(), servers.Program(t, "dbt"), "-c", runner)
	c.Dir, c.Stderr = dir, os.Stderr
	c.Env = []string{"HOME=" + dir, "DO_NOT_TRACK=1", "DBT_SEND_ANONYMOUS_USAGE_STATS=false"}
	input := nodes.Must(c.StdinPipe())
	c.Cancel = input.Close
	p := &Project{t, dir, json.NewEncoder(input), json.NewDecoder(nodes.Must(c.StdoutPipe()))}
	nodes.NoError(t, c.Start())
	t.Cleanup(func() { _ = c.Wait() })
	p.Write("profiles.yml", profiles)
	return p
}

// Run runs a command that must succeed on the database at a URL.
// It returns a line for each seed, model and test.
func (p *Project) Run(database string, args ...string) string {
	p.t.Helper()
	address := nodes.Must(url.Parse(database))
	password, _ := address.User.Password()
	nodes.NoError(p.t, p.requests.Encode(map[string]any{"args": args, "env": map[string]string{
		"PGHOST": address.Hostname(), "PGPORT": address.Port(), "PGDATABASE": address.Path[1:],
		"PGUSER": address.User.Username(), "PGPASSWORD": password,
	}}))
	var response struct {
		Success bool
		Error   string
		Results []string
	}
	nodes.NoError(p.t, p.responses.Decode(&response))
	results := strings.Join(response.Results, "\n")
	if !response.Success {
		p.t.Fatalf("dbt %s: %s\n%s", args, response.Error, results)
	}
	return results
}

// Write creates or replaces a file of the project.
func (p *Project) Write(name, text string) {
	nodes.WriteFile(p.t, filepath.Join(p.dir, name), []byte(text))
}

// AddStreamingView adds the manual's materialization streaming_view. The test must be three
// directories below the repository's root.
func (p *Project) AddStreamingView() {
	manual := nodes.Must(os.ReadFile("../../../docs/how-to/use-dbt.md"))
	p.Write("macros/streaming_view.sql", string(regexp.MustCompile(`(?s)\{% materialization.*%\}`).Find(manual)))
}
