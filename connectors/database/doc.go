// SPDX-License-Identifier: Apache-2.0

// Package database has what the connectors of SQL databases share: connection pools and TLS modes.
package database
