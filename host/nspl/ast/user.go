// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// CreateUser is `CREATE USER name WITH PASSWORD string [RESTRICTED]`. It is no Definition: its text is never stored or shown.
type CreateUser struct {
	Create
	Password Secret
	// Restricted makes a user without rights in place of an administrator.
	Restricted bool
}

// AlterUser is `ALTER USER name WITH PASSWORD string`.
type AlterUser struct {
	Node
	Name     Ident
	Password Secret
}

func (*AlterUser) statement() {}

// Grant is `GRANT right TO user` or `REVOKE right FROM user`. A right is `READ|WRITE ON DOMAIN name`, or `ADMIN` with a zero Domain.
type Grant struct {
	Node
	Revoke       bool
	Right        ident.Right
	Domain, User Ident
}

func (*Grant) statement() {}

// ShowGrants is `SHOW GRANTS`: the rights of the user who asks.
type ShowGrants struct{ Node }

func (*ShowGrants) statement() {}
