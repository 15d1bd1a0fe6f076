// SPDX-License-Identifier: Apache-2.0

package client

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/test/kit/require"
)

// inSources finds a pattern in the files of the package, without its tests.
func inSources(t *testing.T, pattern string) (found []string) {
	files, _ := filepath.Glob("*.go")
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		if !strings.HasSuffix(file, "_test.go") {
			found = append(found, regexp.MustCompile(pattern).FindAllString(string(text), -1)...)
		}
	}
	return found
}

func TestEveryKindHasAListedCode(t *testing.T) {
	if kinds := inSources(t, `\bErr\w+ = errors.New`); len(kinds) != len(codeOfKind) {
		t.Errorf("%d codes for %v", len(codeOfKind), kinds)
	}
	for kind := range codeOfKind {
		code := Code(failure(kind, "", nil))
		if !slices.ContainsFunc(fault.Catalogue(), func(e fault.Entry) bool { return string(e.Code) == code }) {
			t.Errorf("%v has the code %q", kind, code)
		}
	}
}

func TestRetryable(t *testing.T) {
	for kind, want := range map[error]bool{ErrConnect: true, ErrUncertain: true, ErrAuthentication: false, ErrAddress: false, ErrClosed: false} {
		if got := Retryable(Code(failure(kind, "", nil))); got != want {
			t.Errorf("%v: retryable %v", kind, got)
		}
	}
}

func TestBackupAndUploadErrorsHaveTheCodeOfTheirCause(t *testing.T) {
	cause := fault.Diagnostics{fault.At(fault.StagePlan, fault.DomainUnknown, fault.Span{}, "no such domain", "")}
	for _, kind := range []error{ErrBackup, ErrUpload} {
		if code := Code(failure(kind, "", cause)); code != "domain.unknown" || Retryable(code) {
			t.Errorf("%v: got the code %q, want domain.unknown without a retry", kind, code)
		}
	}
}

func TestEveryGoroutineIsGuarded(t *testing.T) {
	for _, start := range inSources(t, `\tgo .*|\.Go\(.*`) {
		if !strings.Contains(strings.ToLower(start), "guard.run(") {
			t.Errorf("a panic here would end the host of the C library: %s", start)
		}
	}
}

func TestFlatDiagnostics(t *testing.T) {
	list := fault.Diagnostics{fault.At(fault.StageParse, "a.b", fault.Span{Offset: 1, Length: 2}, "why", "how")}
	want := []FlatDiagnostic{{"parse", "a.b", "why", "how", 1, 2, true}}
	if got := (Outcome{Diagnostics: list}).FlatDiagnostics(); !slices.Equal(got, want) || !slices.Equal(Operation{Diagnostics: list}.FlatDiagnostics(), want) {
		t.Error(got)
	}
}
