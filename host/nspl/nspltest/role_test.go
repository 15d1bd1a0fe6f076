// SPDX-License-Identifier: Apache-2.0

package nspltest

import (
	"cmp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

func TestStatementsAboutRolesPrintCanonically(t *testing.T) {
	// An empty value means that the text is canonical.
	for text, want := range map[string]string{
		`CREATE ROLE ann LOGIN PASSWORD 'it''s \' VALID UNTIL '2031-05-01' IN ROLE a, "b-c"`: "",
		`create role "Ann" with nosuperuser inherit nologin`:                                 "CREATE ROLE ann NOLOGIN",
		"ALTER USER ann WITH PASSWORD NULL":                                                  "ALTER ROLE ann PASSWORD NULL",
		"CREATE ROLE ann CONNECTION LIMIT 5 LOGIN":                                           "CREATE ROLE ann LOGIN CONNECTION LIMIT 5",
		"ALTER USER ann CONNECTION LIMIT -1":                                                 "ALTER ROLE ann CONNECTION LIMIT -1",
		"ALTER USER ann SET App.Tenant TO 7":                                                 "ALTER ROLE ann SET app.tenant = '7'",
		`ALTER ROLE ann IN DATABASE d SET search_path = "S", public`:                         `ALTER ROLE ann IN DATABASE d SET search_path = '"S", public'`,
		"ALTER ROLE ann RESET ALL":                                                           "",
		`ALTER DATABASE my-shop SET app.x = 'it''s \'`:                                       "",
		"ALTER DATABASE d SET TIME ZONE DEFAULT":                                             "ALTER DATABASE d RESET timezone",
		"ALTER DATABASE d WITH CONNECTION LIMIT = -1":                                        "ALTER DATABASE d CONNECTION LIMIT -1",
		"CREATE DATABASE d WITH CONNECTION LIMIT 0":                                          "CREATE DATABASE d CONNECTION LIMIT 0",
		"SET ROLE ann":                        "SET role = 'ann'",
		"RESET ROLE":                          "RESET role",
		"RESET app.tenant":                    "",
		"DROP ROLE IF EXISTS ann":             "",
		`GRANT "select", "read" TO ann, bob`:  "",
		"REVOKE read FROM ann":                `REVOKE "read" FROM ann`,
		"GRANT READ ON DOMAIN my-shop TO ann": "",
		`GRANT update, select ON TABLE "s"."t", schema TO public`:            `GRANT SELECT, UPDATE ON "s.t", "schema" TO PUBLIC`,
		"REVOKE DELETE ON ALL TABLES IN SCHEMA s FROM ann":                   "",
		"ALTER DEFAULT PRIVILEGES IN SCHEMA s GRANT INSERT ON TABLES TO ann": "",
		"GRANT USAGE ON SCHEMA s TO ann":                                     "",
		"GRANT CONNECT ON DATABASE d TO ann":                                 "",
		"ALTER MATERIALIZED VIEW v OWNER TO ann":                             "ALTER VIEW v OWNER TO ann",
		"REVOKE ALL PRIVILEGES ON DATABASE d FROM ann":                       "REVOKE CONNECT ON DATABASE d FROM ann",
		"REVOKE ALL ON SCHEMA s FROM ann":                                    "REVOKE USAGE ON SCHEMA s FROM ann",
		"REVOKE CREATE ON SCHEMA public FROM PUBLIC":                         "",
		"REVOKE CONNECT, TEMP ON DATABASE d FROM PUBLIC":                     "REVOKE CONNECT, CREATE ON DATABASE d FROM PUBLIC",
		"GRANT a TO SESSION_USER":                                            "GRANT a TO session_user",
		"DROP USER IF EXISTS ann":                                            "DROP ROLE IF EXISTS ann",
		"ALTER ROLE ann VALID UNTIL '2031-05-01 08:00:00+0200'":              "",
		"ALTER ROLE ann VALID UNTIL 'Infinity'":                              "",
		"GRANT SELECT ON sequence TO ann":                                    "",
		"ALTER SCHEMA s OWNER TO ann":                                        "",
	} {
		want = cmp.Or(want, text)
		for _, source := range []string{text, want} {
			stmt, faults := parse.Statement(source)
			if len(faults) > 0 {
				t.Errorf("%s: %v", source, faults)
			} else if got := print.Statement(stmt); got != want {
				t.Errorf("%s became %s", source, got)
			}
		}
	}
}

func TestStatementsAboutRolesRejectWhatTheyWouldIgnore(t *testing.T) {
	for text, want := range map[string]string{
		"GRANT SELECT (a) ON t TO ann":               "a privilege on columns is not supported",
		"GRANT SELECT ON t TO ann WITH GRANT OPTION": "WITH GRANT OPTION is not supported",
		"GRANT ALL ON DATABASE d TO ann":             "ALL on a database is not supported",
		"GRANT USAGE ON t TO ann":                    "USAGE does not apply",
		"GRANT a, admin TO ann":                      "the user admin cannot have members",
		"CREATE ROLE ann SUPERUSER":                  "SUPERUSER is not supported",
		"ALTER ROLE ann CONNECTION LIMIT -2":         "out of range",
		"REVOKE CREATE ON SCHEMA s FROM ann":         "from a role is not supported",
		"REVOKE CREATE ON t FROM PUBLIC":             "do not apply",
		"GRANT CREATE ON SCHEMA s TO PUBLIC":         "CREATE is not supported",
		"ALTER ROLE ann LOGIN NOSUPERUSER":           "NOSUPERUSER is not supported",
		"ALTER ROLE ALL RESET ALL":                   "ALTER ROLE ALL is not supported",
		"CREATE ROLE current_user":                   "reserved",
		"CREATE USER ann WITH LOGIN PASSWORD 'x'":    "this option of CREATE USER",
		"CREATE USER ann PASSWORD 'x' NOSUPERUSER":   "this option of CREATE USER",
		"CREATE USER ann NOINHERIT":                  "this option of CREATE USER",
		"DROP ROLE ann, bob":                         "a list of roles",
		"DROP OWNED BY ann":                          "DROP OWNED is not supported",
		"GRANT USAGE ON SEQUENCE s TO ann":           "SEQUENCE is not supported",
		"CREATE ROLE public":                         "reserved",
		"CREATE ROLE ann PASWORD hunter2":            "found something else",
		"ALTER ROLE ann VALID UNTIL 'soon'":          "needs a date",
	} {
		if _, faults := parse.Statement(text); len(faults) == 0 || !strings.Contains(faults[0].Message, want) {
			t.Errorf("%s: got %v, want %q", text, faults, want)
		}
	}
}
