// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"bytes"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// backupBucket is a bucket, and the whole environment of the commands that use it.
type backupBucket struct {
	*store
	client      *minio.Client
	prefix      string
	environment []string
}

func newBackupBucket(t *testing.T) *backupBucket {
	s := newStore(t)
	return &backupBucket{s, s.create(), "s3://" + s.bucket + "/ü 1%/", []string{
		"AWS_ENDPOINT_URL=" + s.URL, "AWS_ACCESS_KEY_ID=" + copier, "AWS_SECRET_ACCESS_KEY=" + s.Password,
		"AWS_EC2_METADATA_DISABLED=true",
	}}
}

func (b *backupBucket) nervix(n *nodes.Node, arguments ...string) *exec.Cmd {
	c := nodes.NervixCommand(b.t, nil, arguments...)
	c.Env = append([]string{"NERVIX_CONTEXT=" + filepath.Join(n.Data, "context.json")}, b.environment...)
	return c
}

// schedule starts backups beside a node. It returns their output, and a function that stops them.
func (b *backupBucket) schedule(n *nodes.Node, interval string, flags ...string) (*nodes.Output, func()) {
	c := b.nervix(n, "backup", "cluster", "--output", b.prefix, "--every", interval)
	c.Args = append(c.Args, flags...)
	output := new(nodes.Output)
	c.Stdout, c.Stderr = output, output
	nodes.NoError(b.t, c.Start())
	stop := func() {
		if c.ProcessState != nil {
			return
		}
		_ = c.Process.Signal(syscall.SIGTERM) // Wait reports an early exit
		if err := c.Wait(); err != nil || b.t.Failed() {
			b.t.Errorf("the schedule of %s: %v\n%s", n.Name, err, output)
		}
	}
	b.t.Cleanup(stop)
	return output, stop
}

func (b *backupBucket) await(output *nodes.Output, text string, count int) {
	b.t.Helper()
	nodes.Poll(b.t, "the schedule prints "+text, func() bool { return strings.Count(output.String(), text) >= count })
}

// archives returns the URLs of all objects, oldest first.
func (b *backupBucket) archives() (urls []string) {
	for o := range b.client.ListObjectsIter(b.t.Context(), b.bucket, minio.ListObjectsOptions{Recursive: true}) {
		nodes.NoError(b.t, o.Err)
		urls = append(urls, "s3://"+b.bucket+"/"+o.Key)
	}
	return urls
}

func TestBackupScheduleFollowsTheLeaderAndRestoresElsewhere(t *testing.T) {
	b := newBackupBucket(t)
	t.Parallel()
	old := nodes.NewWorkspace(t)
	old.Write("in", rows(1, 10))
	c := nodes.StartCluster(t, 3, nodes.Options{Root: old.Dir, Flags: []string{"--failure-timeout", "3s"}})
	old.Node = c.Nodes[0]
	old.Apply(`CREATE DOMAIN d; USE d;
		CREATE TABLE items (n BIGINT) FROM FILE 'in' FOLLOW DECODE JSON;
		CREATE VIEW total AS SELECT SUM(n) + 7000 AS n FROM items; START;`)
	old.AwaitResponse("d", "SELECT * FROM total", "7055")
	c.AwaitReplicas()

	leader := c.Leader()
	followers := map[string]*nodes.Output{}
	var stops []func()
	for _, n := range c.Others(leader) {
		output, stop := b.schedule(n, "1s")
		b.await(output, "is not the leader", 1)
		followers[n.Name] = output
		stops = append(stops, stop)
	}
	nodes.Equal(t, len(b.archives()), 0)
	misspelled, stop := b.schedule(c.Others(leader)[0], "1s", "--output", "s3://no-such-bucket/")
	b.await(misspelled, "no-such-bucket", 1)
	stop()
	for _, backups := range []int{1, 0} { // after a restart, the archive is recent enough
		output, stop := b.schedule(leader, "1h")
		b.await(output, "the next backup is due", 1)
		stop()
		nodes.Equal(t, strings.Count(output.String(), "url: "), backups)
	}
	leader.Kill()
	b.await(followers[c.Leader().Name], "url: "+b.prefix, 2)
	for _, stop := range stops {
		stop()
	}

	restored := nodes.NewWorkspace(t)
	restored.Write("in", rows(1, 11))
	archives := b.archives()
	newest := archives[len(archives)-1]
	n := restored.Serve()
	nodes.Contains(t, nodes.RunCommand(t, ".", b.nervix(n, "restore", "cluster", "--input", b.prefix)).Stderr, newest)
	report := nodes.RunCommand(t, ".", b.nervix(n, "restore", "cluster", "--input", newest, "--resume")).Must(t)
	nodes.Contains(t, report, "cut=exact", "positions=1")
	restored.AwaitResponse("d", "SELECT * FROM total", "7066")
}

