// SPDX-License-Identifier: Apache-2.0

package ingestor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func unfolding(routes string) string {
	return strings.NewReplacer("ENCODE seen", "EACH '$' ENCODE seen", "LOOSE", "STRICT").Replace(source(wide, routes+general))
}

func list(elements ...string) string { return "[" + strings.Join(elements, ",") + "]" }

func TestRowsOfOnePayloadSettleTogether(t *testing.T) {
	all := goods(2502)
	run(t, unfolding(toReadings+sendFlaws), []string{"[]", list(all[0]), list(append(goods(2501)[1:], "1", "2")...), "", list(all[2501]), "null"}, func(b *bench) {
		rows, flaws := b.Reader("readings"), b.Reader("flaws")
		flaws.Keep()
		b.src.Size, b.src.End, b.src.Faulty = 6, true, map[int]string{4: "too long"}
		b.start()
		b.pass(time.Second)
		nodetest.WantRows(b.T, "rows", rows.Rows(), goodRows(2502)...)
		if got := flaws.Rows(); len(got) != 3 || !strings.Contains(got[1], "element [2501]") || b.at.Line() != 2 {
			b.T.Errorf("durable line %d while these are held: %q", b.at.Line(), got)
		}
		flaws.Let(nil)
		b.pass(time.Second)
		b.want(6, 0, ingestor.Finished)
	})
}

func TestStrictRefusalKeepsTheKeyOutOfTheLog(t *testing.T) {
	run(t, unfolding(toReadings+log), []string{list(`{"` + secret + `":1}`)}, func(b *bench) {
		b.Reader("readings")
		b.start()
		b.pass(3 * time.Second)
		if logs := b.Logs.String(); !strings.Contains(logs, "(MODE STRICT), at byte 2") || strings.Contains(logs, secret) {
			b.T.Error(logs)
		}
	})
}

func TestRetriesOfABadElementDoNotRepeatTheGoodOnes(t *testing.T) {
	run(t, unfolding(toReadings+log), []string{list(good(1)), list(good(2), "0", good(3))}, func(b *bench) {
		r := b.Reader("readings")
		b.start()
		b.pass(3 * time.Second)
		nodetest.WantRows(b.T, "rows", r.Rows(), goodRows(3)...)
		b.want(1, 1, ingestor.Blocked)
	})
}

func TestConcatenatedValuesAreDecodedSeparately(t *testing.T) {
	all := goods(2501)
	payloads := []string{all[0], "{\n}\n" + strings.Join(all[1:2500], "") + "\n{\n  ?}", all[2500]}
	run(t, source(wide, toReadings+sendFlaws+general), payloads, func(b *bench) {
		rows, flaws := b.Reader("readings"), b.Reader("flaws")
		b.src.Size, b.src.End = 3, true
		b.start()
		b.pass(time.Second)
		nodetest.WantRows(b.T, "rows", rows.Rows(), goodRows(2501)...)
		if got := flaws.Rows(); len(got) != 2 || !strings.Contains(got[1], "line 6, column 3") {
			b.T.Errorf("errors: %q", got)
		}
		b.want(3, 0, ingestor.Finished)
	})
}

func TestEachPathThatMatchesNothingIsReported(t *testing.T) {
	text := strings.NewReplacer("EACH '$'", "EACH 'records'", "STRICT", "LOOSE").Replace(unfolding(toReadings + log))
	run(t, text, []string{`{"Records":[]}`, `{"records":[]}`, `{}`}, func(b *bench) {
		b.Reader("readings")
		b.start()
		b.pass(time.Second)
		if got := b.in.Unread(); !strings.Contains(got["EACH 'records'"], "payloads: 2") || strings.Count(b.Logs.String(), "EACH 'records'") != 1 {
			b.T.Errorf("%q\n%s", got, b.Logs.String())
		}
	})
}
