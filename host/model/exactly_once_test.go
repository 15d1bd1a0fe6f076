// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

func TestExactlyOnceIsRejectedWhereItCannotHold(t *testing.T) {
	d := newDomain(t, feedBase+`
CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = 'broker.invalid:9092'};
CREATE CLIENT h TYPE HTTP CONFIG {'endpoint' = 'http://web.invalid'};
CREATE JUNCTION j FROM a TO b;
CREATE EMITTER once FROM b TO FILE 'once' MODE EXACTLY ONCE ENCODE JSON;
CREATE EMITTER web FROM b TO HTTP h ENCODE JSON;`)
	const create, mode = "CREATE EMITTER e FROM a ", " MODE EXACTLY ONCE ENCODE JSON"
	for _, c := range []struct{ text, reason string }{
		{create + "TO FILE 'x'" + mode + " INHERIT n SET t = now()", ""},
		{create + ", b TO FILE 'x' MODE EXACTLY ONCE ACK TIMEOUT 5s ENCODE CSV", ""},
		{"CREATE INGESTOR i FROM STDIN DECODE JSON TO c", ""},
		{"CREATE INGESTOR i FROM KAFKA k TOPIC t OFFSET BY DOMAIN DECODE JSON TO a", ""},

		{create + "TO STDOUT" + mode, "the STDOUT sink does not support it"},
		{create + "TO CLIENT SCHEMA s MODE EXACTLY ONCE", "the CLIENT sink does not support it"},
		{"ALTER EMITTER web SET MODE EXACTLY ONCE", "the HTTP sink does not support it"},
		{create + "TO FILE 'x' PARTITION BY (n)" + mode, "spans several files"},
		{create + "TO FILE 'x' MODE EXACTLY ONCE ENCODE PARQUET", "for PARQUET"},
		{create + "WHERE input.t < now() TO FILE 'x'" + mode, "a filter or key of emitter e"},
		{create + "TO FILE 'x'" + mode + " INHERIT ALL WHERE uuid_v4() > '8'", "a filter or key of emitter e"},
		{create + "TO FILE 'x'" + mode + " INHERIT n SET t = now() WHERE output.t > input.t", "a filter or key of emitter e"},
		{"CREATE DETACHED EMITTER e FROM a TO FILE 'x'" + mode, "emitter e is DETACHED"},

		{"CREATE INGESTOR i FROM STDIN DECODE JSON TO a", "ingestor i does not number its records"},
		{"CREATE INGESTOR i FROM CLIENT SCHEMA s TO a", "ingestor i does not number its records"},
		{"CREATE VHOST v example; CREATE ENDPOINT p ON v PATH '/' TYPE HTTP; CREATE INGESTOR i FROM ENDPOINT p DECODE JSON TO a",
			"ingestor i does not number its records"},
		{"CREATE INGESTOR i FROM KAFKA k TOPIC t OFFSET BY DOMAIN MODE NO_ACK PARALLEL DECODE JSON TO a", "uses NO_ACK"},
		{"CREATE INGESTOR i PARALLELISM 2 FROM KAFKA k TOPIC t OFFSET BY CONSUMER GROUP g DECODE JSON TO a", "consumer group"},
		{"CREATE JUNCTION second FROM a TO b", "several paths lead from ingestor feed to relay b"},
		{"CREATE JUNCTION x FROM c TO z ON MESSAGE ERROR SEND TO b SET n = 1", "error records of junction x"},
		{create + "TO FILE 'x' ENCODE JSON ON MESSAGE ERROR SEND TO b SET n = 1", "error records of emitter e"},
	} {
		_, faults := model.CheckChanges(catalog.New("farm", d.list()), nspltest.Parse[ast.Statement](t, c.text+";"))
		rejected := len(faults) == 1 && faults[0].Code == fault.ModelExactlyOnce && faults[0].Located
		if c.reason == "" && len(faults) > 0 || c.reason != "" && !(rejected && strings.Contains(faults[0].Message, c.reason)) {
			t.Errorf("%s\ngot %v, want %q", c.text, faults, c.reason)
		}
	}
}
