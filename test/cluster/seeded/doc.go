// SPDX-License-Identifier: Apache-2.0

// Package seeded tests nodes as an orchestrator runs them: with seeds, environment variables and
// health probes, and with the arguments of the Kubernetes manifests.
package seeded
