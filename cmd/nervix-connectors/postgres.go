// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/nervix-go/nervix/connectors/postgres"

func init() { kinds["postgres"] = postgres.Connector }
