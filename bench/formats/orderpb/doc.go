// SPDX-License-Identifier: Apache-2.0

// Package orderpb has the generated Protobuf messages that the benchmark of the formats compares with.
package orderpb

import _ "embed"

// Source is the file that the messages are generated from.
//
//go:embed order.proto
var Source string
