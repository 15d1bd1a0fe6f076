// SPDX-License-Identifier: Apache-2.0

// Package clickhouse tests the ClickHouse sink against the real engine.
package clickhouse
