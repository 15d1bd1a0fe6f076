// SPDX-License-Identifier: Apache-2.0

package seeded

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const clusterSecret = "a cluster secret that only these tests use"

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "5") // the tests mostly wait for timeouts
	nodes.Main(m)
}

func writeSecret(t *testing.T, secret string) string {
	path := filepath.Join(t.TempDir(), "secret")
	nodes.WriteFile(t, path, []byte(secret))
	return path
}

func requireMissing(t *testing.T, path string) {
	t.Helper()
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Fatalf("%s was created", path)
	}
}

func TestWrongSettingsAreNamedAndChangeNothing(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	nodes.NoError(t, err)
	defer busy.Close()
	const seeded = "--link-listen=127.0.0.1:0 --seeds=127.0.0.1 "
	expand := strings.NewReplacer(
		"GOOD", writeSecret(t, clusterSecret), "SHORT", writeSecret(t, "hunter2"), "BUSY", busy.Addr().String())
	for _, c := range []struct{ env, flags, want string }{
		{env: "NERVIXD_LOG_LEVEL=loud", want: "NERVIXD_LOG_LEVEL: invalid"},
		{env: "NERVIXD_LOG_FORMAT=xml", want: "NERVIXD_LOG_FORMAT sets --log-format"},
		{env: "NERVIXD_FAILURE_TIMEOUT=1h", want: "NERVIXD_FAILURE_TIMEOUT sets"},
		{env: "NERVIXD_SEED=a", want: "NERVIXD_SEED: unknown variable; did you mean NERVIXD_SEEDS?"},
		{env: "NERVIXD_SESSION_ADVERTISE=a,b:x", want: `"b:x"`},
		{env: "NERVIXD_SECRETS=gone", want: "NERVIXD_SECRETS sets --secrets"},
		{env: "NERVIXD_ONNX_LIBRARY=./gone.so", want: "--onnx-library ./gone.so: no such file"},
		{flags: seeded + "--cluster-secret=GOOD --connectors=gone", want: "--connectors gone: no such file"},
		{flags: "--admin-listen=127.0.0.1:99999", want: "--admin-listen"},
		{flags: "--https-listen=BUSY", want: "--https-listen"},
		{flags: "--console-listen=BUSY", want: "--console-listen"},
		{flags: "--secrets=GOOD", want: "--secrets"},
		{flags: "--cluster-secret=GOOD", want: "used together"},
		{flags: "--cluster-secret=GOOD --seeds=127.0.0.1", want: "needs --link-listen"},
		{flags: seeded, want: "used together"},
		{flags: seeded + "--cluster-secret=SHORT", want: "32 to 4096 bytes"},
		{flags: seeded + "--cluster-secret=gone", want: "--cluster-secret: open gone"},
		{flags: seeded + "--cluster-secret=GOOD --seeds=127.0.0.1:47392", want: "twice"},
		{flags: seeded + "--cluster-secret=GOOD --seeds=a/b", want: `--seeds "a/b"`},
	} {
		o := nodes.Options{
			Data:    filepath.Join(t.TempDir(), "data"),
			Flags:   strings.Fields(expand.Replace(c.flags)),
			Command: append(strings.Fields("env "+c.env), nodes.Built().Daemon),
		}
		_, err := nodes.TryStart(t, o)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%+v: got %v", c, err)
		}
		requireMissing(t, o.Data)
	}
}

func TestAnUnwritableDataDirectoryIsNamedBeforeTheSeedsAreAsked(t *testing.T) {
	t.Parallel()
	volume := t.TempDir()
	nodes.NoError(t, os.Chmod(volume, 0o500))
	o := nodes.Options{Data: volume + "/new/data", Flags: []string{
		"--link-listen=127.0.0.1:0", "--seeds=127.0.0.1:1", "--cluster-secret", writeSecret(t, clusterSecret),
	}}
	if os.Getuid() == 0 {
		o.Command = []string{"setpriv", "--bounding-set=-dac_override", nodes.Built().Daemon}
	}
	_, err := nodes.TryStart(t, o)
	nodes.Contains(t, fmt.Sprint(err), "--data "+o.Data, "cannot write to "+volume+":")
}

