// SPDX-License-Identifier: Apache-2.0

package commits

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// Rows whose number is a multiple of badEvery have no tag, which some destinations require.
const badEvery = 17

const mode = " MODE EXACTLY ONCE RETRY POLICY BACKOFF 50ms MAX 1s "

// destination is an emitter and the independent client that reads its output.
type destination struct {
	name, sink string
	rejects    bool // rows without a tag
	// read returns the numbers of all rows. If it is nil, testdata/destinations.py reads them.
	read func(*fanOutCluster) string
}

func objects(format, coding string) destination {
	return destination{
		name: format,
		sink: "S3 store BUCKET '$NAME' PREFIX '" + format + "/' COMMIT EACH 50ms" + mode + "ENCODE " + coding,
	}
}

// numbersOf returns the field n of each JSON line.
func numbersOf(lines string) string {
	return regexp.MustCompile(`\{"n":(\d+).*`).ReplaceAllString(lines, "$1")
}

func (s *fanOutCluster) readFiles() string {
	var lines []byte
	for _, path := range nodes.Must(filepath.Glob(filepath.Join(s.cluster.Root, "out-*"))) {
		lines = append(lines, nodes.ReadFile(s.t, path)...)
	}
	return numbersOf(string(lines))
}

var destinations = []destination{
	{name: "file", sink: "FILE 'out-{{subtask}}'" + mode + "ENCODE JSON", read: (*fanOutCluster).readFiles},
	{
		name: "postgres", rejects: true,
		sink: "POSTGRES db INSERT TO TABLE '$NAME.items'" + mode,
		read: func(s *fanOutCluster) string { return s.psql("SELECT n FROM items") },
	},
	{
		name: "kafka", rejects: true,
		sink: "KAFKA broker TOPIC '$NAME' VALUES {'key' = input.key}" + mode + "ENCODE JSON",
		read: func(s *fanOutCluster) string { return numbersOf(s.consume()) },
	},
	{
		name: "iceberg", rejects: true,
		sink: "ICEBERG ON S3 store TABLE 'ns.rows' VALUES {'n' = input.n, 'tag' = input.tag} " +
			"LOCATION 's3://$NAME-tables/ns/rows' CATALOG lake COMMIT EACH 50ms" + mode,
	},
	objects("json", "JSON"), objects("csv", "CSV"), objects("avro", "USING item_codec"), objects("parquet", "PARQUET"),
}

// The trigger logs the upserts of the view, which would otherwise hide a repetition.
const tables = `CREATE TABLE items (n bigint, k bigint, tag text NOT NULL, key text);
CREATE TABLE copied (LIKE items);
CREATE TABLE totals (k bigint PRIMARY KEY, total bigint);
CREATE TABLE upserts (k bigint, total bigint);
CREATE FUNCTION log() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN INSERT INTO $NAME.upserts VALUES (NEW.k, NEW.total); RETURN NEW; END';
CREATE TRIGGER log BEFORE INSERT ON totals FOR EACH ROW EXECUTE FUNCTION log();`

const pipeline = `CREATE SCHEMA item (n I64, k I64, tag STRING OPTIONAL, key STRING OPTIONAL);
CREATE WIRE AVRO SCHEMA item_avro MODE STRICT (n LONG, k LONG, tag STRING OPTIONAL, key STRING OPTIONAL);
CREATE CODEC item_codec FROM WIRE AVRO SCHEMA item_avro TO SCHEMA item;
CREATE SCHEMA item_key (k I64);
CREATE BRANCH by_key SCHEMA item_key TTL 1d;
CREATE RELAY items SCHEMA item BRANCHED BY by_key;
CREATE INGESTOR reader FROM FILE 'in' FOLLOW DECODE JSON TO items INHERIT ALL BRANCHED BY by_key SET k = message.k;
CREATE TABLE numbers (n BIGINT, k BIGINT, tag VARCHAR, "key" VARCHAR) FROM FILE 'in' FOLLOW DECODE JSON;
CREATE VIEW totals AS SELECT k, COUNT(*) AS total FROM numbers GROUP BY k HAVING (total + k) % 3 <> 0;
CREATE RELAY consumed SCHEMA item UNBRANCHED;
CREATE INGESTOR consumer FROM KAFKA broker TOPIC '$NAME' OFFSET BY CONSUMER GROUP '$NAME' DECODE JSON TO consumed;
CREATE EMITTER to_copied FROM consumed TO POSTGRES db INSERT TO TABLE '$NAME.copied'` + mode + `;
CREATE EMITTER to_totals FROM totals TO POSTGRES db INSERT TO TABLE '$NAME.totals'` + mode + ";\n"

// fanOutCluster is a cluster that writes one input to all destinations. A row is acknowledged only when the
// slowest has committed it, so most faults redeliver rows that the others already have.
type fanOutCluster struct {
	*namespace
	s3          *servers.Server
	cluster     *nodes.Cluster
	random      *rand.Rand
	rows        int
	parallelism int
}

