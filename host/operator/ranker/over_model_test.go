// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
)

// null stands for NULL in the naive model.
const null = -1

// rangeOffset is the constant offset of RANGE, whose limits are fields of the input.
const rangeOffset = 3

// event is an input row. offset is for arguments that vary from row to row.
type event struct{ partition, windowEnd, order, value, offset int }

// testCall is a call of over(), which can print itself as NSPL and compute itself naively.
type testCall struct {
	function            string
	count               testCount
	unit                ast.FrameUnit
	kinds               [2]ast.BoundKind
	offsets             [2]testCount
	exclude             ast.FrameExclusion
	ignoreNulls, sorted bool
}

// testCount is a constant, or else perRow.
type testCount int

const perRow testCount = 99

func (c testCount) of(e event) int {
	if c == perRow {
		return e.offset
	}
	return int(c)
}

func (c testCount) String() string {
	if c == perRow {
		return "n"
	}
	return strconv.Itoa(int(c))
}

var (
	rankFunctions  = []string{"row_number", "rank", "dense_rank", "percent_rank", "cume_dist", "ntile"}
	valueFunctions = []string{"lag", "lead", "first_value", "last_value", "nth_value"}
	testAggregates = []string{"sum", "min", "last", "count", "string_agg"}
)

func choose[T any](random *rand.Rand, options ...T) T { return options[random.IntN(len(options))] }

func randomCall(random *rand.Rand) testCall {
	c := testCall{
		function: choose(random, slices.Concat(rankFunctions, valueFunctions, testAggregates, testAggregates)...),
		count:    choose(random, 1, 2, 5, perRow),
		unit:     choose(random, ast.FrameRows, ast.FrameRange, ast.FrameGroups),
		exclude:  ast.FrameExclusion(max(0, random.IntN(9)-5)),
	}
	c.kinds[0] = choose(random, ast.UnboundedPreceding, ast.UnboundedPreceding, ast.Preceding, ast.CurrentRow, ast.Following)
	c.kinds[1] = max(c.kinds[0], choose(random, ast.Preceding, ast.CurrentRow, ast.Following, ast.UnboundedFollowing))
	for i := range c.offsets {
		c.offsets[i] = choose(random, 0, 1, 1, 2, 9, perRow)
		if c.unit == ast.FrameRange && c.offsets[i] != perRow {
			c.offsets[i] = rangeOffset
		}
	}
	if slices.Contains(valueFunctions, c.function) {
		c.ignoreNulls = random.IntN(2) == 0
		c.count = choose(random, c.count, c.count, c.count, 0, -2)
	}
	if c.function == "ntile" {
		c.count = choose[testCount](random, 1, 3, 40)
	}
	c.sorted = !slices.Contains(testAggregates, c.function) && c.function != "dense_rank" && random.IntN(5) == 0
	return c
}

// randomRunningCall returns a call that runningOver computes.
func randomRunningCall(random *rand.Rand) testCall {
	return testCall{
		function: choose(random, slices.Concat(rankFunctions[:3], testAggregates)...),
		unit:     choose(random, ast.FrameRows, ast.FrameRange),
		kinds:    [2]ast.BoundKind{ast.UnboundedPreceding, ast.CurrentRow},
	}
}

func (c testCall) framed() bool {
	return c.sorted || strings.HasSuffix(c.function, "_value") || slices.Contains(testAggregates, c.function)
}

func (c testCall) String() string {
	text := c.function + "()"
	switch c.function {
	case "ntile":
		text = fmt.Sprintf("ntile(%v)", c.count)
	case "lag", "lead":
		text = fmt.Sprintf("%s(v, %v, n)", c.function, c.count)
	case "first_value", "last_value":
		text = c.function + "(v)"
	case "nth_value":
		text = fmt.Sprintf("nth_value(v, %v)", c.count)
	case "sum", "min", "last":
		text = "sql_aggregate('" + c.function + "', v)"
	case "count":
		text = "sql_aggregate('count', v, unique())"
	case "string_agg":
		text = "sql_aggregate('string_agg', digit, '')"
	}
	if c.framed() {
		text += fmt.Sprintf(", %s(%s, %s), %s()", c.unit.Function(), c.bound(0), c.bound(1), c.exclude.Function())
	}
	if c.ignoreNulls {
		text += ", ignore_nulls()"
	}
	if c.sorted {
		text += ", order_by(n, 'DESC')"
	}
	return "over(" + text + ")"
}

