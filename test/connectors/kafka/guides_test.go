// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// guidePrelude bounds the waits of a guide, and stops its pipeline if a command fails.
const guidePrelude = "```sh\n" + `trap 'jobs -p | xargs -r kill; wait' EXIT
sleep() { kill -0 $!; ((SECONDS < 100)); command sleep "$@"; }
kcat() { timeout 100 kcat "$@"; }
` + "```\n"

// guide is a page of docs/how-to that is being adapted to the test servers.
type guide struct {
	t           *testing.T
	page        string
	tools       string // a directory for PATH
	environment []string
}

// TestEverydayJobs runs the commands of each guide, and requires exactly the output that it shows.
func TestEverydayJobs(t *testing.T) {
	t.Parallel()
	for _, job := range []struct {
		page         string
		topics       []string
		postgres, s3 bool
	}{
		{page: "tail-logs.md", postgres: true},
		{page: "sum-nested-orders.md", topics: []string{"orders"}, postgres: true},
		{page: "use-s3.md", topics: []string{"payments"}, s3: true},
		{page: "rank-pages.md", topics: []string{"visits", "top-pages"}},
		{page: "alert-on-failed-logins.md", topics: []string{"logins", "alerts"}},
	} {
		t.Run(job.page, func(t *testing.T) {
			t.Parallel()
			g := guide{t: t, page: string(nodes.ReadFile(t, "../../../docs/how-to/"+job.page))}
			statements := strings.Count(g.page, ";\n")
			if statements > 10 {
				t.Errorf("the job takes %d statements, want at most 10", statements)
			}
			w := newTopicPair(t)
			g.useKafka(w, job.topics)
			if job.postgres {
				g.usePostgres(w)
			}
			if job.s3 {
				g.useS3("archive-" + w.in)
			}
			got, want := nodes.RunPage(t, guidePrelude+g.page, g.tools, g.environment...)
			if got != want {
				t.Errorf("got\n%s\nthe page shows\n%s", got, want)
			}
		})
	}
}

func (g *guide) replace(oldNew ...string) { g.page = strings.NewReplacer(oldNew...).Replace(g.page) }

func (g *guide) useKafka(w *topicPair, topics []string) {
	g.replace("localhost:9092", w.broker.Addr)
	for _, topic := range topics {
		unique := topic + "-" + w.in
		w.create(unique, 1)
		g.replace("TOPIC '"+topic+"'", "TOPIC '"+unique+"'", "-t "+topic, "-t "+unique)
	}
}

func (g *guide) usePostgres(w *topicPair) {
	db := servers.Postgres(g.t)
	_, definition, _ := strings.Cut(g.page, "-qc 'CREATE TABLE ")
	table, _, _ := strings.Cut(definition, " ")
	nodes.Pipe(w.t, "", db.Psql, db.URL, "-qc", "DROP TABLE IF EXISTS "+table)
	g.replace("postgres://app@localhost/shop?sslmode=disable", db.URL)
	g.tools = filepath.Dir(db.Psql)
}

func (g *guide) useS3(bucket string) {
	nodes.Lake(g.t)
	s := servers.S3(g.t)
	login := credentials.NewStaticV4(s.User, s.Password, "")
	client, err := minio.New(s.Addr, &minio.Options{Creds: login, Region: "us-east-1"})
	nodes.NoError(g.t, err)
	nodes.NoError(g.t, client.MakeBucket(g.t.Context(), bucket, minio.MakeBucketOptions{}))
	g.replace("http://localhost:9000", s.URL, "'archive'", "'"+bucket+"'", `"archive/`, `"`+bucket+"/")
	g.tools = filepath.Dir(servers.Python(g.t))
	g.environment = []string{"S3_SECRET=" + s.Password, "AWS_EC2_METADATA_DISABLED=true"}
}
