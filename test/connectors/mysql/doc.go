// SPDX-License-Identifier: Apache-2.0

// Package mysql tests the MySQL connector against real MySQL and MariaDB servers.
package mysql
