// SPDX-License-Identifier: Apache-2.0

package seeded

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const counter = `CREATE DOMAIN d; USE d;
CREATE TABLE numbers (n BIGINT) FROM FILE 'in.ndjson' FOLLOW DECODE JSON;
CREATE VIEW total AS SELECT COUNT(*) AS seen FROM numbers;
CREATE EMITTER writer FROM total TO FILE 'out.ndjson' ENCODE JSON;
START;`

func (d *deployment) startCounter() {
	d.files.Write("in.ndjson", "")
	d.files.Node = d.pods[0].Node
	d.files.Apply(counter)
	d.countRow()
	d.pods[0].AwaitReplicas()
	status := d.pods[0].Dial().Do("SHOW CLUSTER STATUS").Text
	if !regexp.MustCompile(`name=total owner=n\d+ replicas=n`).MatchString(status) {
		d.t.Errorf("the view has no replica:\n%s", status)
	}
}

// countRow adds a row, and waits until the pipeline has counted all rows.
func (d *deployment) countRow() {
	d.t.Helper()
	d.files.Append("in.ndjson", `{"n":1}`)
	want := fmt.Sprintf(`"seen":%d}`+"\n", len(d.files.Rows("in.ndjson")))
	nodes.Poll(d.t, "the output ends with "+want, func() bool { return strings.HasSuffix(d.files.Read("out.ndjson"), want) })
}

// awaitMembers waits until the cluster has three voters, and no members but the given pods.
func (d *deployment) awaitMembers(pods ...*pod) {
	d.t.Helper()
	d.awaitReady(pods...)
	s := pods[0].Dial()
	defer s.Close()
	nodes.Poll(d.t, "the pods are the only members", func() bool {
		var status struct {
			Voters []string
			Nodes  []struct{ Node string }
		}
		nodes.NoError(d.t, json.Unmarshal([]byte(s.Do("SHOW CLUSTER STATUS").Data), &status))
		for i, p := range pods {
			nodes.Equal(d.t, p.Credentials().CA, pods[0].Credentials().CA)
			if slices.Contains(status.Voters, p.Name) != (i < 3) {
				return false
			}
		}
		return len(status.Nodes) == len(pods)
	})
}

func TestPodsChangeAddressesAndLoseDisks(t *testing.T) {
	withDeployment(t, func(d *deployment) {
		first, workers := d.pods[0], d.pods[3:]
		d.start(d.pods...)
		d.awaitMembers(d.pods...)
		d.startCounter()

		t.Log("all addresses change")
		d.kill(d.pods...)
		d.start(d.pods...)
		d.awaitMembers(d.pods...)
		d.countRow()

		t.Log("the first seed and a worker return empty")
		first.AwaitReplicas()
		d.erase(first, workers[0])
		d.start(first, workers[0])
		d.awaitMembers(d.pods...)
		d.countRow()
	})
}

func TestAllHoldersOfAShardReturnEmpty(t *testing.T) {
	withDeployment(t, func(d *deployment) {
		workers := d.pods[3:]
		d.start(d.pods...)
		d.awaitMembers(d.pods...)
		d.startCounter()

		drops := []string{"DROP NODE " + workers[0].Name, "DROP NODE " + workers[1].Name}
		d.erase(workers...)
		d.start(workers...)
		for i, p := range workers {
			d.awaitUnready(p, drops[i])
			requireMissing(t, p.Data)
		}
		d.awaitReady(d.pods[:3]...)
		nodes.Poll(t, "a failed backup says what the shard waits for", func() bool {
			backup := nodes.NervixCommand(t, nil, "--context", d.pods[0].Data+"/context.json", "backup", "cluster", "-o", "b.tar")
			return strings.Contains(nodes.RunCommand(t, t.TempDir(), backup).Stderr, "DROP NODE")
		})
		d.pods[0].Dial().Script(strings.Join(drops, ";"))
		d.awaitMembers(d.pods...)
		d.countRow() // the state was reset, so the file is read again
	})
}

func TestWrongSecretAndLostQuorum(t *testing.T) {
	withDeployment(t, func(d *deployment) {
		voters := d.pods[:3]
		first, last := voters[0], voters[2]

		t.Log("one seed has the wrong secret")
		nodes.WriteFile(t, last.volumes+"/cluster/secret", []byte(strings.ToUpper(clusterSecret)))
		d.start(voters...)
		for _, p := range voters {
			d.awaitUnready(p, "--cluster-secret")
			requireMissing(t, p.Data)
		}
		last.Stop()
		nodes.WriteFile(t, last.volumes+"/cluster/secret", []byte(clusterSecret+"\n"))
		d.start(last)
		d.awaitMembers(voters...)
		d.startCounter()

		t.Log("most voters return empty")
		d.erase(voters[:2]...)
		d.start(voters[:2]...)
		d.awaitUnready(last, "no quorum")
		for _, p := range voters[:2] {
			d.awaitUnready(p, "nervixd reform")
			requireMissing(t, p.Data)
		}
		d.kill(last)
		nodes.Run(t, "", "reform", "--data", last.Data).Must(t)
		d.start(last)
		d.awaitMembers(voters...)
		nodes.Contains(t, first.Dial().Do("LIST DOMAINS").Data, `"d"`)
		d.countRow()
	})
}

