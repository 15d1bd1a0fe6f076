// SPDX-License-Identifier: Apache-2.0

// Package dialect compares databases of PostgreSQL's dialect with a real PostgreSQL.
package dialect

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

// A pair has a connection to an empty database on each server.
type pair struct{ ours, theirs *pgclient.Conn }

// databases counts those on the shared PostgreSQL, to name them.
var databases int

func newPair(t *testing.T) pair {
	databases++
	name := "dialect" + strconv.Itoa(databases)
	reference := servers.Postgres(t)
	pgclient.Connect(t, reference.URL).Run("CREATE DATABASE " + name + " TEMPLATE template0 LC_CTYPE 'C.UTF-8'")
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	p := pair{pgclient.CreateDatabase(t, node, name), pgclient.Connect(t, "postgresql://test@"+reference.Addr+"/"+name)}
	p.run("SET TIME ZONE 'UTC'; SET jit = off")
	return p
}

func (p pair) run(sql string) {
	p.theirs.Run(sql)
	p.ours.Run(sql)
}

// An answer is the outcome of the last statement of a request.
type answer struct {
	err   error
	names []string
	// values has the OID of each column, and then the values row by row.
	values []string
}

const (
	numericOID, numericArrayOID = 1700, 1231
	textOID, textArrayOID       = 25, 1009
	firstUserOID                = 16384
)

// textOIDs maps varchar and its array to text and its array.
var textOIDs = map[uint32]uint32{1043: textOID, 1015: textArrayOID}

var trailingZeros = regexp.MustCompile(`\.0+\b|(\.\d*[1-9])0+\b`)

// ask sends a request. It removes the trailing zeros of numerics, and treats varchar and enums as text.
func ask(t *testing.T, conn *pgclient.Conn, sql string) (a answer) {
	results, err := conn.PgConn().Exec(t.Context(), sql).ReadAll()
	if err != nil {
		if state := pgclient.State(err); state == "" || state == "XX000" {
			t.Errorf("%s: %v", sql, err)
		}
		return answer{err: err}
	}
	result := results[len(results)-1]
	for _, field := range result.FieldDescriptions {
		a.names = append(a.names, field.Name)
		oid := cmp.Or(textOIDs[field.DataTypeOID], field.DataTypeOID)
		if oid >= firstUserOID { // an enum, or an array of one
			oid = textOID
			if field.DataTypeSize < 0 {
				oid = textArrayOID
			}
		}
		a.values = append(a.values, fmt.Sprint(oid))
	}
	for _, row := range result.Rows {
		for i, value := range row {
			switch oid := result.FieldDescriptions[i].DataTypeOID; {
			case value == nil:
				value = []byte("(null)")
			case oid == numericOID, oid == numericArrayOID:
				value = trailingZeros.ReplaceAll(value, []byte("$1"))
			}
			a.values = append(a.values, string(value))
		}
	}
	return a
}

func (a answer) String() string {
	if a.err != nil {
		return a.err.Error()
	}
	return fmt.Sprintf("%q", a.values)
}
