// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

func TestConfigureIgnoresTheEnvironment(t *testing.T) {
	home := t.TempDir()
	if err := os.WriteFile(home+"/.pgpass", []byte("*:*:*:*:from-pgpass\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"HOME": home, "PGHOST": "other.invalid", "PGPORT": "1", "PGDATABASE": "other", "PGUSER": "other", "PGPASSWORD": "other",
		"PGSSLMODE": "require", "PGSSLROOTCERT": home + "/none", "PGOPTIONS": "-cx=y", "PGTZ": "Asia/Tokyo",
		"PGTARGETSESSIONATTRS": "standby", "PGREQUIREAUTH": "gss",
	} {
		t.Setenv(name, value)
	}
	c, err := configure(map[string]string{"addr": "postgres://me@db.invalid?sslmode=disable"})
	if err != nil {
		t.Fatal(err)
	}
	got := []any{address(c), c.User, c.Password, c.Database, c.RequireAuth, c.TLSConfig == nil, c.ValidateConnect == nil, len(c.Fallbacks), len(c.RuntimeParams)}
	if want := []any{"db.invalid:5432", "me", "", "", "", true, true, 0, 2}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestConfigureVerifiesTheHostName(t *testing.T) {
	c, err := configure(map[string]string{"addr": "postgresql://me:p%40ss@db.invalid:6432/shop?sslmode=verify-full"})
	if err != nil {
		t.Fatal(err)
	}
	if c.Password != "p@ss" || c.Database != "shop" || c.TLSConfig.ServerName != "db.invalid" || c.TLSConfig.InsecureSkipVerify || len(c.Fallbacks) > 0 {
		t.Errorf("%+v", c)
	}
}

func TestConfigureErrorsQuoteNoPassword(t *testing.T) {
	for addr, want := range map[string]string{
		"host=db password=hunter2":                                        "not a URL",
		"postgres://me:hunter2/@db.invalid/shop?sslmode=disable":          "not a URL",
		"postgres://me:hunter2@/shop?sslmode=disable":                     "exactly one host",
		"postgres://me:hunter2@a.invalid,b.invalid/shop?sslmode=disable":  "exactly one host",
		"postgres://me:hunter2@db.invalid:70000/shop?sslmode=disable":     "port",
		"postgres://db.invalid/shop?sslmode=disable":                      "name a user",
		"postgres://me:hunter2@db.invalid/shop":                           "needs sslmode",
		"postgres://me:hunter2@db.invalid/shop?sslmode=prefer":            "needs sslmode",
		"postgres://me@db.invalid/shop?sslmode=verify-full&sslmode=allow": "twice",
		"postgres://me@db.invalid/shop?sslmode=disable&password=hunter2":  `unsupported parameter "password"`,
	} {
		_, err := configure(map[string]string{"addr": addr})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", addr, err, want)
		}
	}
}