func (c testCall) bound(i int) string {
	name := c.kinds[i].Function()
	switch {
	case c.kinds[i] != ast.Preceding && c.kinds[i] != ast.Following:
		return name + "()"
	case c.unit != ast.FrameRange:
		return fmt.Sprintf("%s(%v)", name, c.offsets[i])
	case c.offsets[i] == perRow:
		return fmt.Sprintf("%s(o, %[1]s_n)", name)
	}
	return fmt.Sprintf("%s(o, %[1]s, %[1]s)", name)
}

// visibleRows returns the indexes of the rows that the call sees from row i. keys has the position of each
// row's sort key on a line.
func (c testCall) visibleRows(rows []event, keys []int, i int) (visible []int) {
	coordinates := make([]int, len(rows))
	for j := 1; j < len(rows); j++ {
		gap := keys[j] - keys[j-1]
		coordinates[j] = coordinates[j-1] + [...]int{ast.FrameRange: gap, ast.FrameRows: 1, ast.FrameGroups: min(gap, 1)}[c.unit]
	}
	var limits [2]int
	for side, kind := range c.kinds {
		offset := c.offsets[side].of(rows[i])
		if c.unit == ast.FrameRange && rows[i].order == null {
			offset = 0
		}
		limits[side] = [...]int{math.MinInt, -offset, 0, offset, math.MaxInt}[kind]
	}
	for j := range rows {
		distance, isPeer := coordinates[j]-coordinates[i], keys[j] == keys[i]
		excluded := [...]bool{false, j == i, isPeer, isPeer && j != i}[c.exclude]
		inFrame := limits[0] <= distance && distance <= limits[1] && !excluded
		if (inFrame || !c.framed()) && (!c.ignoreNulls || rows[j].value != null) {
			visible = append(visible, j)
		}
	}
	return visible
}

// result computes the call for row i of a sorted partition. Fractions are in thousandths.
func (c testCall) result(rows []event, keys []int, i int) any {
	key := func(j int) int {
		if c.sorted {
			return -rows[j].offset
		}
		return keys[j]
	}
	visible := c.visibleRows(rows, keys, i)
	slices.SortStableFunc(visible, func(a, b int) int { return key(a) - key(b) })
	var values, earlier, later, lowerKeys []int
	notHigher := 0
	for _, j := range visible {
		values = append(values, rows[j].value)
		if order := cmp.Or(key(j)-key(i), j-i); order < 0 {
			earlier = append(earlier, rows[j].value)
		} else if order > 0 {
			later = append(later, rows[j].value)
		}
		if key(j) < key(i) {
			lowerKeys = append(lowerKeys, key(j))
		}
		if key(j) <= key(i) {
			notHigher++
		}
	}

	n, around := c.count.of(rows[i]), slices.Concat(earlier, []int{rows[i].value}, later)
	switch c.function {
	case "row_number":
		return len(earlier) + 1
	case "rank":
		return len(lowerKeys) + 1
	case "dense_rank":
		return len(slices.Compact(lowerKeys)) + 1
	case "percent_rank":
		return thousandths(len(lowerKeys), len(values)-1)
	case "cume_dist":
		return thousandths(notHigher, len(values))
	case "ntile":
		var buckets []int
		for j := range values {
			buckets = append(buckets, j%n+1)
		}
		slices.Sort(buckets)
		return elementOr(buckets, min(len(earlier), len(buckets)-1), null)
	case "lag":
		return elementOr(around, len(earlier)-n, rows[i].offset)
	case "lead":
		return elementOr(around, len(earlier)+n, rows[i].offset)
	case "first_value":
		return elementOr(values, 0, null)
	case "last_value", "last":
		return elementOr(values, len(values)-1, null)
	case "nth_value":
		return elementOr(values, n-1, null)
	}
	return naiveAggregate(c.function, slices.DeleteFunc(values, func(v int) bool { return v == null }))
}

func naiveAggregate(function string, values []int) any {
	sum, digits := 0, ""
	for _, v := range values {
		sum += v
		digits += strconv.Itoa(v)
	}
	slices.Sort(values)
	switch {
	case function == "count":
		return len(slices.Compact(values))
	case len(values) == 0:
		return null
	case function == "sum":
		return sum
	case function == "min":
		return values[0]
	}
	return digits
}

func elementOr(list []int, i, fallback int) int {
	if i < 0 || i >= len(list) {
		return fallback
	}
	return list[i]
}

func thousandths(part, whole int) int {
	if whole <= 0 {
		return 0
	}
	return int(float64(part) / float64(whole) * 1000)
}

