// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// HealthStatus is whether a running domain or operator can produce rows.
type HealthStatus string

// The statuses. Backpressure and a source without new data are Healthy.
const (
	Healthy           HealthStatus = "healthy"
	HealthFinished    HealthStatus = "finished"    // every source has been read to its end
	HealthStarved     HealthStatus = "starved"     // there is no source, entry or valid row to work on
	HealthUnknown     HealthStatus = "unknown"     // an owner is up, but has not reported
	HealthBlocked     HealthStatus = "blocked"     // an operator fails, or waits for something missing
	HealthUnavailable HealthStatus = "unavailable" // a shard does not run
)

// Health is a status with its explanation, which has no values of rows.
type Health struct {
	Status HealthStatus
	Reason string `json:",omitempty"`
}

// StarvedReason explains why a generator produces no rows.
func StarvedReason(relay ident.Name) string {
	return "materialized relay " + string(relay) + " has no entries to generate rows from"
}

// A ShardSample has the counters and the health of a running shard. Unlike an Observation, its cost
// does not grow with branches, files or partitions. Its JSON passes between nodes.
type ShardSample struct {
	Run ShardRun
	// Execution is unique within the node's process. If it changes within a Run, the shard has restarted.
	Execution uint64
	Operators []OperatorSample
}

// A ShardRun identifies a shard from one committed start, restart or move to the next.
type ShardRun struct {
	Shard               ident.ShardID
	Created, OwnerEpoch ident.Revision
	Generation          ident.Generation
	Attempt             uint64
}

// An OperatorSample describes one subtask of an operator.
type OperatorSample struct {
	// Declared is the table or view that the operator was generated for, or else Ref.
	Ref, Declared ident.Ref
	Health        Health
	// Instance is unique within the node's process. The counters of a new instance start at zero.
	Instance uint64

	// Received counts all input rows, and ReceivedExternal those from outside Declared.
	Received, ReceivedExternal uint64 `json:",omitempty"`
	// Sent counts the output rows by relay, and Written those that a sink has accepted.
	Sent                              map[ident.Name]uint64 `json:",omitempty"`
	Written, RowErrors, GuestRestarts uint64                `json:",omitempty"`
	// Failures counts the errors of a source or sink, and LastFailure explains the latest. Unlike
	// Health, they show a failure that began and ended between two samples.
	Failures    uint64 `json:",omitempty"`
	LastFailure string `json:",omitempty"`
	// Lag is the number of unacknowledged records at a source.
	Lag uint64 `json:",omitempty"`
	// StateShapes has the shape of the operator's keyed state, followed by those that convert to it.
	StateShapes []model.StateShape `json:",omitempty"`
}
