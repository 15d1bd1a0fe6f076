// SPDX-License-Identifier: Apache-2.0

package descriptor

// InstanceOf returns the instance, from 0, that reads a partition whose position the host stores.
// Partitions are numbered from 1 and assigned round-robin. Replaying the control log depends on
// this rule, so it cannot change.
func InstanceOf(partition uint32, instances int) int {
	return int((partition - 1) % uint32(max(instances, 1)))
}
