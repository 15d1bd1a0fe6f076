// SPDX-License-Identifier: Apache-2.0

package model

import "github.com/nervix-go/nervix/host/kernel/ident"

// Endpoint is the plan of an HTTP endpoint, together with its virtual host.
type Endpoint struct {
	Ref         ident.Ref
	Fingerprint Fingerprint
	// Hosts are in lower case and have no port.
	Hosts []string
	Path  string
	// Token is the bearer token as written, possibly with secret references; empty if none is required.
	Token string
}
