// SPDX-License-Identifier: Apache-2.0

package functions

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/flow/recycler"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/inference"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/usage"
)

const benchRows = 8192

// cpuSeconds returns the CPU time of this process and of its running children.
func cpuSeconds() float64 {
	total := float64(usage.CPUTime())
	lists, _ := filepath.Glob("/proc/self/task/*/children")
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			threads, _ := filepath.Glob("/proc/" + child + "/task/*/schedstat")
			for _, thread := range threads {
				stat, _ := os.ReadFile(thread)
				ns, _, _ := strings.Cut(string(stat), " ")
				n, _ := strconv.ParseFloat(ns, 64)
				total += n
			}
		}
	}
	return total / 1e9
}

// BenchmarkFunctions measures an expression function beside the written-out expression, and a WASM function
// of each SDK. The baseline of those is BenchmarkProcessor/numbering in bench/guests.
func BenchmarkFunctions(b *testing.B) {
	measure := func(b *testing.B, functions, typ, value string, options ...model.Option) {
		plan, env := compile(b, functions, typ, value, options...), environment(&recycler.Allocator{}, make([]int64, benchRows)...)
		var out construct.Outcome
		plan.Run(env, &out) // it starts an instance
		began := cpuSeconds()
		for b.Loop() {
			if plan.Run(env, &out); !out.All {
				b.Fatal(out.Failures[0])
			}
		}
		b.ReportMetric((cpuSeconds()-began)*1e6/float64(b.N), "cpu-µs/op")
	}
	fahrenheit := function("fahrenheit", "(c F64) RETURNS F64", "c * 1.8 + 32.0")
	b.Run("written", func(b *testing.B) { measure(b, "", "F64", "n AS F64 * 1.8 + 32.0") })
	b.Run("expression", func(b *testing.B) { measure(b, fahrenheit, "F64", "udf::fahrenheit(n AS F64)") })
	for _, language := range sdks {
		b.Run(language, func(b *testing.B) {
			option, _ := host(b, example(b, language, "scale"))
			measure(b, "CREATE RESOURCE r;"+scale, "I64", "udf::scale(n, 2)", option)
		})
	}
}

// BenchmarkInference measures the node and the plugin together, from Arrow columns to Arrow columns, beside
// Python's onnxruntime on the same rows.
func BenchmarkInference(b *testing.B) {
	dir := onnxDir(b)
	rows := lines(b, dir+"/test/rows.ndjson")
	builder := array.NewFixedSizeListBuilder(memory.DefaultAllocator, 16, arrow.PrimitiveTypes.Float32)
	for i := range benchRows {
		var row struct{ X []float32 }
		nodes.NoError(b, json.Unmarshal([]byte(rows[i%len(rows)]), &row))
		builder.Append(true)
		builder.ValueBuilder().(*array.Float32Builder).AppendValues(row.X, nil)
	}
	columns := []arrow.Array{builder.NewArray()}
	runtime := &inference.Runtime{
		Connectors: dir + "/../connectors", Log: slog.Default(),
		Extract: func(context.Context, [32]byte) (string, error) {
			copied := b.TempDir()
			return copied, os.CopyFS(copied, os.DirFS(models(b)))
		},
	}
	for _, name := range []string{"regression", "network", "forest"} {
		b.Run(name, func(b *testing.B) {
			stmt, _ := parse.Statement(strings.Replace(classifier(name, "BATCH"), "INPUTS", "TIMEOUT 10s INPUTS", 1))
			session, err := runtime.Open(b.Context(), ident.Ref{}, [32]byte{}, stmt.(*ast.CreateInferencer))
			nodes.NoError(b, err)
			defer session.Close()
			alloc := &recycler.Allocator{}
			infer := func() {
				result, err := session.Infer(columns, alloc)
				if err != nil || len(result.Rejected) > 0 {
					b.Fatal(err, result.Rejected)
				}
				for _, column := range result.Outputs {
					column.Release()
				}
			}
			for range 8 { // the first runs allocate memory; the baseline skips that too
				infer()
			}
			began := cpuSeconds()
			for b.Loop() {
				infer()
			}
			ours := float64(b.N) * benchRows / (cpuSeconds() - began) / 1e6
			done := nodes.RunCommand(b, ".", exec.Command(dir+"/python/bin/python", "testdata/models.py", dir+"/test", name, fmt.Sprint(benchRows)))
			python, err := strconv.ParseFloat(strings.TrimSpace(done.Stdout), 64)
			if err != nil {
				b.Fatal(done.Stderr)
			}
			b.ReportMetric(ours, "Mrows/cpu-s")
			b.ReportMetric(python, "python-Mrows/cpu-s")
			b.ReportMetric(ours/python, "ratio")
		})
	}
}
