// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// password is that of every user but the administrator.
const password = "a-long-password"

// tableGrants has the privileges on the tables and views of each database.
var tableGrants = map[string][]string{
	"shop": {
		"GRANT SELECT, INSERT, UPDATE, DELETE ON progress, accounts, orders, payments TO shop_application",
		"GRANT SELECT ON order_facts, balances TO shop_analysts",
	},
	"supply": {"GRANT SELECT ON price_list TO supply_analysts"},
}

// createUsers grants privileges on whole databases, since the previous release has no others.
func (tr *trial) createUsers() {
	create := func(user, privilege, database string) {
		tr.exec(tr.adminURL(database),
			fmt.Sprintf("CREATE USER %s WITH PASSWORD '%s' RESTRICTED", user, password),
			fmt.Sprintf("GRANT %s ON DOMAIN %s TO %s", privilege, database, user))
	}
	create("shop_application", "WRITE", "shop")
	for _, database := range databases {
		create(database+"_engineer", "WRITE", database)
		create(database+"_analyst", "ROWS", database)
	}
}

// createRoles moves the privileges of the users to roles, and narrows them to single tables and views.
func (tr *trial) createRoles() {
	for _, database := range databases {
		for _, user := range []string{database + "_engineer", database + "_analyst"} {
			tr.exec(tr.adminURL(database), "CREATE ROLE "+user+"s", "GRANT "+user+"s TO "+user)
		}
		tr.grantRoles(database)
		tr.exec(tr.adminURL(database),
			fmt.Sprintf("REVOKE READ ON DOMAIN %[1]s FROM %[1]s_engineer", database),
			fmt.Sprintf("REVOKE READ ON DOMAIN %[1]s FROM %[1]s_analyst", database))
	}
	tr.exec(tr.adminURL("shop"), "REVOKE READ ON DOMAIN shop FROM shop_application")
}

// grantRoles grants all privileges in a database.
func (tr *trial) grantRoles(database string) {
	tr.exec(tr.adminURL(database), fmt.Sprintf("GRANT WRITE ON DOMAIN %[1]s TO %[1]s_engineers", database))
	tr.exec(tr.engineerURL(database), tableGrants[database]...)
}

// checkPrivileges checks that no team reaches the other's database, and that analysts read no table.
func (tr *trial) checkPrivileges() {
	if !tr.upgraded {
		return
	}
	const insufficientPrivilege = "42501"
	t := tr.t
	for i, database := range databases {
		analyst := pgclient.Connect(t, pgclient.UserURL(tr.node(), database, database+"_analyst", password))
		analyst.ExpectError("SELECT * FROM erp_products", insufficientPrivilege)
		_ = analyst.Close(t.Context())

		outsider := databases[1-i] + "_engineer"
		_, err := pgx.Connect(t.Context(), pgclient.UserURL(tr.node(), database, outsider, password))
		if pgclient.State(err) == "" {
			t.Errorf("%s was not rejected by %s (error: %v)", outsider, database, err)
		}
	}
}
