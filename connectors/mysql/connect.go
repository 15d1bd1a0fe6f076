// SPDX-License-Identifier: Apache-2.0

// Package mysql is the connector for MySQL and MariaDB. Its source follows tables through the binary
// log and chunked snapshots. Its sink inserts rows, or upserts and deletes them by key.
package mysql

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	protocol "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// openTimeout is shorter than the host's own, so that the error names the server.
const openTimeout = 8 * time.Second

// Connector returns the MySQL connector.
func Connector() sdk.Connector {
	pools := &database.Pools[*session]{Disconnect: (*session).close}
	sources := &database.Sources{Identify: identifySource}
	return sdk.Connector{
		Descriptor: bundled.MySQL(),
		Describe:   describe,
		Checksum:   checksumTable,
		Source:     func() sdk.Source { return new(source) },
		Sink:       func() sdk.Sink { return &sink{pools: pools, sources: sources} },
	}
}

// config holds the connection settings of a client.
type config struct {
	address, user, password, schema string
	tls                             *tls.Config
}

// configure parses the settings of a client. Its errors do not quote the URL, which may hold a password.
func configure(settings map[string]string) (c config, err error) {
	u, err := url.Parse(settings["addr"])
	if err != nil || u.Scheme != "mysql" && u.Scheme != "mariadb" || u.Fragment != "" ||
		u.Hostname() == "" || u.User.Username() == "" || len(u.Path) < 2 {
		return c, errors.New("addr is not a URL like mysql://user:password@host:3306/database; " +
			"percent-encode special characters in the password")
	}
	host := u.Hostname()
	c = config{address: net.JoinHostPort(host, cmp.Or(u.Port(), "3306")), user: u.User.Username(), schema: u.Path[1:]}
	c.password, _ = u.User.Password()
	mode, hasMode := strings.CutPrefix(u.RawQuery, "sslmode=")
	isLocal := host == "localhost" || net.ParseIP(host).IsLoopback()
	switch {
	case mode != "" && !hasMode, strings.Contains(mode, "&"):
		return c, errors.New("addr accepts only the parameter sslmode")
	case hasMode:
	case isLocal && settings[bundled.TLSCAFile]+settings[bundled.TLSCertFile] == "":
		mode = "disable"
	default:
		mode = "verify-full"
	}
	c.tls, err = database.TLSConfig(host, mode, settings)
	return c, err
}

// Error codes of the server.
const (
	codeDatabaseDenied, codeLoginDenied, codeUnknownDatabase, codePrivilegeDenied = 1044, 1045, 1049, 1227

	codeTableDenied, codeColumnDenied, codeUnknownTable, codeUnknownColumn = 1142, 1143, 1146, 1054

	codeDuplicateColumn, codeSyntax, codeLogUnreadable = 1060, 1064, 1236

	codeUnspecified, codeUnsupported, codeSeveralRows = 1105, 1235, 1242

	codeLockTimeout, codeInterrupted, codeTableSkipped = 1205, 1317, 1684
)

// errorCode returns 0 unless err is a response of the server.
func errorCode(err error) uint16 {
	if e, ok := errors.AsType[*protocol.MyError](err); ok {
		return e.Code
	}
	return 0
}

// explain names the server in an error, which is definitive if only an administrator can fix it.
func (c config) explain(err error) error {
	text := err.Error()
	if e, ok := errors.AsType[*protocol.MyError](err); ok {
		text = fmt.Sprintf("%s (error %d)", e.Message, e.Code)
	}
	if errors.Is(err, protocol.ErrBadConn) {
		text = "the connection has failed: " + text
	}
	// The library does not wrap the errors of a handshake. MySQL's generated certificate names no host.
	switch {
	case strings.Contains(text, "failed to verify certificate"):
		text += "; set tls_ca_file to the server's ca.pem, and use sslmode=verify-ca if the server has generated it"
	case strings.Contains(text, "does not support TLS"):
		text += "; enable it there, or add ?sslmode=disable to addr"
	case errorCode(err) == codePrivilegeDenied:
		text += "; a source needs GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.*"
	}
	explained := fmt.Errorf("MySQL at %s: %s", c.address, strings.ToValidUTF8(text, "\uFFFD"))
	refusals := []uint16{codeDatabaseDenied, codeLoginDenied, codeUnknownDatabase, codePrivilegeDenied}
	if sdk.IsDefinitive(err) || slices.Contains(refusals, errorCode(err)) {
		return sdk.Definitive(explained)
	}
	return explained
}

// session is a connection. It uses UTF-8 and UTC, whatever the server's defaults are.
type session struct {
	*client.Conn
	socket  *socket
	mariaDB bool
	// server distinguishes the servers behind one address.
	server string
	// foldsCase means that the names of databases and tables ignore case.
	foldsCase bool
	maxPacket int
	// lacksNamedLocks means that the server has rejected GET_LOCK.
	lacksNamedLocks bool
}