func TestBackupAfterAFailedUpload(t *testing.T) {
	b := newBackupBucket(t)
	t.Parallel()
	var repaired, interrupted atomic.Bool
	forward := nodes.BufferRequests(httputil.NewSingleHostReverseProxy(nodes.Must(url.Parse(b.URL))))
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Query().Get("partNumber") == "2" && !repaired.Load():
			w.WriteHeader(http.StatusInternalServerError)
		case r.Method == "GET" && strings.HasSuffix(r.URL.Path, ".tar") && !interrupted.Swap(true):
			forward.ServeHTTP(brokenResponse{w}, r)
		default:
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	b.environment = append(b.environment, "AWS_ENDPOINT_URL_S3="+proxy.URL)

	w := nodes.NewWorkspace(t)
	twoParts := make([]byte, 17<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(twoParts)
	nodes.WriteFile(t, w.Path("files/large"), twoParts)
	n := w.Serve()
	w.Apply("CREATE DOMAIN d; USE d; CREATE RESOURCE r; UPLOAD RESOURCE r VERSION 'files';")

	output, stop := b.schedule(n, "1h")
	b.await(output, "no backup was taken; retrying", 1)
	nodes.Equal(t, len(b.archives()), 0)
	repaired.Store(true)
	b.await(output, "url: ", 1)
	stop()
	nodes.Equal(t, len(b.archives()), 1)
	for upload := range b.client.ListIncompleteUploads(t.Context(), b.bucket, "", true) {
		t.Errorf("an upload was not aborted: %+v", upload)
	}
	report := nodes.RunCommand(t, ".", b.nervix(n, "backup", "verify", b.archives()[0])).Must(t)
	checksum, _, _ := strings.Cut(report, "\n")
	nodes.Contains(t, output.String(), checksum)
	nodes.Equal(t, interrupted.Load(), true)
}

func TestBackupScheduleOfADomainThatCannotDrain(t *testing.T) {
	b := newBackupBucket(t)
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Write("in", rows(1, 1))
	n := w.Serve()
	defer n.Kill() // a shutdown would wait for a consumer
	w.Apply(`CREATE DOMAIN d; USE d;
		CREATE SCHEMA item (n I64); CREATE RELAY items SCHEMA item UNBRANCHED;
		CREATE INGESTOR feed FROM FILE 'in' FOLLOW DECODE JSON TO items ON MESSAGE ERROR LOG;
		CREATE EMITTER copier FROM items TO FILE 'out' ENCODE JSON;
		CREATE EMITTER unread FROM items TO CLIENT SCHEMA item; START;`)
	w.AwaitResponse("d", "DESCRIBE EMITTER copier", "published: 1")

	output, stop := b.schedule(n, "1d", "--timeout", "200ms")
	b.await(output, "the next backup is due", 1)
	stop()
	nodes.Contains(t, output.String(), "did not drain", "without a pause")
	report := nodes.RunCommand(t, ".", b.nervix(n, "backup", "verify", b.archives()[0])).Must(t)
	nodes.Contains(t, report, "cut=at_least_once")
}

// brokenResponse closes its connection after the first bytes of the body.
type brokenResponse struct{ http.ResponseWriter }

func (w brokenResponse) Write(p []byte) (int, error) {
	_, _ = w.ResponseWriter.Write(p)
	_ = http.NewResponseController(w.ResponseWriter).Flush()
	panic(http.ErrAbortHandler)
}

func TestBackupErrorsNameTheSetting(t *testing.T) {
	b := newBackupBucket(t)
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	_, err := b.client.PutObject(t.Context(), b.bucket, "empty", bytes.NewReader(nil), 0, minio.PutObjectOptions{})
	nodes.NoError(t, err)
	const backup = "backup cluster --output "
	root := "s3://" + b.bucket
	for _, c := range []struct{ command, variable, want string }{
		{backup + root, "AWS_SECRET_ACCESS_KEY=hunter2", "AWS_SECRET_ACCESS_KEY"},
		{backup + root + " --every 1h", "AWS_SECRET_ACCESS_KEY=", "AWS_SECRET_ACCESS_KEY"},
		{backup + root + " --every 1h", "AWS_ENDPOINT_URL=" + b.Addr, "AWS_ENDPOINT_URL: "},
		{backup + root, "AWS_CA_BUNDLE=missing.pem", "AWS_CA_BUNDLE"},
		{backup + "s3:///key", "", "bucket name"},
		{backup + root + "/a.tar --every 1h", "", "final slash"},
		{backup + root + " --every 0s", "", "--every"},
		{"restore cluster --input " + root + "/missing.tar", "", "there is no archive"},
		{"restore cluster --input " + root + "/empty", "", "backup.damaged"},
	} {
		command := b.nervix(n, strings.Fields(c.command)...)
		command.Env = append(command.Env, strings.Fields(c.variable)...)
		done := nodes.RunCommand(t, t.TempDir(), command)
		if done.Code == 0 || !strings.Contains(done.Stderr, c.want) || strings.Contains(done.Stderr, "hunter2") {
			t.Errorf("%+v: %+v", c, done)
		}
	}
	nodes.Equal(t, len(b.archives()), 1)
}
