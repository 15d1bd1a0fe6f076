// SPDX-License-Identifier: Apache-2.0

// Package reader tests a connector on sdk.Reader against a node.
package reader