// socket is the connection beneath TLS, where it is known whether a read may have to wait.
type socket struct {
	net.Conn
	// read replaces Conn.Read unless it is nil.
	read func([]byte) (int, error)
}

func (s *socket) Read(p []byte) (int, error) {
	if s.read != nil {
		return s.read(p)
	}
	return s.Conn.Read(p)
}

// connect opens a session, and assigns some variables in it.
func (c config) connect(ctx context.Context, assignments string) (*session, error) {
	ctx, cancel := osclock.WithTimeout(ctx, openTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.address)
	if err != nil {
		return nil, err
	}
	s := &session{socket: &socket{Conn: conn}}
	if err := s.within(ctx, func() error { return s.logIn(ctx, c, assignments) }); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *session) logIn(ctx context.Context, c config, assignments string) (err error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return s.socket, nil }
	s.Conn, err = client.ConnectWithDialer(ctx, "tcp", c.address, c.user, c.password, c.schema, dial,
		func(conn *client.Conn) error {
			conn.BufferSize = capture.ChunkBytes
			conn.SetTLSConfig(c.tls)
			conn.SetAttributes(map[string]string{"program_name": "nervix"})
			return conn.SetCollation("utf8mb4_general_ci")
		})
	if err != nil {
		return err
	}
	err = s.exec("SET NAMES utf8mb4, time_zone = '+00:00', sql_select_limit = 18446744073709551615, " +
		"sql_quote_show_create = 1, sql_safe_updates = 0, autocommit = 1, completion_type = 0, " + assignments)
	if err != nil {
		return err
	}
	if err := s.verifySettings(commonSettings); err != nil {
		return err
	}
	row, err := s.queryRow(5, "SELECT @@version, @@hostname, @@server_id, @@lower_case_table_names, @@max_allowed_packet")
	s.mariaDB = strings.Contains(row[0], "MariaDB")
	s.server = row[1] + " " + row[2]
	s.foldsCase = row[3] != "0"
	s.maxPacket = int(parseUint(row[4]))
	return err
}

// close may be called from any goroutine, and interrupts the current command.
func (s *session) close() { _ = s.socket.Close() }

// within calls f, and closes the session if ctx ends meanwhile.
func (s *session) within(ctx context.Context, f func() error) error {
	stop := context.AfterFunc(ctx, s.close)
	err := f()
	if !stop() {
		return errors.New("the server has not responded in time")
	}
	return err
}

func (s *session) exec(sql string) error {
	_, err := s.query(0, sql)
	return err
}

// query returns the text of the first columns of each row. NULL is empty.
func (s *session) query(columns int, sql string, arguments ...any) (rows [][]string, _ error) {
	result, err := s.Execute(sql, arguments...)
	if err != nil {
		return nil, err
	}
	defer result.Close()
	for n := 0; result.Resultset != nil && n < len(result.Values); n++ {
		row := make([]string, columns)
		for i := range row {
			text, err := result.GetString(n, i)
			if err != nil {
				return nil, err
			}
			row[i] = strings.Clone(text)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// queryRow returns the first row, or empty values if there is none.
func (s *session) queryRow(columns int, sql string) ([]string, error) {
	rows, err := s.query(columns, sql)
	if len(rows) == 0 {
		return make([]string, columns), err
	}
	return rows[0], nil
}

// queryMap returns the second column of a query by its first, in lower case.
func (s *session) queryMap(sql string) (map[string]string, error) {
	rows, err := s.query(2, sql)
	values := make(map[string]string)
	for _, row := range rows {
		values[strings.ToLower(row[0])] = row[1]
	}
	return values, err
}

func parseUint(text string) uint64 {
	n, _ := strconv.ParseUint(text, 10, 64)
	return n
}

func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// quoteAll returns a list of names with commas.
func quoteAll(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, quote(name))
	}
	return strings.Join(quoted, ", ")
}

// tableName is a table in a database.
type tableName struct{ schema, name string }

func (n tableName) String() string { return quote(n.schema) + "." + quote(n.name) }

// resolve returns the table that an option names.
func (c config) resolve(option string) tableName {
	parts := descriptor.SplitTableName(option)
	if len(parts) == 1 {
		return tableName{c.schema, parts[0]}
	}
	return tableName{parts[0], strings.Join(parts[1:], ".")}
}

// fold returns the same value for all spellings of a table's name.
func (s *session) fold(n tableName) tableName {
	if s.foldsCase {
		return tableName{strings.ToLower(n.schema), strings.ToLower(n.name)}
	}
	return n
}
