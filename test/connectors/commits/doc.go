// SPDX-License-Identifier: Apache-2.0

// Package commits tests and measures MODE EXACTLY ONCE on real PostgreSQL, Kafka, S3 and Iceberg servers.
package commits
