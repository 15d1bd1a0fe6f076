// SPDX-License-Identifier: Apache-2.0

package fileconn

// ConnectorAt is the connector with a clock of the test, and its bound on open files.
var ConnectorAt = connectorAt
