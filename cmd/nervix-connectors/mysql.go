// SPDX-License-Identifier: Apache-2.0

package main

import "github.com/nervix-go/nervix/connectors/mysql"

func init() { kinds["mysql"] = mysql.Connector }
