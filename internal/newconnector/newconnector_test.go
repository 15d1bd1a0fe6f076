// SPDX-License-Identifier: Apache-2.0

package newconnector

import (
	"go/format"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestRequirementOfTheSDK(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, Write(root, map[string]string{"my #1/plugins/python/pyproject.toml": "", "my #1/plugins/go/go.mod": ""}))
	checkout := filepath.Join(root, "my #1")
	for _, c := range []struct{ language, checkout, file, end string }{
		{"go", "", "go.mod", "require github.com/nervix-go/nervix/plugins/go latest\n"},
		{"go", checkout, "go.mod", `replace github.com/nervix-go/nervix => "` + checkout + "\"\n"},
		{"python", "", "requirements.txt", "/nervix-go/nervix#subdirectory=plugins/python\n"},
		{"python", checkout, "requirements.txt", "/my%20%231/plugins/python\n"},
	} {
		files, err := Project{filepath.Join(root, "shop"), c.language, c.checkout}.Files()
		require.NoError(t, err)
		if !strings.HasSuffix(files[c.file], c.end) {
			t.Errorf("%+v: got %q", c, files[c.file])
		}
	}
}

func TestGoFilesAreFormatted(t *testing.T) {
	files, err := Project{Directory: filepath.Join(t.TempDir(), "shop"), Language: "go"}.Files()
	require.NoError(t, err)
	for _, name := range []string{"main.go", "source.go", "sink.go"} {
		formatted, err := format.Source([]byte(files[name]))
		require.NoError(t, err)
		require.Equal(t, files[name], string(formatted))
	}
}

func TestInvalidProjects(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Write("used", map[string]string{"main.go": "mine"}))
	for want, p := range map[string]Project{
		`"my-shop" cannot be the kind`: {"my-shop", "go", ""},
		"used is not empty":            {"used", "go", ""},
		"use go or python":             {"shop", "common", ""},
		"not the root of a current":    {"shop", "python", "used"},
	} {
		if _, err := p.Files(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", p, err, want)
		}
	}
}
