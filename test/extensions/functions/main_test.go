// SPDX-License-Identifier: Apache-2.0

// Package functions tests user-defined functions and inferencers. The tests of WASM functions need clang
// and wasm-ld, and those of inferencers `make onnx onnx-models`.
package functions

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

func command(t testing.TB, dir, name string, arguments ...string) {
	t.Helper()
	nodes.RunCommand(t, dir, exec.Command(name, arguments...)).Must(t)
}

// cli runs nervix and returns all that it printed.
func cli(t *testing.T, dir string, arguments ...string) (code int, output string) {
	t.Helper()
	done := nodes.Nervix(t, nil, dir, arguments...)
	return done.Code, done.Stdout + done.Stderr
}

// compileC builds a guest and returns the path of its module, which is alone in its directory.
func compileC(t testing.TB, source string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("compiles a module")
	}
	for _, tool := range []string{"clang", "wasm-ld"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(tool, "is not installed")
		}
	}
	object, module := filepath.Join(t.TempDir(), "f.o"), filepath.Join(t.TempDir(), "f.wasm")
	command(t, ".", "clang", "--target=wasm32", "-std=c11", "-O2", "-mbulk-memory", "-ffreestanding", "-nostdlib", "-c", source, "-o", object)
	command(t, ".", "wasm-ld", "--no-entry", "--stack-first", "-z", "stack-size=32768", "--strip-all", object, "-o", module)
	return module
}

// run executes a program over in.ndjson with `nervixd run`, and returns its directory and log.
func run(t *testing.T, program, input string) (dir, log string) {
	t.Helper()
	dir = t.TempDir()
	nodes.WriteFile(t, dir+"/p.nspl", []byte("CREATE DOMAIN d;\nUSE d;\n"+program+"\nSTART;\n"))
	nodes.WriteFile(t, dir+"/in.ndjson", []byte(input))
	done := nodes.Run(t, dir, "run", "p.nspl")
	done.Must(t)
	return dir, done.Stderr
}

func lines(t testing.TB, path string) []string {
	return strings.FieldsFunc(string(nodes.ReadFile(t, path)), func(r rune) bool { return r == '\n' })
}

// pipeline surrounds an operator that reads the relay src, and writes dst and the error relay bad.
func pipeline(input, output, operator string) string {
	return "CREATE SCHEMA input (id I64, " + input + ");\nCREATE SCHEMA output (id I64, " + output + `);
CREATE SCHEMA problem (id I64, why STRING);
CREATE RELAY src SCHEMA input UNBRANCHED;
CREATE RELAY dst SCHEMA output UNBRANCHED;
CREATE RELAY bad SCHEMA problem UNBRANCHED;
CREATE INGESTOR reader FROM FILE 'in.ndjson' DECODE JSON TO src;
CREATE EMITTER good FROM dst TO FILE 'good.ndjson' ENCODE JSON;
CREATE EMITTER failed FROM bad TO FILE 'bad.ndjson' ENCODE JSON;
` + operator + " ON MESSAGE ERROR SEND TO bad SET id = input.id, why = error.message;\n"
}

// serve starts a node with a domain d, and uploads a directory as version 1 of the resource r.
func serve(t *testing.T, directory string, o nodes.Options) (*nodes.Node, *nodes.Session) {
	t.Helper()
	o.Data, o.Root = t.TempDir()+"/data", cmp.Or(o.Root, t.TempDir())
	n := nodes.Start(t, o)
	s := n.Dial()
	s.CreateDomain("d")
	s.Do("CREATE RESOURCE r;")
	upload(t, n, directory)
	return n, s
}

func upload(t *testing.T, n *nodes.Node, directory string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "upload.nspl")
	nodes.WriteFile(t, file, []byte("USE d;\nUPLOAD RESOURCE r VERSION '"+directory+"';\n"))
	if code, output := cli(t, ".", "--context", n.Data+"/context.json", "--file", file); code != 0 {
		t.Fatal(output)
	}
}

// onnxDir returns the directory that `make onnx-models` filled.
func onnxDir(t testing.TB) string {
	t.Helper()
	bin := os.Getenv("NERVIX_PROGRAMS")
	for _, file := range []string{"connectors/nervix-onnx", "onnx/ready"} {
		if _, err := os.Stat(filepath.Join(bin, file)); err != nil && os.Getenv("NERVIX_ONNX") == "required" {
			t.Fatal(err)
		} else if err != nil || testing.Short() {
			t.Skip("run make onnx-test")
		}
	}
	return filepath.Join(bin, "onnx")
}
