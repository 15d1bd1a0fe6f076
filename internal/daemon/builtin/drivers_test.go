// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestMissingProgramNamesTheInstallCommand(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, bundled.Program)
	admit := networkConnectors(path)["kafka"].Admit
	want := "GOBIN=" + dir + " go install ./cmd/nervix-connectors"
	if err := admit(nil); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	for _, kind := range []string{"iceberg_rest", "parquet_file", "parquet_s3"} {
		want := "GOBIN=" + dir + " go install -C cmd/nervix-connectors-lake ."
		if err := networkConnectors(path)[kind].Admit(nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", kind, err, want)
		}
	}
	require.NoError(t, os.WriteFile(path, nil, 0o700))
	if err := admit(nil); err != nil {
		t.Errorf("after the installation: %v", err)
	}
}
