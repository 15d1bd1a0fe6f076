// SPDX-License-Identifier: Apache-2.0

package observe

import "time"

// Pool describes a group of workers and their queue.
type Pool struct {
	Workers, Running int
	// Pending counts the tasks that are queued or running.
	Pending                       int
	Admitted, Completed, Rejected uint64
	// Queued is the total time that tasks have waited, and Busy the total time that workers were not idle.
	Queued, Busy time.Duration
}

// Readings returns the metrics of the pool. domain is "-" for a pool of the whole node.
func (p Pool) Readings(class, domain, node string) []Reading {
	labels := []string{class, domain, node}
	return []Reading{
		{Metric: Workers, Value: float64(p.Workers), Labels: labels},
		{Metric: WorkersRunning, Value: float64(p.Running), Labels: labels},
		{Metric: WorkerTasksPending, Value: float64(p.Pending), Labels: labels},
		{Metric: WorkerTasksAdmittedTotal, Value: float64(p.Admitted), Labels: labels},
		{Metric: WorkerTasksTotal, Value: float64(p.Completed), Labels: labels},
		{Metric: WorkerTasksRejectedTotal, Value: float64(p.Rejected), Labels: labels},
		{Metric: WorkerQueueSecondsTotal, Value: p.Queued.Seconds(), Labels: labels},
		{Metric: WorkerBusySecondsTotal, Value: p.Busy.Seconds(), Labels: labels},
	}
}
