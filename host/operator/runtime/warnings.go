// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Each route logs at most warningBurst skipped rows per warningWindow, and then their total.
const (
	warningBurst  = 10
	warningWindow = time.Minute
)

// Warnings counts and logs the rows that one operator skips under ON MESSAGE ERROR WARN. The zero
// value is ready for use, and it is safe for concurrent use.
type Warnings struct {
	mu     sync.Mutex
	total  uint64
	latest string
	// windows holds the open window of each route that skipped a row recently.
	windows map[int]*logWindow
}

// logWindow is one rate-limiting period of one route. It opens with the first skipped row.
type logWindow struct {
	log     *slog.Logger
	endNS   int64
	skipped int
}

// add records a non-empty group of skipped rows.
func (w *Warnings) add(f *Faults, failures []Failure, src Source, monoNS int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expireLocked(monoNS)
	window := w.windows[f.Route]
	if window == nil {
		if w.windows == nil {
			w.windows = make(map[int]*logWindow)
		}
		log := f.Log.With("domain", f.Node.Domain, "kind", f.Node.Kind.String(), "name", f.Node.Name, "route", f.Route)
		window = &logWindow{log: log, endNS: monoNS + int64(warningWindow)}
		w.windows[f.Route] = window
	}
	for _, x := range failures[:min(len(failures), max(0, warningBurst-window.skipped))] {
		window.log.Warn("row skipped", "operation", x.Operation, "reason", src.explain(f.inSQL(x)))
	}
	last := failures[len(failures)-1]
	w.latest = last.Operation + ": " + src.explain(f.inSQL(last))
	w.total += uint64(len(failures))
	window.skipped += len(failures)
}

// generatedOperands matches the arguments of an aggregate in a view's operator.
var generatedOperands = regexp.MustCompile(`\(input\.[^)]*\)`)

// sqlWording rewords failed casts and divisions. SQL's // compiles to NSPL's /, and in older plans so does /.
var sqlWording = strings.NewReplacer(
	"to I64:", "to BIGINT:", "to I16:", "to SMALLINT:", "to I8:", "to TINYINT:",
	"to U64:", "to UBIGINT:", "to U32:", "to UINTEGER:", "to U16:", "to USMALLINT:", "to U8:", "to UTINYINT:",
	"to F64:", "to DOUBLE:", "to F32:", "to REAL:", "to BOOL:", "to BOOLEAN:",
	"`/`: result is NaN or infinite", "division by zero, or a quotient that is NaN or infinite",
	"`/`: result", "the quotient",
	"`/`: division", "division",
)

// inSQL restates the failure of a view's operator, with the SQL expression in place of generated fields.
func (f *Faults) inSQL(x Failure) Failure {
	if ast.OwnerOf(f.Definition).Kind != ident.KindView {
		return x
	}
	expressions := f.Definition.Head().Generated.Expressions
	x.Fields = nil
	x.Reason = sqlWording.Replace(x.Reason)
	before, rest, assigned := strings.Cut(x.Reason, "field `")
	field, after, _ := strings.Cut(rest, "`")
	switch {
	case assigned && expressions[ident.Name(field)] != "":
		x.Reason = before + "expression `" + expressions[ident.Name(field)] + "`" + after
	case !assigned && x.Code == CodeEvaluation && expressions[""] != "":
		x.Reason = generatedOperands.ReplaceAllString(x.Reason, "") + " in `" + expressions[""] + "`"
	}
	return x
}

// explain returns the location, reason and fields of a failure. It contains no value of the row.
func (s Source) explain(f Failure) string {
	text := f.Reason
	if s.Locate != nil {
		text = s.Locate(f.Row) + text
	}
	if len(f.Fields) > 0 {
		text += " (" + strings.Join(f.Fields, ", ") + ")"
	}
	return text
}

// Expire closes the windows that have ended by monoNS, and logs the total of each that suppressed
// warnings. An operator calls it periodically, and with math.MaxInt64 when it stops.
func (w *Warnings) Expire(monoNS int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expireLocked(monoNS)
}

func (w *Warnings) expireLocked(monoNS int64) {
	for route, window := range w.windows {
		if monoNS < window.endNS {
			continue
		}
		if window.skipped > warningBurst {
			window.log.Warn("more rows were skipped than logged", "skipped", window.skipped, "logged", warningBurst)
		}
		delete(w.windows, route)
	}
}

// Read returns the number of skipped rows and the latest warning.
func (w *Warnings) Read() (total uint64, latest string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.total, w.latest
}

// ReportingRoute returns the route that logs and counts a failure shared by all routes, such as that
// of a filter, so that it is reported once. LOG outranks WARN: one route with LOG has the row
// redelivered, so it is not skipped.
func ReportingRoute(routes []model.Route) int {
	for _, kind := range []model.PolicyKind{model.PolicyLog, model.PolicyWarn} {
		for i := range routes {
			if routes[i].Policy.Kind == kind {
				return i
			}
		}
	}
	return 0
}
