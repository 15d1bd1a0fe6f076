// SPDX-License-Identifier: Apache-2.0

// Package servers starts real brokers, databases and object stores for tests, through tools/servers.sh.
// A test binary has one server of each kind, which starts on first use.
//
// Tests that need a server skip under -short. They also skip if it is not installed, unless
// NERVIX_SERVERS=required is set, as `make test-all` does.
package servers

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Server is a running server. Tests share it, so each uses topics or tables of its own, and a test
// that calls Kill must not be parallel.
type Server struct {
	// Addr is the plaintext host:port.
	Addr string
	// CA is the PEM file that verifies the server's certificate.
	CA string
	// Key is the private key of CA. With it, CA is also a client certificate: for Kafka at
	// MutualTLSAddr, and for the PostgreSQL user localhost.
	Key, MutualTLSAddr string
	// RestrictedAddr is Kafka's SASL_PLAINTEXT listener. Its PLAIN user `restricted` has Password, and
	// needs ACLs.
	RestrictedAddr string
	// TLSAddr is the TLS listener, which accepts User and Password (Kafka: by PLAIN and SCRAM). For S3
	// they are the access key and its secret. PostgreSQL serves TLS at Addr.
	TLSAddr, User, Password string
	// URL connects to PostgreSQL as a superuser; other users need a password. Psql is the path of psql.
	// For S3, URL is the plaintext endpoint.
	URL, Psql string
	// Catalog is the URL of the S3 server's Iceberg REST catalog, which requires SigV4.
	Catalog string

	kind, dir string
	mu        sync.Mutex // serializes Kill and Start
	running   bool
}

var (
	mu      sync.Mutex
	started = map[string]*Server{}
)

// Main is nodes.Main for packages that use servers. It stops them after the tests.
func Main(m *testing.M) {
	code := nodes.Test(m)
	for _, s := range started {
		if _, err := script("stop", s.dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
		os.RemoveAll(s.dir)
	}
	os.Exit(code)
}

// Kafka returns the broker. It does not create topics on demand.
func Kafka(t testing.TB) *Server { return shared(t, "kafka") }

// Postgres returns the PostgreSQL server.
func Postgres(t testing.TB) *Server { return shared(t, "postgres") }

// MongoDB returns a member of the replica set "test", which the caller must initiate.
func MongoDB(t testing.TB) *Server { return shared(t, "mongodb") }

// Prometheus returns a server that scrapes itself every second as job "prometheus" and accepts remote
// writes. TLSAddr is a second server with its own data, which requires User and Password.
func Prometheus(t testing.TB) *Server { return shared(t, "prometheus") }

// S3 returns a SeaweedFS server without buckets.
func S3(t testing.TB) *Server { return shared(t, "s3") }

// NATS returns a server with JetStream.
func NATS(t testing.TB) *Server { return shared(t, "nats") }

// Mosquitto returns an MQTT broker. It saves its messages once a second, so Kill can lose the latest.
func Mosquitto(t testing.TB) *Server { return shared(t, "mosquitto") }

// Redis returns a server with an append-only file.
func Redis(t testing.TB) *Server { return shared(t, "redis") }

// RabbitMQ returns a broker, which requires User and Password on both listeners.
func RabbitMQ(t testing.TB) *Server { return shared(t, "rabbitmq") }

// Program returns the path of a client: promtool, mosquitto_pub, mosquitto_sub or redis-cli.
func Program(t testing.TB, name string) string { return require(t, name) }

// Python returns an interpreter with the packages of tools/servers-requirements.txt.
func Python(t testing.TB) string { return require(t, "python") }

// PID returns the id of the running server's main process.
func (s *Server) PID(t testing.TB) int {
	text := nodes.ReadFile(t, filepath.Join(s.dir, s.kind+".pid"))
	return nodes.Must(strconv.Atoi(strings.TrimSpace(string(text))))
}

// Kill ends the server with SIGKILL. If the test does not restart it, the next one that asks for it does.
func (s *Server) Kill(t testing.TB) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := script("kill", s.dir, s.kind); err != nil {
		t.Fatal(err)
	}
	s.running = false
}

// Start restarts the server with its data and ports, and waits until it accepts connections.
func (s *Server) Start(t testing.TB) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running {
		return
	}
	out, err := script("start", s.dir, s.kind)
	if err != nil {
		_, _ = script("kill", s.dir, s.kind)
		t.Fatal(err)
	}
	if s.running = true; s.Addr != "" {
		return
	}
	fields := map[string]*string{
		"ADDR": &s.Addr, "CA": &s.CA, "TLS_ADDR": &s.TLSAddr, "USER": &s.User, "PASSWORD": &s.Password,
		"URL": &s.URL, "PSQL": &s.Psql, "KEY": &s.Key, "MUTUAL_TLS_ADDR": &s.MutualTLSAddr, "CATALOG": &s.Catalog,
		"RESTRICTED_ADDR": &s.RestrictedAddr,
	}
	for line := range strings.SplitSeq(out, "\n") {
		name, value, _ := strings.Cut(line, "=")
		*fields[name] = value
	}
}

func shared(t testing.TB, kind string) *Server {
	t.Helper()
	require(t, kind)
	s, err := lookup(kind)
	if err != nil {
		t.Fatal(err)
	}
	s.Start(t)
	return s
}

func lookup(kind string) (*Server, error) {
	mu.Lock()
	defer mu.Unlock()
	if started[kind] == nil {
		dir, err := os.MkdirTemp("", "nervix-"+kind+"-")
		if err != nil {
			return nil, err
		}
		started[kind] = &Server{kind: kind, dir: dir}
	}
	return started[kind], nil
}

// require returns where kind is installed, or skips the test.
func require(t testing.TB, kind string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("needs " + kind)
	}
	path, err := script("check", kind)
	if err != nil && os.Getenv("NERVIX_SERVERS") == "required" {
		t.Fatal(err)
	} else if err != nil {
		t.Skip(err)
	}
	return path
}

// scriptPath is found from the package directory, in which a test binary starts.
var scriptPath = func() string {
	dir, _ := os.Getwd()
	for ; len(dir) > 1; dir = filepath.Dir(dir) {
		path := filepath.Join(dir, "tools", "servers.sh")
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return "tools/servers.sh"
}()

func script(arguments ...string) (string, error) {
	var stderr bytes.Buffer
	c := exec.Command(scriptPath, arguments...)
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("servers.sh %s: %w: %s", strings.Join(arguments, " "), err, stderr.Bytes())
	}
	return strings.TrimSpace(string(out)), nil
}
