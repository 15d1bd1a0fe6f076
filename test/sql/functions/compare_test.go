// SPDX-License-Identifier: Apache-2.0

package functions

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// A probe is an expression and the rows to evaluate it for.
type probe struct {
	// Expression reads the columns c0, c1 and so on.
	Expression string
	// Domains has some constants for each column, and a row has an index into each domain.
	Domains [][]string
	Rows    [][]int

	template string
}

var placeholder = regexp.MustCompile(`\$[a-z_]{3,}\b|\$\((?:'[^']*'|[^')])*\)`)

func columnName(i int) string { return "c" + strconv.Itoa(i) }

// fill replaces the placeholders of a template.
func fill(template string, operand func(i int) string) string {
	count := 0
	return placeholder.ReplaceAllStringFunc(template, func(string) string {
		count++
		return operand(count - 1)
	})
}

// instance returns the expression with the constants of a row in place of its columns.
func (p probe) instance(row int) string {
	if len(p.Domains) == 0 {
		return p.Expression
	}
	return fill(p.template, func(i int) string { return p.Domains[i][p.Rows[row][i]] })
}

func constantProbe(expression string) probe {
	return probe{Expression: expression, Rows: [][]int{{}}, template: expression}
}

// readLines returns the lines of a file, without empty ones and comments.
func readLines(t testing.TB, path string) []string {
	lines := strings.Split(string(nodes.ReadFile(t, path)), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" || strings.HasPrefix(line, "-- ") })
}

// readDomains returns the constants of each named placeholder.
func readDomains(t testing.TB) map[string][]string {
	domains := map[string][]string{}
	var name, typ string
	for _, line := range readLines(t, "testdata/values.txt") {
		if line[0] == '$' {
			name, typ, _ = strings.Cut(line, " ")
			line = "NULL"
		}
		for constant := range strings.SplitSeq(strings.TrimSpace(line), " ; ") {
			domains[name] = append(domains[name], "("+constant+")::"+typ)
		}
	}
	return domains
}

// expand returns the probes of some templates: one over columns, and several over constants.
func expand(t testing.TB, templates []string) (probes []probe) {
	domains := readDomains(t)
	maxRows, constants := soak.Count(150, 3000), soak.Count(1, 60)
	for _, template := range templates {
		random := rand.New(rand.NewPCG(soak.Seed(1), uint64(len(template))))
		p := probe{Expression: fill(template, columnName), Rows: [][]int{{}}, template: template}
		for _, name := range placeholder.FindAllString(template, -1) {
			domain := domains[name]
			if name[1] == '(' {
				domain = strings.Split(name[2:len(name)-1], " ; ")
			} else if domain == nil {
				t.Fatalf("%s: values.txt has no %s", template, name)
			}
			p.Domains = append(p.Domains, domain)
			// Extend a sample of the combinations so far by this column.
			combinations := random.Perm(len(p.Rows) * len(domain))
			var rows [][]int
			for _, n := range combinations[:min(len(combinations), maxRows)] {
				rows = append(rows, append(slices.Clip(p.Rows[n/len(domain)]), n%len(domain)))
			}
			p.Rows = rows
		}
		probes = append(probes, p)
		for row := 0; row < min(len(p.Rows), constants) && len(p.Domains) > 0; row++ {
			probes = append(probes, constantProbe(p.instance(row)))
		}
	}
	return probes
}

// askDuckDB runs a command of testdata/evaluate.py.
func askDuckDB[Response any](t testing.TB, command string, request any) (response Response) {
	output := nodes.Pipe(t, string(nodes.Must(json.Marshal(request))), servers.Python(t), "testdata/evaluate.py", command)
	if err := json.Unmarshal([]byte(output), &response); err != nil {
		t.Fatal(err)
	}
	return response
}

// compare checks that Nervix returns DuckDB's values. It may instead reject an expression with one of the
// given codes.
func compare(t *testing.T, probes []probe, rejections ...fault.Code) {
	const reportsPerProbe = 3
	excused := regexp.MustCompile(strings.Join(readLines(t, "testdata/differences.txt"), "|"))
	equal := 0
	for i, expected := range askDuckDB[[][]outcome](t, "evaluate", probes) {
		p, reports, logged := probes[i], 0, false
		for row, got := range evaluate(t, p) {
			want := expected[row]
			if got.Error != "" && want.Error != "" {
				continue
			}
			if got.Error == "" && want.Error == "" && sameValue(got.Text, want.Text) {
				equal++
				continue
			}
			message := fmt.Sprintf("%s is %v, but %v in DuckDB", p.instance(row), got, want)
			switch tolerated := want.Error != "" || slices.Contains(rejections, got.rejection); {
			case tolerated && !logged && testing.Verbose():
				logged = true
				t.Log("tolerated:", message)
			case !tolerated && reports < reportsPerProbe && !excused.MatchString(message):
				reports++
				t.Error(message)
			}
		}
	}
	if equal == 0 {
		t.Error("no value was compared")
	}
	t.Logf("%d values are equal", equal)
}

// insignificant removes the sign of NaN, which depends on the processor, and the offset of UTC, which
// DuckDB writes for some of the types that are all TIMESTAMP here.
var insignificant = strings.NewReplacer("-nan", "nan", "+00", "")

var floatText = regexp.MustCompile(`\d+(\.\d+)?e[-+]\d+|\d+\.\d+`)

// sameValue compares two texts. Doubles may differ in their last digits, as mathematical libraries do.
func sameValue(got, want *string) bool {
	if got == nil || want == nil {
		return got == want
	}
	a, b := insignificant.Replace(*got), insignificant.Replace(*want)
	near := func(a, b string) bool {
		x, _ := strconv.ParseFloat(a, 64)
		y, _ := strconv.ParseFloat(b, 64)
		return a == b || x != y && math.Abs(x-y) <= 1e-13*y
	}
	return a == b || slices.Equal(floatText.Split(a, -1), floatText.Split(b, -1)) &&
		slices.EqualFunc(floatText.FindAllString(a, -1), floatText.FindAllString(b, -1), near)
}
