// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"os"
	"path"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/test/kit/require"
)

// A name that cannot be examined must not pass for one that does not exist.
func TestListReportsFailedLookups(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.Symlink("loop", root+"/loop"))
	require.NoError(t, os.Symlink("missing", root+"/dangling"))
	client := map[string]string{descriptor.Root: "."}
	for pattern, want := range map[string]int{"*": 1, "loop/*": 1, "dangling/*": 0, "missing/*": 0} {
		options := map[string]string{descriptor.Path: pattern}
		d, err := openDirectory(t.Context(), client, options, sdk.Environment{FileRoot: root}, "")
		require.NoError(t, err)
		objects, err := d.list(t.Context(), nil)
		require.NoError(t, err)
		if len(objects) != want || want > 0 && objects[0].problem == "" {
			t.Errorf("%s: got %+v, want %d with a problem", pattern, objects, want)
		}
		require.NoError(t, d.close())
	}
}

func TestDeltaLogs(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"plain/a.parquet", "t/_delta_log/0.json", "t/day=1/a.parquet", "t/export/a.parquet"} {
		require.NoError(t, os.MkdirAll(path.Join(root, path.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(path.Join(root, name), nil, 0o600))
	}
	client := map[string]string{descriptor.Root: "."}
	for pattern, want := range map[string]deltaLog{
		"**/*.parquet": "t/_delta_log", "t/day=1/*": "t/_delta_log", "plain/*": "", "t/export/*": "", "t/_delta_log/*": "",
	} {
		options := map[string]string{descriptor.Path: pattern}
		d, err := openDirectory(t.Context(), client, options, sdk.Environment{FileRoot: root}, "")
		require.NoError(t, err)
		_, err = d.list(t.Context(), nil)
		require.NoError(t, err)
		if got := d.(*directory).delta; got != want {
			t.Errorf("%s: got %q, want %q", pattern, got, want)
		}
		require.NoError(t, d.close())
	}
	for key, want := range map[string]deltaLog{
		"t/_delta_log/0.json": "t/_delta_log", "_delta_log/0.json": "_delta_log", "my_delta_log/_SUCCESS": "",
	} {
		if got := deltaLogAround(key); got != want {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
}

func TestAuxiliaryFiles(t *testing.T) {
	for _, c := range []struct {
		name, selection string
		want            bool
	}{
		{"in/_SUCCESS", "in/*", true},
		{"in/.a.parquet.crc", "in/*", true},
		{"in/_temporary/0/a.parquet", "in/**/*.parquet", true},
		{"in/_delta_log/10.checkpoint.parquet", "in/", true},
		{"in/_delta_log/10.checkpoint.parquet", "in/_delta_log/", false},
		{"in/_day=1/a.parquet", "in/", false},
		{"_temporary.parquet", "*", false},
	} {
		if got := isAuxiliary(c.name, c.selection); got != c.want {
			t.Errorf("isAuxiliary(%q, %q) = %v", c.name, c.selection, got)
		}
	}
}
