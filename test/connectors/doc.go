// SPDX-License-Identifier: Apache-2.0

// Package connectors tests, with real processes, the connectors inside nervixd and the descriptors that clients keep.
package connectors