// testWindow describes a ranker with calls of over().
type testWindow struct {
	calls []testCall
	// closeAt is empty for weighted input, "o" for the order of event time, or "e" for windows.
	closeAt                        string
	descending, nullsFirst, global bool
}

func (w testWindow) world(t testing.TB) (*nodetest.World, *model.Ranker) {
	when := func(condition bool, text string) string { return map[bool]string{true: text}[condition] }
	var calls, results []string
	for i, c := range w.calls {
		result := fmt.Sprintf("input._%d", i+1)
		if c.function == "percent_rank" || c.function == "cume_dist" {
			result = "(floor(" + result + " * 1000.0) AS I64)"
		}
		calls = append(calls, c.String())
		results = append(results, "' ', coalesce("+result+" AS STRING, '-1')")
	}
	clauses := fmt.Sprintf("%s ORDER BY o %s %s COMPUTE %s %s", when(!w.global, "PARTITION BY p, e"),
		when(w.descending, "DESC"), when(w.nullsFirst, "NULLS FIRST"), strings.Join(calls, ", "),
		when(w.closeAt != "", "CLOSE AT "+w.closeAt+" ALLOWED LATENESS 0s"))
	t.Log(clauses)
	world := nodetest.New(t, fmt.Sprintf(`
		CREATE SCHEMA i (%s p I64, e DATETIME, v I64 OPTIONAL, n I64, digit STRING OPTIONAL, label STRING,
			o %s, preceding %[2]s, following %[2]s, preceding_n %[2]s, following_n %[2]s);
		CREATE SCHEMA o (computed STRING, w I64);
		CREATE SCHEMA bucket (n I64); CREATE BRANCH b SCHEMA bucket TTL NONE;
		CREATE RELAY ins SCHEMA i BRANCHED BY b; CREATE RELAY out SCHEMA o BRANCHED BY b;
		CREATE RANKER k FROM ins %s
		TO out SET computed = concat(input.label, %s), w = input._weight ON MESSAGE ERROR WARN;`,
		when(w.closeAt == "", "_weight I64,"), "DATETIME"+when(w.closeAt != "o", " OPTIONAL"), clauses,
		strings.Join(results, ", ")), 2)
	t.Cleanup(world.Close)
	return world, model.Find[model.Ranker](world.Graph, "k")
}

func (w testWindow) start(t testing.TB, seed uint64) *statefultest.Harness {
	world, plan := w.world(t)
	return statefultest.Vary(t, world, &plan.Node, Spec(plan), seed)
}

func (w testWindow) eventTime(e event) int {
	if w.closeAt == "o" {
		return e.order
	}
	return e.windowEnd - 1
}

// label identifies a row in the output. It starts with the event time.
func (w testWindow) label(e event) string { return fmt.Sprint(w.eventTime(e), " ", e) }

func (w testWindow) encode(e event, weight int) statefultest.Row {
	value := statefultest.Optional(e.value)
	values := fmt.Sprintf("%d|%s|%s|%d|%s|%s",
		e.partition, statefultest.Datetime(e.windowEnd), value, e.offset, value, w.label(e))
	for _, distance := range []int{0, -rangeOffset, rangeOffset, -e.offset, e.offset} {
		switch {
		case e.order == null:
			values += "|" + nodetest.Null
		case w.descending:
			values += "|" + statefultest.Datetime(e.order-distance)
		default:
			values += "|" + statefultest.Datetime(e.order+distance)
		}
	}
	if w.closeAt == "" {
		values = fmt.Sprintf("%d|%s", weight, values)
	}
	return statefultest.Row{Key: []string{strconv.Itoa(e.partition & 1)}, Values: values, Time: int64(w.eventTime(e))}
}

func (w testWindow) result(table []event) statefultest.Bag {
	partitions := map[[2]int][]event{}
	for _, e := range table {
		key := [2]int{e.partition, e.windowEnd}
		partitions[key] = append(partitions[key], e)
	}
	key := func(e event) int { return sortPosition(e.order, w.descending, w.nullsFirst) }
	want := statefultest.Bag{}
	for _, rows := range partitions {
		slices.SortFunc(rows, func(a, b event) int {
			byValue := sortPosition(a.value, false, false) - sortPosition(b.value, false, false)
			return cmp.Or(key(a)-key(b), byValue, a.offset-b.offset)
		})
		var keys []int
		for _, e := range rows {
			keys = append(keys, key(e))
		}
		for i, e := range rows {
			text := w.label(e)
			for _, c := range w.calls {
				text += fmt.Sprint(" ", c.result(rows, keys, i))
			}
			want.Add(text, 1)
		}
	}
	return want
}
