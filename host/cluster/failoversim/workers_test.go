// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// workersSeed selects three voters, four workers and one shard.
const workersSeed = 4

// acknowledges reports whether several more rows are acknowledged within timeout.
func (in *injector) acknowledges(timeout time.Duration) bool {
	goal := in.checker.result().acknowledged + 4
	return in.eventually(timeout, func() bool { return in.checker.result().acknowledged >= goal })
}

// replaceReplica leaves the first shard with an outdated copy on a running node, and with an incomplete
// replica that has the writes since. It returns that replica.
func (in *injector) replaceReplica() ident.Node {
	sh := in.shard()
	former := sh.Replicas[0].Node
	in.slowCatchUp(sh.Owner())
	in.crash(former)
	for range 2 { // the first write may have reached the former replica
		if !in.acknowledges(time.Minute) {
			in.checker.failf("no replica replaced %v", former)
		}
	}
	in.restart(former)
	return in.shard().Replicas[0].Node
}

// All voters and a copy that was once complete are reachable, but none of them has the newest writes.
func TestRecoveryWaitsForTheKeepersOfAWrite(t *testing.T) {
	simulate(t, workersSeed, func(in *injector) {
		partial := in.replaceReplica()
		owner := in.shard().Owner()
		in.crash(owner)
		in.crash(partial)
		time.Sleep(35 * time.Second)
		if sh := in.shard(); !sh.Recovering || !strings.Contains(sh.Waiting, owner.String()) {
			in.checker.failf("the shard does not wait for %v: %+v", owner, *sh.Ownership)
		}
		in.restart(partial)
		if !in.acknowledges(time.Minute) {
			in.checker.failf("the partial copies were not merged: %+v", *in.shard().Ownership)
		}
	})
}

func TestWorkersStopWritingWithoutAQuorum(t *testing.T) {
	simulate(t, workersSeed, func(in *injector) {
		owner := in.shard().Owner()
		in.crash(2)
		in.crash(3)
		time.Sleep(2 * time.Second)
		if in.acknowledges(5*time.Second) || in.processes[owner].lease.Valid() {
			in.checker.failf("%v keeps running without a quorum", owner)
		}
	})
}
