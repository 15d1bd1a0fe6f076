// SPDX-License-Identifier: Apache-2.0

package main

import s3conn "github.com/nervix-go/nervix/connectors/s3"

func init() { kinds["s3"] = s3conn.Connector }
