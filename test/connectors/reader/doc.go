// SPDX-License-Identifier: Apache-2.0

// Package reader tests outside connectors against a node: one on sdk.Reader, and others with the traits
// of bundled connectors.
package reader