func TestReformWarnsOfStateOnWorkers(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in.ndjson", `{"n":1}`)
	c := nodes.StartCluster(t, 1, nodes.Options{Root: w.Dir, Flags: []string{"--failure-timeout=5s"}})
	voter, worker := c.Nodes[0], c.Join("--role=worker")
	w.Node = voter
	w.Apply(counter)
	voter.Dial().Do("DRAIN NODE " + voter.Name)
	w.AwaitResponse("d", "SELECT * FROM total", `"seen":1`)
	voter.Kill()
	worker.Kill()

	nodes.Contains(t, nodes.Run(t, "", "reform", "--data", voter.Data).Stderr, "lacks state", "domains=[d]")
	if done := nodes.Run(t, "", "reform", "--data", worker.Data); done.Code != 0 || strings.Contains(done.Stderr, "lacks") {
		t.Fatalf("reform of the node with the state: %+v", done)
	}
	worker.Flags = append(worker.Flags, "--role=voter")
	w.Node = c.Restart(worker)
	w.Append("in.ndjson", `{"n":1}`)
	w.AwaitResponse("d", "SELECT * FROM total", `"seen":2`)
}

// The seeds alone cannot tell this from a first start. Only the dials of the other members can.
func TestTheOnlySeedReturnsEmpty(t *testing.T) {
	if testing.Short() {
		t.Skip("a long test")
	}
	t.Parallel()
	c := nodes.StartCluster(t, 3, nodes.Options{})
	authority := c.Nodes[0].Credentials().CA
	flags := []string{"--seeds", c.Nodes[0].Link, "--cluster-secret", writeSecret(t, clusterSecret)}
	for _, n := range c.Nodes { // an existing cluster adopts the flags
		n.Kill()
		n.Flags = append(n.Flags, flags...)
	}
	seed := c.Restart(slices.Clone(c.Nodes)...)

	for want, wrong := range map[string][]string{
		"--cluster-secret": {"--cluster-secret", writeSecret(t, strings.ToUpper(clusterSecret))},
		"--link-advertise": {"--link-advertise", c.Nodes[1].Link},
	} {
		n := nodes.Launch(t, c.Next(slices.Concat(flags, wrong)...))
		n.AwaitLog(t, want)
		n.Stop()
		requireMissing(t, n.Data)
	}

	seed.Stop()
	returned := nodes.Start(t, c.Next(append(flags, "--link-listen", seed.Link)...))
	nodes.Equal(t, returned.Name, "n4")
	nodes.Equal(t, returned.Credentials().CA, authority)
	returned.AwaitVote()
}

func awaitReadiness(t *testing.T, n *nodes.Node, want string) {
	t.Helper()
	nodes.Poll(t, "/readyz has "+want, func() bool {
		_, page := n.TryGet("/readyz")
		return strings.Contains(page, want)
	})
}

// A reformed worker has dropped the seed, so only its polls keep the seed from founding a cluster.
func TestAnEmptySeedJoinsAReformedWorker(t *testing.T) {
	t.Parallel()
	c := nodes.StartCluster(t, 1, nodes.Options{Flags: []string{"--failure-timeout=5s"}})
	seed, worker := c.Nodes[0], c.Join("--role=worker")
	flags := []string{"--seeds", seed.Link, "--cluster-secret", writeSecret(t, clusterSecret)}
	seed.Kill()
	worker.Kill()
	nodes.Run(t, "", "reform", "--data", worker.Data).Must(t)
	worker.Flags = slices.Concat(worker.Flags, flags, []string{"--role=voter"})
	worker = c.Restart(worker)

	returned := nodes.Start(t, c.Next(append(flags, "--link-listen", seed.Link)...))
	nodes.Equal(t, returned.Credentials().CA, worker.Credentials().CA)
}

func TestSeedsThatWereFirstStartedAlone(t *testing.T) {
	t.Parallel()
	clusters := []*nodes.Cluster{nodes.StartCluster(t, 1, nodes.Options{}), nodes.StartCluster(t, 1, nodes.Options{})}
	seeds := clusters[0].Nodes[0].Link + "," + clusters[1].Nodes[0].Link
	flags := []string{"--seeds", seeds, "--cluster-secret", writeSecret(t, clusterSecret)}
	var alone []*nodes.Node
	for _, c := range clusters {
		n := c.Nodes[0]
		n.Stop()
		n.Flags = append(n.Flags, flags...)
		alone = append(alone, c.Restart(n))
	}
	const conflict = "--seeds lists nodes of another cluster"
	for _, n := range alone {
		awaitReadiness(t, n, conflict)
		nodes.Contains(t, n.Dial().Do("SHOW CLUSTER STATUS").Data, conflict)
	}

	alone[1].Stop()
	nodes.NoError(t, os.RemoveAll(alone[1].Data))
	joined := clusters[1].Restart(alone[1])
	nodes.Equal(t, joined.Credentials().CA, alone[0].Credentials().CA)
	awaitReadiness(t, alone[0], "ok")
}
