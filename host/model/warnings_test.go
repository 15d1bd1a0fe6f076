// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"context"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/storage/resource/protosource"
)

func TestWarningsOfChangedData(t *testing.T) {
	const (
		proto = `syntax = "proto3";
message Plain { int64 id = 1; int64 n = 2; string note = 3; }
message Present { int64 id = 1; optional int64 n = 2; string note = 3; }`
		base = `CREATE SCHEMA s (id I64, n I64 OPTIONAL, note STRING OPTIONAL);
CREATE RELAY r SCHEMA s UNBRANCHED;
CREATE RELAY pairs SCHEMA s UNBRANCHED;
CREATE RESOURCE protos;
CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = 'postgres://u@db.invalid/d?sslmode=disable'};
CREATE TABLE t (id BIGINT PRIMARY KEY, n BIGINT);
CREATE VIEW v AS SELECT id FROM t;
`
		codec      = "CREATE CODEC c FROM PROTOBUF USING RESOURCE protos VERSION 1 MESSAGE "
		encode     = "CREATE EMITTER e FROM r TO FILE 'out' ENCODE USING c;"
		addField   = "ALTER SCHEMA s ADD FIELD extra I64 OPTIONAL;"
		addColumn  = "ALTER TABLE t ADD COLUMN extra BIGINT;"
		correlator = "CREATE CORRELATOR c LEFT FROM r RIGHT FROM r "
		pairing    = " MATCH EARLIEST MAX TIME 1m ON CORRELATION TIMEOUT DROP, DROP TO pairs SET id = left.id;"
		unwritten  = "EMITTER e keeps its VALUES, and so does not write the new columns of "
	)
	copyOf := func(input string) string {
		return "CREATE EMITTER e FROM " + input + " TO POSTGRES db INSERT TO TABLE 'copy'"
	}
	options := []model.Option{
		model.CompileSQL(sql.Compiler()),
		model.CompileProtobuf(func(c *ast.ProtobufCodec) ([]byte, error) {
			tree, _ := protosource.Directory(fstest.MapFS{"test.proto": {Data: []byte(proto)}})
			return protosource.Compile(context.Background(), tree, c.Files(), c.Includes(), c.Message.Value)
		}),
	}
	for _, c := range []struct{ stored, change, want string }{
		{codec + "'Plain' TO SCHEMA s;", encode, "CODEC c writes a null as zero in the fields n"},
		{codec + "'Present' TO SCHEMA s;", encode, ""},
		{"", codec + "'Plain' TO SCHEMA s;", ""},

		{copyOf("r") + ";", addField, unwritten + "SCHEMA s"},
		{copyOf("t") + ";", addColumn, unwritten + "TABLE t"},
		{copyOf("v") + ";", "CREATE OR REPLACE VIEW v AS SELECT id, n AS extra FROM t;", unwritten + "VIEW v"},
		{copyOf("v") + ";", addColumn, ""},
		{copyOf("r") + " VALUES {'id' = input.id};", addField, ""},
		{copyOf("t") + ";", "DROP EMITTER e;" + addColumn + copyOf("t") + ";", ""},
		{"CREATE EMITTER e FROM r TO FILE 'out' ENCODE JSON;", addField, ""},

		{
			"", correlator + "CORRELATE WHERE left.id = right.id" + pairing,
			"both sides read every row of RELAY r, so a row can be paired with itself",
		},
		{"", correlator + "CORRELATE WHERE left.id = right.n" + pairing, ""},
		{"", correlator + "CORRELATE WHERE left.id = right.id AND left.n < right.n" + pairing, ""},
		{"", correlator + "WHERE right.n > 0 CORRELATE WHERE left.id = right.id" + pairing, ""},
	} {
		before, errs := model.CheckChanges(catalog.New("d", nil), nspltest.Parse[ast.Statement](t, base+c.stored), options...)
		if len(errs) > 0 {
			t.Fatalf("%s: %v", c.stored, errs)
		}
		after, errs := model.CheckChanges(before.Catalog, nspltest.Parse[ast.Statement](t, c.change), options...)
		var got []string
		for _, d := range append(errs, after.Warnings...) {
			got = append(got, d.Message)
		}
		if strings.Join(got, "\n") != c.want {
			t.Errorf("%s\n%s\ngot %q, want %q", c.stored, c.change, got, c.want)
		}
	}
}
