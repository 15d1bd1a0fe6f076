// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/nervix-go/nervix/connectors/kafka"

func init() { kinds["kafka"] = kafka.Connector }
