// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"

	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/process"
)

// The values of --role.
const (
	roleVoter  = "voter"
	roleWorker = "worker"
)

func (o *clusterOptions) worker() bool { return o.role == roleWorker }

// checkRole validates --role without changing the data directory. A member may omit the flag.
func (o *serveOptions) checkRole() error {
	joined := datadir.HasNode(o.data)
	switch {
	case o.role == "":
		return nil
	case o.role != roleVoter && o.role != roleWorker:
		return process.Usage(fmt.Sprintf("--role %q is unknown; use voter or worker", o.role))
	case joined && o.worker() != datadir.IsWorker(o.data):
		return process.Usage(fmt.Sprintf("--role %[1]s: the node in %[2]s is not a %[1]s, and its role cannot change; "+
			"omit --role, or drop the node and join again with an empty directory", o.role, o.data))
	case !joined && o.worker() && o.join == "" && len(o.seedList) == 0:
		return process.Usage("--role worker needs --join or --seeds, because only a voter can found a cluster")
	}
	return nil
}
