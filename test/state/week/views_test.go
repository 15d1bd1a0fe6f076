// SPDX-License-Identifier: Apache-2.0

package week

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

const viewActionsPerSeed = 8

// viewSetups has more single nodes, which cost less. Seeds 1 to 4 get each setup once.
var viewSetups = []setup{
	{"files", 1}, {"files", 1}, {"domain", 1}, {"files", 3}, {"domain", 3}, {"files", 1}, {"domain", 1},
}

// TestWeekOfViews checks after each action that every view equals its sink and a batch query. A view
// may lack only the records whose loss was accepted, and late ones. DESCRIBE must then say so.
func TestWeekOfViews(t *testing.T) {
	t.Parallel()
	first, last := seeds(t, 3)
	for seed := first; seed <= last; seed++ {
		s := viewSetups[seed%len(viewSetups)]
		t.Run(fmt.Sprintf("%d-%s-%d", seed, s.source, s.nodes), func(t *testing.T) {
			t.Parallel()
			w := startViews(t, seed, s)
			for range viewActionsPerSeed {
				a := w.drawAction()
				t.Log(a.name)
				a.do(w)
				w.sales.round()
				w.check()
				if w.oneIn(4) {
					w.closeWindow()
				}
			}
			w.closeWindow()
		})
	}
}

// viewWeek is one run of a SQL program.
type viewWeek struct {
	*nodes.Workspace
	setup
	t       *testing.T
	random  *rand.Rand
	cluster *nodes.Cluster
	// session is nil until the next query opens it.
	session *nodes.Session
	program viewProgram
	sales   *sales
	serial  int
	// hasLostInput is set once a view may have a reason to be incomplete.
	hasLostInput bool
}

func startViews(t *testing.T, seed int, s setup) *viewWeek {
	w := &viewWeek{
		Workspace: nodes.NewWorkspace(t), setup: s, t: t, sales: &sales{t: t},
		random: rand.New(rand.NewPCG(uint64(seed), 1)),
	}
	p := &w.program
	p.parallelism = 1 + w.random.IntN(s.nodes)
	p.totals = totalsQuery{byLot: w.oneIn(2), extras: []extraAggregate{{serial: w.nextSerial()}}}
	p.hours.factor = w.nextSerial()
	p.stack = []stackedView{{name: "summary", input: "totals"}}
	if s.source == "files" {
		p.source = "FILE 'sales-*' FOLLOW"
		w.sales.log = &fileLog{t: t, dir: w.Dir}
	} else {
		broker, topic := servers.Kafka(t).Addr, fmt.Sprintf("views-%d-%d", seed, time.Now().UnixNano())
		p.client = fmt.Sprintf("CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = '%s'};", broker)
		p.source = fmt.Sprintf("KAFKA broker TOPIC '%s' OFFSET BY DOMAIN", topic)
		w.sales.log = createTopic(t, broker, topic)
	}
	for range 5 {
		w.sales.round()
	}

	released := w.oneIn(4) && os.Getenv("NERVIX_PREVIOUS") != "" && !testing.Short()
	if released {
		w.cluster = startCluster(t, w.Workspace, s.nodes, nodes.Previous(t))
		w.Write("released.nspl", p.String())
		w.Nervix("-f", "released.nspl").Must(t)
	} else {
		w.cluster = startCluster(t, w.Workspace, s.nodes)
		w.apply()
	}
	w.check()
	if w.oneIn(3) {
		t.Log("begin with deleted input")
		w.deleteInput()
	}
	if released {
		w.sales.during(w.upgrade)
		w.apply()
		w.check()
	}
	w.closeWindow()
	return w
}

func (w *viewWeek) oneIn(n int) bool { return w.random.IntN(n) == 0 }

func (w *viewWeek) nextSerial() int {
	w.serial += 1 + w.random.IntN(3)
	return w.serial
}

func (w *viewWeek) apply() {
	w.t.Helper()
	w.Apply(w.program.String(), "--prune", "--refuse-loss")
}

// closeWindow sends records of the next hour. The views must have all earlier ones.
func (w *viewWeek) closeWindow() {
	w.t.Helper()
	w.sales.hour++
	w.sales.round()
	w.check()
}

