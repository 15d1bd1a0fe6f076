// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database"
)

// neutralSettings names every setting that pgconn would otherwise take from a PG* variable, a file in
// the home directory or a built-in default. configure replaces the placeholders.
const neutralSettings = "host=unset.invalid port=5432 user=unset password=unset sslmode=disable sslrootcert='' " +
	"sslcert='' sslkey='' sslcertmode=allow sslnegotiation=postgres connect_timeout=0 target_session_attrs=any " +
	"channel_binding=prefer require_auth='' min_protocol_version=3.0 max_protocol_version=3.0"

// ignoredParameters are hints for other drivers' pools and timeouts, which hosted services put into
// their URLs.
var ignoredParameters = []string{
	"connect_timeout", "pgbouncer", "connection_limit", "pool_timeout", "supa", "uselibpqcompat",
}

// configure returns the connection settings of a client. Its errors do not quote the URL, which may
// hold a password.
func configure(client map[string]string) (*pgconn.Config, error) {
	u, err := url.Parse(client["addr"])
	if err != nil || u.Scheme != "postgres" && u.Scheme != "postgresql" || u.Fragment != "" {
		return nil, errors.New("addr is not a URL like postgres://user:password@host:5432/database?sslmode=verify-full; " +
			"percent-encode special characters in the password")
	}
	port, err := strconv.ParseUint(cmp.Or(u.Port(), "5432"), 10, 16)
	switch {
	case u.Hostname() == "" || strings.ContainsAny(u.Hostname(), ",/"):
		return nil, errors.New("addr must name exactly one host")
	case err != nil || port == 0:
		return nil, errors.New("the port in addr must be between 1 and 65535")
	case u.User.Username() == "":
		return nil, errors.New("addr must name a user, as in postgres://user:password@host/database")
	}
	config, err := pgconn.ParseConfig(neutralSettings)
	if err != nil {
		return nil, err
	}
	config.Host, config.Port, config.Database = u.Hostname(), uint16(port), strings.TrimPrefix(u.Path, "/")
	config.User = u.User.Username()
	config.Password, _ = u.User.Password()
	config.RuntimeParams = map[string]string{"application_name": "nervix", "client_encoding": "UTF8"}
	parameters, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, errors.New("the parameters in addr are malformed")
	}
	for name := range parameters {
		switch value := parameters.Get(name); {
		case len(parameters[name]) > 1:
			return nil, fmt.Errorf("addr has the parameter %q twice", name)
		case name == "sslmode", slices.Contains(ignoredParameters, name):
		case name == "sslrootcert" && value == "system" && parameters.Get("sslmode") == "verify-full":
		case name == "sslrootcert", name == "sslcert", name == "sslkey":
			return nil, fmt.Errorf("addr has the parameter %q; use tls_ca_file, tls_cert_file and tls_key_file", name)
		case name == "application_name", name == "options":
			config.RuntimeParams[name] = value
		case name == "channel_binding" && (value == "disable" || value == "prefer" || value == "require"):
			config.ChannelBinding = value
		default:
			return nil, fmt.Errorf("addr has the unsupported parameter %q; "+
				"it accepts sslmode, application_name, options and channel_binding=disable|prefer|require", name)
		}
	}
	config.TLSConfig, err = database.TLSConfig(config.Host, parameters.Get("sslmode"), client)
	return config, err
}

func address(config *pgconn.Config) string {
	return net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port)))
}
