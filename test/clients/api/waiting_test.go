// SPDX-License-Identifier: Apache-2.0

package api

import (
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestQueriesNameTheViewThatLags(t *testing.T) {
	soak.Only(t, "keeps a core busy for several seconds")
	c := apitest.Admin(t, nodes.NewWorkspace(t).Serve())
	c.Run("", "CREATE DATABASE d")
	c.Run("d", `CREATE TABLE t (s TEXT);
		CREATE VIEW pairs AS SELECT count(*) AS n FROM t a JOIN t b ON levenshtein(a.s, b.s) < 2;
		INSERT INTO t SELECT md5(i::TEXT) FROM range(10000) r(i)`)

	socket := c.Dial()
	request := socket.Send("statements", apitest.Object{"domain": "d", "text": "SELECT * FROM pairs"})

	// The statement has waited long enough once two later queries have done so in turn.
	var await func(lineType string) apitest.Value
	for range 2 {
		await = streamQuery(t, c, `{"domain":"d","text":"SELECT * FROM pairs","notices":true}`)
		nodes.Contains(t, await("waiting").Get("cause"), "VIEW pairs: it lags")
	}

	c.Run("d", "DELETE FROM t")
	await("open")
	nodes.Equal(t, await("end").Get("rows"), "1")
	nodes.Contains(t, socket.Reply(request).Get("waited_for"), "VIEW pairs: it lags")
}