// query decodes the JSON response to a statement.
func (w *viewWeek) query(statement string, response any) error {
	if w.session == nil {
		w.session = w.cluster.Leader().DialDomain("shop")
	}
	out, err := w.session.Try(statement + " FORMAT JSON")
	if err != nil {
		w.closeSession()
		return fmt.Errorf("%s: %w", statement, err)
	}
	if out.Disposition != client.Completed {
		return fmt.Errorf("%s: %s %v", statement, out.Disposition, out.Diagnostics)
	}
	decoder := json.NewDecoder(strings.NewReader(out.Data))
	decoder.UseNumber()
	return decoder.Decode(response)
}

func (w *viewWeek) closeSession() {
	if w.session != nil {
		w.session.Close()
		w.session = nil
	}
}

// await polls until compare returns nil. Otherwise it fails with the last error, and describes a view.
func (w *viewWeek) await(view string, compare func() error) {
	w.t.Helper()
	began := time.Now()
	for err := compare(); err != nil; err = compare() {
		if time.Since(began) > patience {
			described := w.Nervix("--domain", "shop", "-c", "DESCRIBE VIEW "+view+"; DESCRIBE TABLE sales")
			w.t.Fatalf("%s: %v\n%s%s\n%s", view, err, described.Stdout, described.Stderr, w.program)
		}
		time.Sleep(20*time.Millisecond + min(time.Since(began)/4, time.Second))
	}
}

// check waits until all views, sinks and letters are as expected. No record may be written meanwhile.
func (w *viewWeek) check() {
	w.t.Helper()
	want := w.program.evaluate(w.sales)
	for _, name := range w.program.views() {
		w.await(name, func() error { return w.compareView(name, want[name]) })
	}
	if w.program.hasLetters {
		w.await("letters", w.compareLetters)
	}
}

// viewDescription is part of DESCRIBE VIEW.
type viewDescription struct {
	History             string
	Incomplete, Pending any
}

func (w *viewWeek) compareView(name string, want expectation) error {
	var result struct{ Rows []row }
	if err := w.query("SELECT * FROM "+name, &result); err != nil {
		return err
	}
	err := errors.Join(compareRows("the view", result.Rows, want.rows), compareRows("the sink", w.sink(name), want.rows))
	if err != nil {
		return err
	}

	var described viewDescription
	if err := w.query("DESCRIBE VIEW "+name, &described); err != nil {
		return err
	}
	switch {
	case described.Pending != nil:
		return errors.New("a change is still pending")
	case want.incomplete && described.Incomplete == nil:
		return errors.New("it lacks input, but is not marked as incomplete")
	case !w.hasLostInput && described.Incomplete != nil:
		return errors.New("it is marked as incomplete, but no input was lost")
	case name == "totals" && want.incomplete && described.History == "complete",
		!want.incomplete && strings.Contains(described.History, "incomplete"):
		return fmt.Errorf("its history is %q; lacks input: %t", described.History, want.incomplete)
	}
	return nil
}

// sink returns the rows that are left after applying the changes in a file by their key.
func (w *viewWeek) sink(file string) []row {
	rows := map[string]row{}
	for _, change := range w.Rows(file) {
		key := fmt.Sprint(change["k"], " ", change["lot"])
		if change["_copy"] != nil {
			key = fmt.Sprint(row(change).text(), " ", change["_copy"])
		}
		rows[key] = row(change)
		if change["_op"] == "delete" {
			delete(rows, key)
		}
	}
	return slices.Collect(maps.Values(rows))
}

func (w *viewWeek) compareLetters() error {
	var result struct{ Rows []row }
	if err := w.query("SELECT status FROM letters", &result); err != nil {
		return err
	}
	var want []row
	for _, s := range w.sales.records {
		if s.letter == letterFailed || s.letter == letterReplayed {
			want = append(want, row{"status": s.letter})
		}
	}
	return compareRows("the view", result.Rows, want)
}

// compareRows returns an error that lists surplus rows with a plus, and missing ones with a minus.
func compareRows(what string, got, want []row) error {
	surplus := map[string]int{}
	for _, r := range got {
		surplus[r.text()]++
	}
	for _, r := range want {
		surplus[r.text()]--
	}
	var lines []string
	for _, text := range slices.Sorted(maps.Keys(surplus)) {
		if surplus[text] != 0 {
			lines = append(lines, fmt.Sprintf("%+d %s", surplus[text], text))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("%s differs from the batch query in %d rows:\n%s",
		what, len(lines), strings.Join(lines[:min(len(lines), 10)], "\n"))
}
