// SPDX-License-Identifier: Apache-2.0

package ident

// Right is what a user may do. Each includes those with lower numbers. The numbers are stored, and are bits so that grants form a set.
type Right uint8

// The rights. RightLogin is that of every user; READ and WRITE are held on a domain.
const (
	RightLogin Right = 0
	RightRead  Right = 1
	RightWrite Right = 2
	RightAdmin Right = 4
)

// String is the keyword of the highest right in r.
func (r Right) String() string {
	switch {
	case r >= RightAdmin:
		return "ADMIN"
	case r >= RightWrite:
		return "WRITE"
	case r == RightRead:
		return "READ"
	}
	return "LOGIN"
}

// Changed is the set r after a GRANT or REVOKE. Nobody writes without reading, so WRITE goes with READ.
func (r Right) Changed(right Right, revoke bool) Right {
	if revoke {
		return r & (right - 1)
	}
	return r | right
}

// On names the right as GRANT does; domain is empty for ADMIN.
func (r Right) On(domain Domain) string {
	if domain == "" {
		return r.String()
	}
	return r.String() + " ON DOMAIN " + string(domain)
}
