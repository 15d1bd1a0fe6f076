// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"errors"
	"fmt"
	"regexp"
	"time"
)

// These conditions select the values that the declared columns cannot hold. NaN exceeds every number.
const (
	oddDate   = "ends NOT BETWEEN '0001-01-01' AND '9999-12-31'"
	oddAmount = "abs(amount) >= 1e10"
)

// expectedRows defines the rows that Nervix should have: those of the source, with odd values as null.
const expectedRows = `WITH
  customers AS (SELECT id, email, region, CASE WHEN NOT ` + oddDate + ` THEN ends END AS ends FROM public.customers),
  orders AS (SELECT id, customer, CASE WHEN NOT ` + oddAmount + ` THEN amount END AS amount, note FROM public.orders),
  totals AS (` + totalsQuery + `)`

// object is a table or view. Its emitter and its copy are both named after it, with the suffix _copy.
type object struct {
	kind, name string
	// hasOddValues is a condition that holds if the object depends on a table with an odd value.
	hasOddValues string
}

const (
	oddCustomers = "EXISTS (SELECT FROM customers WHERE " + oddDate + ")"
	oddOrders    = "EXISTS (SELECT FROM orders WHERE " + oddAmount + ")"
)

var objects = []object{
	{"TABLE", "customers", oddCustomers},
	{"TABLE", "orders", oddOrders},
	{"VIEW", "totals", oddCustomers + " OR " + oddOrders},
}

var (
	incompleteLine = regexp.MustCompile(`(?m)^\s*incomplete: `)
	pendingLine    = regexp.MustCompile(`(?m)^\s*pending changes: [1-9]`)
	restoredLine   = regexp.MustCompile(`(?m)^\s*incomplete: .*restored backup`)
)

// await waits until a check passes for each object.
func (w *week) await(check func(object) error) {
	w.t.Helper()
	w.t.Log("compare")
	deadline := time.Now().Add(2 * time.Minute)
	for _, o := range objects {
		for err := check(o); err != nil; err = check(o) {
			if time.Now().After(deadline) {
				w.t.Fatalf("%s: %v\n%s\n%s", o.name, err, w.describe(o), w.describeEmitter(o))
			}
			time.Sleep(400 * time.Millisecond)
		}
	}
}

// rightOrMarked requires the expected rows in an object, and a mark if it lacks an odd value. Its copy
// may differ only if the emitter says so.
func (w *week) rightOrMarked(o object) error {
	if err := w.compareStored(o); err != nil {
		return err
	}
	emitter := w.describeEmitter(o)
	marked := incompleteLine.MatchString(w.describe(o)) && incompleteLine.MatchString(emitter)
	if !marked && w.text("SELECT ("+o.hasOddValues+")::text") == "true" {
		return errors.New("a value is null, but the object or its emitter is not marked")
	}
	if pendingLine.MatchString(emitter) {
		return nil
	}
	return w.compareCopy(o, emitter)
}

// repaired requires the expected rows in an object and its copy, and no mark on the object.
func (w *week) repaired(o object) error {
	if incompleteLine.MatchString(w.describe(o)) {
		return errors.New("it is still marked")
	}
	emitter := w.describeEmitter(o)
	if pendingLine.MatchString(emitter) {
		return errors.New("changes are still pending")
	}
	return errors.Join(w.compareStored(o), w.compareCopy(o, emitter))
}

func (w *week) compareStored(o object) error {
	result, err := w.node.Try("SELECT * FROM " + o.name + " FORMAT JSON")
	if err != nil || result.Data == "" {
		return fmt.Errorf("the query fails: %v %v", err, result.Diagnostics)
	}
	rows := "SELECT * FROM json_populate_recordset(NULL::" + o.name + "_copy, $1::json -> 'rows')"
	return errors.Join(
		w.requireEmpty("it lacks", "TABLE "+o.name+" EXCEPT ALL "+rows, result.Data),
		w.requireEmpty("it also has", rows+" EXCEPT ALL TABLE "+o.name, result.Data))
}

// compareCopy compares the copy of an object, given the description of its emitter.
func (w *week) compareCopy(o object, emitter string) error {
	missing := w.requireEmpty("its copy lacks", fmt.Sprintf("TABLE %s EXCEPT ALL TABLE %[1]s_copy", o.name))
	if w.restored && restoredLine.MatchString(emitter) {
		return missing // a backup does not know the keys that were written after it
	}
	surplus := w.requireEmpty("its copy also has", fmt.Sprintf("TABLE %s_copy EXCEPT ALL TABLE %[1]s", o.name))
	return errors.Join(missing, surplus)
}

// requireEmpty returns an error with the rows of a query over expectedRows, if it has any.
func (w *week) requireEmpty(problem, query string, arguments ...any) error {
	sql := expectedRows + " SELECT coalesce(string_agg(left(x::text, 50), ' '), '') FROM (" + query + ") x"
	if rows := w.text(sql, arguments...); rows != "" {
		return fmt.Errorf("%s %s", problem, rows)
	}
	return nil
}

func (w *week) describe(o object) string { return w.node.Do("DESCRIBE " + o.kind + " " + o.name).Text }

func (w *week) describeEmitter(o object) string {
	return w.node.Do("DESCRIBE EMITTER " + o.name + "_copy").Text
}
