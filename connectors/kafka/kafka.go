// SPDX-License-Identifier: Apache-2.0

// Package kafka is the Kafka connector, built on franz-go.
//
// The source reads one topic, either as a member of a consumer group (group.go) or from offsets that
// the host stores (domain.go). Both use a ledger, which tracks every record from fetch to commit. The
// sink is an idempotent producer that waits for all in-sync replicas. Under MODE EXACTLY ONCE it
// writes transactions (transaction.go).
package kafka

import (
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Connector returns the Kafka connector.
func Connector() sdk.Connector {
	return sdk.Connector{
		Descriptor: bundled.Kafka(),
		Describe:   describeTopic,
		Source:     func() sdk.Source { return new(source) },
		Sink:       func() sdk.Sink { return new(transactionalSink) },
	}
}
