// SPDX-License-Identifier: Apache-2.0

// Package replication mirrors each kind of database into each kind of target under seeded faults.
package replication
