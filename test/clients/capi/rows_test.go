// SPDX-License-Identifier: Apache-2.0

//go:build capi

package capi

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestRows(t *testing.T) {
	t.Parallel()
	check(t, "killed node", func(t *testing.T) {
		s := newStage(t)
		s.run(compile(t, s.folder, "capi/ctest/rows.c", linking(prefix)...), "kill")
	})
	check(t, "pyarrow", func(t *testing.T) {
		python := servers.Python(t)
		newStage(t).run(python, root+"/capi/ctest/pyarrow_rows.py", library)
	})
	check(t, "orders.cpp", func(t *testing.T) {
		s := newStage(t)
		s.run(nodes.Must(nodes.CLI()), "-f", root+"/examples/capi/orders.nspl")
		got := s.run("sh", "-c", `stdbuf -oL "$0" >printed & program=$!
			until grep -qs Z printed; do kill -0 $program || exit; sleep 0.05; done
			kill $program; cat printed`, prefix+"/examples/orders")
		nodes.Contains(t, got, "1 9999-12-31\n2026-", "Z 125010.00\n")
	})
	check(t, "examples", func(t *testing.T) {
		for _, name := range []string{"print", "produce", "consume", "epoll"} {
			if n := strings.Count(source(t, "examples/capi/"+name+".c"), "\n"); n >= 60 {
				t.Errorf("%s.c has %d lines", name, n)
			}
		}
		s := newStage(t)
		cli := nodes.Must(nodes.CLI())
		s.run(cli, "-f", root+"/examples/capi/shop.nspl")
		nodes.Contains(t, s.run(prefix+"/examples/epoll"), "sent 100, seen 100, consumed 100, done 100")
		const rows = `{"id":1,"item":"tea"}` + "\n" + `{"id":2,"item":"jam"}` + "\n"
		nodes.WriteFile(t, s.folder+"/rows", []byte(rows))
		got := s.run("sh", "-ec", `"$0/print" shop orders 2 >printed 2>log & printer=$!
			"$0/consume" shop orders_out 2 >consumed & consumer=$!
			until [ -s log ]; do sleep 0.05; done
			"$0/produce" shop orders_in <rows; wait $printer; wait $consumer; cat printed consumed`, prefix+"/examples")
		if want := "2 acknowledged, 0 not\n" + rows + rows; got != want {
			t.Errorf("got:\n%swant:\n%s", got, want)
		}
	})
}
