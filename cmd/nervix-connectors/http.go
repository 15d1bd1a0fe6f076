// SPDX-License-Identifier: Apache-2.0

package main

import httpconn "github.com/nervix-go/nervix/connectors/http"

func init() { kinds["http"], kinds["prometheus"] = httpconn.Connector, httpconn.Prometheus }