func TestVariablesSetFlags(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{Command: []string{
		"env", "NERVIXD_LINK_LISTEN=127.0.0.1:0", "NERVIXD_LOG_LEVEL=warn", "NERVIXD_ADMIN_LISTEN=the flag wins",
		"NERVIXD_NODES=", "NERVIXD_STRICT=of another command", "NERVIXD_FLAGS=x", "NERVIXD_BIN=x", nodes.Built().Daemon,
	}})
	n.Stop()
	nodes.Contains(t, n.Link, "127.0.0.1:")
	nodes.Contains(t, n.Log(), "set no flag: NERVIXD_BIN\n")
	if strings.Contains(n.Log(), "level=INFO") {
		t.Error("NERVIXD_LOG_LEVEL had no effect")
	}
}

func TestMissingPathsThatOnlyWarn(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	n := nodes.Start(t, nodes.Options{
		Data:    data,
		Flags:   []string{"--connectors=gone"}, // as version 0.3 allows
		Command: []string{"env", "NERVIXD_SECRETS=" + data + "/secrets", nodes.Built().Daemon},
	})
	n.Stop()
	nodes.Contains(t, n.Log(), "warning: --connectors gone", "warning: --secrets")
}

func TestVariablesSetFlagsOfTheClient(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	dir := t.TempDir()
	for _, c := range []struct {
		variable, arguments string
		code                int
		want                string
	}{
		{"NERVIX_COMMAND=CREATE DOMAIN d; USE d; CREATE SCHEMA s (a I64, b I64)", "", 0, ""},
		{"NERVIX_DOMAIN=d", "-c|SHOW CREATE SCHEMA s", 0, "b I64"},
		{"NERVIX_FILE=gone", "-c|LIST DOMAINS", 0, "d pace="},
		{"NERVIX_FORMAT=xml", "status", 2, "NERVIX_FORMAT sets --format"},
		{"NERVIX_DOMAN=d", "status", 2, "did you mean NERVIX_DOMAIN?"},
		{"NERVIX_OUTPUT=b.tar", "backup|cluster", 2, "the variable for --output is NERVIX_BACKUP_OUTPUT"},
		{"NERVIX_BACKUP_OUTPUT=b.tar", "backup|cluster", 0, ""},
		{"NERVIX_BACKUP_EVERY=1h", "backup|verify|b.tar", 0, ""},
	} {
		command := nodes.NervixCommand(t, nil, strings.FieldsFunc(c.arguments, func(r rune) bool { return r == '|' })...)
		command.Env = []string{"NERVIX_CONTEXT=" + filepath.Join(n.Data, "context.json"), c.variable}
		done := nodes.RunCommand(t, dir, command)
		if done.Code != c.code || !strings.Contains(done.Stdout+done.Stderr, c.want) {
			t.Errorf("%+v: got %+v", c, done)
		}
	}
}

func TestRunAndSQLServeHealthAndMetrics(t *testing.T) {
	t.Parallel()
	const query = "CREATE TABLE numbers (n BIGINT) FROM FILE 'in.ndjson' FOLLOW DECODE JSON; SELECT * FROM numbers"
	address := regexp.MustCompile(`admin=(\S+)\n`)
	for _, arguments := range [][]string{{"run", "p.nspl"}, {"sql", query}} {
		t.Run(arguments[0], func(t *testing.T) {
			w := nodes.NewWorkspace(t)
			w.Write("p.nspl", counter)
			w.Write("in.ndjson", nodes.Numbered(1, 7))
			var log nodes.Output
			flags := []string{"--admin-listen=127.0.0.1:0", "--log-level=info"}
			command := exec.CommandContext(t.Context(), nodes.Built().Daemon, slices.Concat(arguments, flags)...)
			command.Dir, command.Stderr = w.Dir, &log
			nodes.NoError(t, command.Start())
			nodes.Eventually(t, "the address is printed", func() bool { return address.MatchString(log.String()) })

			n := &nodes.Node{Admin: address.FindStringSubmatch(log.String())[1]}
			for path, want := range map[string]string{"/livez": "^ok", "/readyz": "^ok", "/metrics": `numbers.*\} 7\n`} {
				nodes.Poll(t, path+" matches "+want, func() bool {
					_, page := n.TryGet(path)
					return regexp.MustCompile(want).MatchString(page)
				})
			}
			nodes.NoError(t, command.Process.Signal(syscall.SIGTERM))
			nodes.NoError(t, command.Wait())
			nodes.Contains(t, log.String(), "level=INFO")
		})
	}
}
