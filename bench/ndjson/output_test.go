// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestJudgeNoticesWrongOutput(t *testing.T) {
	b := bench{dir: t.TempDir()}
	j := judge{want: generate(b.input(), 200).repeat(b.input(), 2).kept}
	for _, run := range []func(input, output string) error{loop, kernels} {
		require.NoError(t, run(b.input(), b.output()))
		require.NoError(t, j.verify(b.output(), false))
	}
	right, err := os.ReadFile(b.output())
	require.NoError(t, err)
	lines := strings.SplitAfterN(string(right), "\n", 3)
	for says, text := range map[string]string{
		"rows, want":    lines[1] + lines[2],
		"another order": lines[1] + lines[0] + lines[2],
		"other values":  strings.Replace(string(right), "OMEGA", "omega", 1),
		"line 2":        lines[0] + "{" + lines[1] + lines[2],
	} {
		if err := j.verify(b.place("wrong.ndjson", text), false); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
}
