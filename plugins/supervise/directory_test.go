// SPDX-License-Identifier: Apache-2.0

package supervise_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/supervise"
	"github.com/nervix-go/nervix/test/kit/require"
)

// installBuild puts a build of the faulty connector into dir. change, unless nil, edits its descriptor.
func installBuild(t *testing.T, dir, version string, change func(*descriptor.Descriptor)) {
	t.Helper()
	binary := filepath.Join(dir, "faulty")
	copyFile(t, filepath.Join(built, "faulty"), binary, []byte(version))
	program, err := os.ReadFile(binary)
	require.NoError(t, err)
	original, _ := supervise.Discover(built)
	d := original["faulty"].Descriptor
	d.Version, d.SHA256 = version, fmt.Sprintf("%x", sha256.Sum256(program))
	if change != nil {
		change(&d)
	}
	text, err := d.Marshal()
	require.NoError(t, err)
	require.WriteFile(t, binary+".new", text)
	require.NoError(t, os.Rename(binary+".new", binary+".json"))
}

func hostOf(t *testing.T, o supervise.Options) *supervise.Host {
	h := supervise.New(o)
	t.Cleanup(func() { require.NoError(t, h.Close(context.Background())) })
	return h
}

func TestNewBuildRunsAfterTheNextExit(t *testing.T) {
	dir := t.TempDir()
	h := hostOf(t, supervise.Options{Directory: dir})
	require.Equal(t, len(h.Status()), 0)
	installBuild(t, dir, "1", nil)
	require.Equal(t, statusOf(h, "faulty").Version, "1")
	sink := openSinkIn(t, h, "d")
	defer sink.Close()

	// A build without one of the sink's options cannot serve it.
	installBuild(t, dir, "2", func(d *descriptor.Descriptor) { d.Sink.Options = nil })
	require.Equal(t, statusOf(h, "faulty").Version, "1")
	require.NoError(t, unix.Kill(statusOf(h, "faulty").PID, unix.SIGKILL))
	if st := sink.State(connector.Failed); !strings.Contains(st.Detail, "mode is not known") {
		t.Errorf("%+v", st)
	}

	installBuild(t, dir, "3", nil)
	require.NoError(t, unix.Kill(statusOf(h, "faulty").PID, unix.SIGKILL))
	sink.State(connector.Open)
	sink.Write("x")
	require.Equal(t, statusOf(h, "faulty").Version, "3")
}

func TestNewSessionGetsTheNewBuild(t *testing.T) {
	dir := t.TempDir()
	installBuild(t, dir, "1", nil)
	h := hostOf(t, supervise.Options{Directory: dir})
	old := openSinkIn(t, h, "d")
	installBuild(t, dir, "2", nil)
	defer openSinkIn(t, h, "d").Close()
	both := running(h)
	if len(both) != 2 || both[0].Version != "1" || both[1].Version != "2" {
		t.Fatalf("%+v", both)
	}
	old.Write("x")
	old.Close()
	awaitGone(t, "the outdated process", both[0].PID)
}

func TestDirectoryReplacesNoBuiltInAndTrustsNoSink(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, "connectors")
	require.NoError(t, os.Mkdir(dir, 0o700))
	builtIn := map[string]supervise.Installed{"faulty": {Descriptor: descriptor.Descriptor{Kind: "faulty", Version: "built in"}}}
	hosts := map[string]*supervise.Host{
		"built in": hostOf(t, supervise.Options{Directory: dir, Connectors: builtIn}),
		"":         hostOf(t, supervise.Options{Directory: dir, FileRoot: root}),
		"1":        hostOf(t, supervise.Options{Directory: dir, FileRoot: root, Private: []string{dir}}),
	}
	installBuild(t, dir, "1", nil)
	for version, h := range hosts {
		require.Equal(t, statusOf(h, "faulty").Version, version)
	}

	refusing := hostOf(t, supervise.Options{Directory: dir, Equip: func(c supervise.Installed) supervise.Installed {
		c.Admit = func(map[string]string) error { return os.ErrPermission }
		return c
	}})
	if _, err := conformance.OpenSource(t, refusing, plan("faulty", "", "")); !errors.Is(err, os.ErrPermission) {
		t.Errorf("got %v", err)
	}
}
