// SPDX-License-Identifier: Apache-2.0

package supervise_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
)

// openSinkIn returns an open sink of the faulty connector in a domain.
func openSinkIn(t *testing.T, h *supervise.Host, domain ident.Domain) *conformance.Sink {
	t.Helper()
	p := sinkPlan("", "")
	p.Emitter.Domain = domain
	sink := conformance.OpenSink(t, h, p)
	sink.State(connector.Open)
	return sink
}

// running returns the status of the processes that are up.
func running(h *supervise.Host) (all []supervise.Status) {
	for _, s := range h.Status() {
		if s.PID != 0 {
			all = append(all, s)
		}
	}
	return all
}

func TestEachDomainHasItsOwnProcess(t *testing.T) {
	h, _ := hostWith(t, func(o supervise.Options) supervise.Options {
		o.Processes = 2
		return o
	})
	var sinks []*conformance.Sink
	for _, domain := range []ident.Domain{"a", "a", "b", "c", "d"} {
		sink := openSinkIn(t, h, domain)
		defer sink.Close()
		sinks = append(sinks, sink)
	}
	before := running(h)
	if len(before) != 3 || before[0].Domain != "" || before[1].Domain != "a" || before[2].Domain != "b" || before[1].Memory <= 0 {
		t.Fatalf("%+v", before)
	}

	require.NoError(t, unix.Kill(before[1].PID, unix.SIGKILL))
	sinks[0].State(connector.Lost)
	sinks[0].State(connector.Open)
	for _, sink := range sinks[2:] {
		sink.Write("x")
	}
	after := running(h)
	if after[0].PID != before[0].PID || after[2].PID != before[2].PID || h.Restarts()["faulty"] != 1 {
		t.Errorf("before: %+v\nafter: %+v", before, after)
	}
}

func TestUnusedProcessIsStopped(t *testing.T) {
	h, _ := hostWith(t, supervise.QuickIdle)
	kept := openSinkIn(t, h, "kept")
	defer kept.Close()
	dropped := openSinkIn(t, h, "dropped")
	require.NoError(t, unix.Kill(running(h)[0].PID, unix.SIGKILL))
	dropped.State(connector.Lost)
	dropped.State(connector.Open)
	pid := running(h)[0].PID
	dropped.Close()
	awaitGone(t, "connector", pid)
	require.Eventually(t, "the process is forgotten", func() bool { return statusOf(h, "faulty").Domain == "kept" })
	require.Equal(t, h.Restarts()["faulty"], 1)
	kept.Write("x")

	again := openSinkIn(t, h, "dropped")
	defer again.Close()
	again.Write("x")
}

func TestPanicOrViolationSparesOtherChannels(t *testing.T) {
	for mode, reason := range map[string]string{"panic_read": "panic: told to panic", "overdraw_read": "without credit"} {
		t.Run(mode, func(t *testing.T) {
			h, _ := newHost(t)
			source := open(t, h, plan("faulty", mode, filepath.Join(t.TempDir(), "once")))
			defer source.Close()
			sink := openSinkIn(t, h, "d")
			defer sink.Close()
			if st := source.State(connector.Lost); !strings.Contains(st.Detail, reason) {
				t.Errorf("the reason is %q", st.Detail)
			}
			until(source, 2, "1000")
			sink.Write("x")
			require.Equal(t, h.Restarts()["faulty"], 0)
		})
	}
}

func TestProcessOverItsMemoryLimitIsKilledAfterAStackDump(t *testing.T) {
	h, book := hostWith(t, func(o supervise.Options) supervise.Options {
		o.MemoryLimit = 96 << 20
		return supervise.LongDump(supervise.PatientPings(o))
	})
	sink := conformance.OpenSink(t, h, sinkPlan("leak_publish", filepath.Join(t.TempDir(), "once")))
	defer sink.Close()
	sink.State(connector.Open)
	sink.Offer("x")
	for !strings.Contains(sink.State(connector.Lost).Detail, "more than the 96 MiB") {
	}
	sink.State(connector.Open)
	book.awaitMatch(t, regexp.MustCompile(`stacks of the killed connector.*main\.main`))
}

func TestLogsAreLabeledAndFollowTheHostsLevel(t *testing.T) {
	book := &logBook{t: t.Output()}
	h, _ := hostWith(t, func(o supervise.Options) supervise.Options {
		o.Log = slog.New(slog.NewTextHandler(book, &slog.HandlerOptions{Level: slog.LevelDebug}))
		return o
	})
	defer open(t, h, plan("faulty", "", "")).Close()
	defer openSinkIn(t, h, "other").Close()
	book.await(t, `level=DEBUG msg="connector: opening" connector=faulty domain=d ingestor=i`,
		`level=DEBUG msg="connector: opening" connector=faulty domain=other emitter=e`)
}

func TestSecretInAPanicIsRedacted(t *testing.T) {
	h, book := hostWith(t, func(o supervise.Options) supervise.Options {
		o.Secrets = new(supervise.Secrets)
		o.Log = o.Secrets.Logger(o.Log)
		return o
	})
	p := plan("faulty", "quote_open", "")
	p.Options["secret"] = "swordfish"
	_, err := conformance.OpenSource(t, h, p)
	p.Options["mode"] = "quote_read"
	source := open(t, h, p)
	defer source.Close()
	book.await(t, "cannot log in with <secret>")
	for _, shown := range []string{fmt.Sprint(err), source.State(connector.Lost).Detail, book.String()} {
		if strings.Contains(shown, "swordfish") || !strings.Contains(shown, "cannot log in with <secret>") {
			t.Errorf("got %s", shown)
		}
	}
}