var faults = []struct {
	name string
	// weight is the relative frequency after each fault has occurred once.
	weight int
	inject func(*fanOutCluster)
}{
	{"kill the node", 8, (*fanOutCluster).killNode},
	{"rescale", 4, (*fanOutCluster).rescale},
	{"kill all connectors", 4, (*fanOutCluster).killConnectors},
	{"kill one connector", 40, (*fanOutCluster).killConnector},
	{"freeze the owner", 4, (*fanOutCluster).freezeOwner},
	{"kill the servers", 1, (*fanOutCluster).killServers},
}

func TestEveryRowArrivesOnce(t *testing.T) {
	s := newFanOutCluster(t)
	var weighted []int
	for i, fault := range faults {
		weighted = append(weighted, slices.Repeat([]int{i}, fault.weight)...)
	}
	for round := range soak.Count(len(faults), 200) {
		i := round
		if round >= len(faults) {
			i = weighted[s.random.IntN(len(weighted))]
		}
		began := time.Now()
		faults[i].inject(s)
		s.awaitCommit(s.cluster.Leader())
		t.Logf("%d: %s, %.1fs", round, faults[i].name, time.Since(began).Seconds())
		s.requireNoLapse()
	}

	downloads := t.TempDir()
	s.lakeClient("read", downloads)
	for _, d := range destinations {
		output := string(nodes.ReadFile(t, filepath.Join(downloads, d.name+".txt")))
		if d.read != nil {
			output = d.read(s)
		}
		t.Run(d.name, func(t *testing.T) { s.checkOutput(t, d, output) })
	}
	nodes.Poll(t, "the topic is copied", func() bool {
		return s.psql("SELECT n FROM items EXCEPT SELECT n FROM copied") == ""
	})
	s.checkOutput(t, destination{name: "copied", rejects: true}, s.psql("SELECT n FROM copied"))
	want := s.psql(fmt.Sprintf(`SELECT k, count(*) FROM (SELECT n %% 7 AS k FROM generate_series(1, %d) n) t
		GROUP BY k HAVING (count(*) + k) %% 3 <> 0 ORDER BY k`, s.rows))
	nodes.Poll(t, "the table equals the view", func() bool { return s.psql("SELECT * FROM totals ORDER BY k") == want })
	nodes.Equal(t, s.psql("SELECT k, total FROM upserts GROUP BY k, total HAVING count(*) > 1"), "")
}

func newFanOutCluster(t *testing.T) *fanOutCluster {
	nodes.Lake(t)
	random := rand.New(rand.NewPCG(soak.Seed(1), 0))
	s := &fanOutCluster{namespace: newNamespace(t), s3: servers.S3(t), random: random, parallelism: 1}
	s.psql(tables)
	// The topic rejects records without a key. It is never compacted, which would hide repetitions.
	s.createTopic(s.name, map[string]*string{"cleanup.policy": new("compact"), "min.compaction.lag.ms": new("86400000")})
	s.lakeClient("create")
	s.cluster = nodes.StartCluster(t, 3, nodes.Options{Flags: []string{"--failure-timeout=3s"}})
	s.feed()
	nodes.Nervix(t, s.cluster.Leader(), s.cluster.Root, "apply", s.writeProgram()).Must(t)
	s.awaitCommit(s.cluster.Leader())
	return s
}

// writeProgram writes the program with the current parallelism, and returns its path.
func (s *fanOutCluster) writeProgram() string {
	parallelism := fmt.Sprint(" PARALLELISM ", s.parallelism)
	text := fmt.Sprintf(`CREATE CLIENT store TYPE S3 CONFIG {'endpoint' = '%s', 'path_style_access' = TRUE,
  'access_key_id' = '%s', 'secret_access_key' = '%s'};
CREATE CLIENT lake TYPE ICEBERG_REST CONFIG {'uri' = '%s', 'warehouse' = 's3://$NAME-tables/',
  'prefix' = '$NAME-tables', 'sigv4' = TRUE};
`, s.s3.URL, s.s3.User, s.s3.Password, s.s3.Catalog)
	text += strings.Replace(pipeline, "BRANCH by_key", "BRANCH by_key"+parallelism, 1)
	for _, d := range destinations {
		text += "CREATE EMITTER to_" + d.name + parallelism + " FROM items TO " + d.sink + ";\n"
	}
	path := filepath.Join(s.cluster.Root, "program.nspl")
	nodes.WriteFile(s.t, path, []byte(s.program(text+"START;")))
	return path
}

func (s *fanOutCluster) lakeClient(command ...string) {
	arguments := []string{"testdata/destinations.py", s.s3.URL, s.s3.Catalog, s.s3.User, s.s3.Password, s.name}
	nodes.Pipe(s.t, "", servers.Python(s.t), append(arguments, command...)...)
}

