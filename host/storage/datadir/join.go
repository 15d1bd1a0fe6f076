// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

const (
	// joiningName holds the claim from before an invite is used until the first start is counted.
	joiningName  = "joining"
	peersName    = "peers.json"
	loginKeyName = "login.key"
	// workerName is an empty file that exists in the directory of a worker.
	workerName = "worker"
)

// Grant is what a cluster hands to a node that it admits. It is secret.
type Grant struct {
	Node     ident.Node          `json:"node"`
	CAPEM    []byte              `json:"ca_pem"`
	CAKeyPEM []byte              `json:"ca_key_pem"`
	LoginKey string              `json:"login_key"`
	Admin    Credentials         `json:"admin"`
	Peers    map[ident.Node]Peer `json:"peers"`
	// Worker is set by an applicant that was admitted as a worker.
	Worker bool `json:"-"`
}

// Peer is where one start of another node was reached.
type Peer struct {
	Link        string            `json:"link"`
	Incarnation ident.Incarnation `json:"incarnation"`
}

// Grant gathers what this directory shares with every node of its cluster.
func (d *Dir) Grant(to ident.Node, peers map[ident.Node]Peer) (g Grant, err error) {
	g.Node, g.Peers = to, peers
	if g.CAPEM, err = os.ReadFile(d.join(tlsName, "ca.pem")); err != nil {
		return g, err
	}
	if g.CAKeyPEM, err = os.ReadFile(d.join(tlsName, "ca.key")); err != nil {
		return g, err
	}
	var c Certificates
	if err := d.readKeys(&c); err != nil {
		return g, err
	}
	g.LoginKey = c.LoginKey()
	return g, readJSON(d.path, adminName, &g.Admin)
}

// Peers are the members at the time of the join, which the node needs until its log has caught up. The first node has none.
func (d *Dir) Peers() (map[ident.Node]Peer, error) {
	peers := map[ident.Node]Peer{}
	return peers, readJSON(d.path, peersName, &peers)
}

// HasNode reports whether a directory has been given to a node.
func HasNode(path string) bool { return exists(filepath.Join(path, identityName)) }

// IsWorker reports whether a directory belongs to a worker. It needs no lock.
func IsWorker(path string) bool { return exists(filepath.Join(path, workerName)) }

// setWorker records the role. The caller fsyncs the directory.
func (d *Dir) setWorker(worker bool) error {
	if worker {
		return replace(d.join(workerName), nil, publicFile)
	}
	return os.RemoveAll(d.join(workerName))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Applicant is a locked directory that waits for its identity. One of Complete, Abandon and Close ends it.
type Applicant struct {
	dir Dir
	// Claim is random, durable, and the same after a crash.
	Claim []byte
	// Resumed says that an earlier process made the claim.
	Resumed bool
}

// BeginJoin takes a directory that is missing, empty, or was left by a join. Faults are those of Open.
func BeginJoin(path string) (*Applicant, error) {
	d, err := take(path)
	if err != nil {
		return nil, err
	}
	a := &Applicant{dir: Dir{path: d.path, lock: d.lock}}
	a.Claim, err = os.ReadFile(d.join(joiningName))
	switch a.Resumed = err == nil; {
	case HasNode(path):
		err = fmt.Errorf("another process has already created a node in %s", d.path)
	case errors.Is(err, os.ErrNotExist):
		a.Claim = []byte(rand.Text())
		err = replace(d.join(joiningName), a.Claim, privateFile)
	}
	if err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// Complete stores the grant. The identity comes last: with it the directory is a node's, without it the join is made again.
func (a *Applicant) Complete(cluster ident.Reference, g Grant) error {
	defer a.Close()
	d := &a.dir
	if _, err := d.Sub(tlsName); err != nil {
		return err
	}
	if err := errors.Join(
		replace(d.join(tlsName, "ca.key"), g.CAKeyPEM, privateFile), replace(d.join(tlsName, "ca.pem"), g.CAPEM, publicFile),
		replace(d.join(tlsName, loginKeyName), []byte(g.LoginKey), privateFile), d.writeAdmin(g.Admin), d.writeJSON(peersName, g.Peers),
		d.setWorker(g.Worker),
	); err != nil {
		return err
	}
	return replace(d.join(identityName), encodeIdentity(Identity{Node: g.Node, Cluster: cluster}), publicFile)
}

// Abandon leaves the directory empty after a refusal. The claim of an earlier process stays: it may
// have been made with another invite.
func (a *Applicant) Abandon() error {
	if a.Resumed {
		return a.Close()
	}
	return errors.Join(os.Remove(a.dir.join(joiningName)), os.Remove(a.dir.join(lockName)), a.Close())
}

// Close releases the directory for another attempt.
func (a *Applicant) Close() error { return a.dir.Close() }
