// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/nervix-go/nervix/connectors/broker"

func init() { kinds["nats"] = broker.NATS }