// feed appends rows for a random time, so that a fault which follows meets the commits in any phase.
func (s *fanOutCluster) feed() {
	for range 1 + s.random.IntN(40) {
		s.rows++
		tag := fmt.Sprintf(`,"tag":"good","key":"%d"`, s.rows)
		if s.rows%badEvery == 0 {
			tag = ""
		}
		nodes.AppendFile(s.t, filepath.Join(s.cluster.Root, "in"), fmt.Sprintf("{\"n\":%d,\"k\":%d%s}\n", s.rows, s.rows%7, tag))
		time.Sleep(10 * time.Millisecond)
	}
}

func (s *fanOutCluster) dial(n *nodes.Node) *nodes.Session {
	session := n.DialDomain("d")
	return session
}

// awaitCommit feeds more rows, and asks a node until all destinations have committed them.
func (s *fanOutCluster) awaitCommit(n *nodes.Node) {
	s.feed()
	session := s.dial(n)
	defer session.Close()
	nodes.Poll(s.t, "all rows are acknowledged", func() bool {
		reader, err := session.TryIngestor("reader", time.Second)
		return err == nil && reader.Position.Line >= int64(s.rows)
	})
}

// requireNoLapse ends the test at the fault that has caused a lapse, while the logs still show why.
func (s *fanOutCluster) requireNoLapse() {
	for _, n := range s.cluster.Nodes {
		if log := n.Log(); strings.Contains(log, "may not have every row exactly once") {
			s.t.Fatal(log)
		}
	}
}

// busyOwner returns a node that runs emitters, and its network connectors, while they are writing.
func (s *fanOutCluster) busyOwner() (owner *nodes.Node, connectors []int) {
	s.cluster.AwaitReplicas()
	session := s.dial(s.cluster.Leader())
	defer session.Close()
	owner = s.cluster.Owner(session, "reader") // shares its node with the first subtasks
	connectors = append(owner.Drivers(), owner.LakeDrivers()...)
	s.feed()
	return owner, connectors
}

func (s *fanOutCluster) killNode() {
	owner, _ := s.busyOwner()
	owner.Kill()
	s.cluster.Restart(owner)
}

// busyConnectors returns the connector processes of all nodes while they are writing.
func (s *fanOutCluster) busyConnectors() (connectors []int) {
	for _, n := range s.cluster.Nodes {
		connectors = slices.Concat(connectors, n.Children(), n.LakeDrivers())
	}
	if len(connectors) == 0 {
		s.t.Fatal("no connector is running")
	}
	s.feed()
	return connectors
}

func (s *fanOutCluster) killConnectors() { nodes.SignalAll(s.busyConnectors(), syscall.SIGKILL) }

// killConnector mostly leaves the source running, so the emitter has to stage the rows that it holds again.
func (s *fanOutCluster) killConnector() {
	connectors := s.busyConnectors()
	victim := s.random.IntN(len(connectors))
	nodes.SignalAll(connectors[victim:victim+1], syscall.SIGKILL)
}

func (s *fanOutCluster) freezeOwner() {
	owner, connectors := s.busyOwner()
	frozen := append(connectors, owner.PID())
	nodes.SignalAll(frozen, syscall.SIGSTOP)
	defer nodes.SignalAll(frozen, syscall.SIGCONT)
	s.awaitCommit(s.cluster.Others(owner)[0])
}

func (s *fanOutCluster) killServers() {
	all := []*servers.Server{s.kafka, s.postgres, s.s3}
	for _, server := range all {
		s.feed()
		server.Kill(s.t)
	}
	var starting sync.WaitGroup
	for _, server := range all {
		starting.Go(func() { server.Start(s.t) })
	}
	starting.Wait()
}

func (s *fanOutCluster) rescale() {
	s.cluster.AwaitReplicas()
	s.parallelism = s.parallelism%3 + 1
	program, leader := s.writeProgram(), s.cluster.Leader()
	s.feed()
	nodes.Nervix(s.t, leader, s.cluster.Root, "apply", program).Must(s.t)
}

func (s *fanOutCluster) checkOutput(t *testing.T, d destination, output string) {
	copies := map[string]int{}
	for _, n := range strings.Fields(output) {
		copies[n]++
	}
	var wrong []string
	for n := 1; n <= s.rows; n++ {
		want := 1
		if d.rejects && n%badEvery == 0 {
			want = 0
		}
		if got := copies[strconv.Itoa(n)]; got != want {
			wrong = append(wrong, fmt.Sprintf("row %d has %d copies", n, got))
		}
	}
	if len(wrong) > 0 {
		t.Fatalf("%d of %d rows are wrong: %s", len(wrong), s.rows, strings.Join(wrong[:min(len(wrong), 20)], ", "))
	}
	session := s.cluster.Leader().DialFor(t)
	session.Use("d")
	session.AwaitDescribed("EMITTER to_"+d.name, "delivery: exactly once")
}
