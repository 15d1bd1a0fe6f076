// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/nervix-go/nervix/connectors/clickhouse"

func init() { kinds["clickhouse"] = clickhouse.Connector }
