// SPDX-License-Identifier: Apache-2.0

package filesums

import (
	"io/fs"
	"os"
	"os/exec"
	"testing"
)

// compareAfter runs a shell script in the root of a source, and compares its files with before.
func compareAfter(t *testing.T, source Source, before []File, script string) Result {
	t.Helper()
	command := exec.CommandContext(t.Context(), "sh", "-ec", script)
	command.Dir = source.Root
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	names, _ := fs.Glob(os.DirFS(source.Root), source.Pattern)
	return source.Compare(before, names)
}

func TestCompare(t *testing.T) {
	const setup = `seq 9000 >a.csv; printf 'n\n1' >b.csv; seq 5 | gzip >c.gz; : >empty.csv
		seq 3 >d.json; (seq 2; seq 2; seq 2) >e.json
		echo new >app.log; echo old >app.log.1; ln -s app.log current.log`
	for _, c := range []struct {
		pattern, change, rewritten string
		departed                   int
	}{
		{"*", "touch *; cp a.csv x; mv x a.csv", "", 0},
		{"*", "echo 1 | tee -a a.csv empty.csv new.csv; printf '\\n2' >>b.csv; seq 2 | gzip >>c.gz", "", 0},
		{"*.csv", "touch -r a.csv x; printf x | dd of=a.csv bs=1 seek=5000 conv=notrunc; touch -r x a.csv", "a.csv", 0},
		{"*", "seq 8999 >a.csv", "a.csv", 0},
		{"*", "seq 2 9999 >a.csv", "a.csv", 0},
		{"*", "echo 0 >>b.csv", "b.csv", 0},
		{"*", "seq 2 6 | gzip >c.gz", "c.gz", 0},
		{"*", "mv b.csv a.csv", "a.csv", 0},
		{"*", "cp a.csv copy.csv; echo 1 >a.csv", "a.csv", 0},
		{"*", "mv a.csv z.csv; gzip b.csv", "", 0},
		{"*", "rm a.csv", "", 1},
		{"a.csv", "mv a.csv a.csv.bak; echo 1 >a.csv", "a.csv", 0},
		{"a.csv", "mv a.csv a.csv.1; echo 1 >a.csv", "", 1},
		{"a.csv", "cp a.csv a.csv.old; sed -i 2d a.csv", "a.csv", 0},
		{"a.csv", "gzip <a.csv >a-2031.csv.gz; sed -i 2d a.csv", "a.csv", 0},
		{"a.csv", "mv a.csv a.csv.1; seq 8990 18000 >a.csv", "", 1},
		{"a.csv*", "cp a.csv a.csv.1; sed -i 2d a.csv", "", 0},
		{"d.json", "cp d.json d.json.old; sed -i s/2/7/ d.json", "d.json", 0},
		{"e.json", "mv e.json e.json.1; seq 2 >e.json", "", 0},
		{"app.log", "echo late >>app.log; mv app.log app.log.1; gzip app.log.1; echo x >app.log", "", 0},
		{"app.log", "cp app.log app-20310101.log; : >app.log", "", 0},
		{"app.log*", "mv app.log app.log.1; echo x >app.log", "", 1},
		{"app.log*", "gzip <app.log.1 >app.log.2.gz; mv app.log app.log.1; echo x >app.log", "", 0},
		{"app.log*", "echo x >app.log.1", "app.log.1", 0},
		{"current.log", "echo x >next.log; ln -sf next.log current.log", "", 0},
		{"current.log", "mv app.log app.log.1; echo x >app.log", "", 0},
	} {
		source := Source{Root: t.TempDir(), Pattern: c.pattern}
		var got Result
		for _, script := range []string{setup, c.change} {
			got = compareAfter(t, source, got.Files, script)
		}
		if got.Rewritten != c.rewritten || got.Departed != c.departed {
			t.Errorf("%s: rewritten %q, departed %d; want %q, %d", c.change, got.Rewritten, got.Departed, c.rewritten, c.departed)
		}
	}
}

func TestWholeFileThatGrowsIsRewritten(t *testing.T) {
	source := Source{Root: t.TempDir(), Pattern: "a.json", Whole: true}
	got := compareAfter(t, source, nil, "echo 1 >a.json")
	got = compareAfter(t, source, got.Files, "echo 2 >>a.json")
	if got.Rewritten != "a.json" {
		t.Errorf("got %+v", got)
	}
}

func TestMissingFileIsComparedWhenItReturns(t *testing.T) {
	source := Source{Root: t.TempDir(), Pattern: "a.csv"}
	got := compareAfter(t, source, nil, "echo 1 >a.csv")
	got = compareAfter(t, source, got.Files, "rm a.csv")
	if !got.Missing || got.Departed != 0 {
		t.Errorf("after its removal: got %+v", got)
	}
	got = compareAfter(t, source, got.Files, "echo 2 >a.csv")
	if got.Missing || got.Rewritten != "a.csv" {
		t.Errorf("after its return: got %+v", got)
	}
}
