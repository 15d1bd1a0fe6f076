// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
)

// Programs are the binaries under test.
type Programs struct {
	// Daemon is nervixd.
	Daemon string
	// File is the file connector in the connectors directory beside Daemon. It is empty unless
	// InstallFileConnector was called, or the tests take their long form.
	File string
	// Drivers is nervix-connectors, beside Daemon.
	Drivers string
}

// built is set by Main.
var built Programs

// installsFile is set by InstallFileConnector.
var installsFile bool

// InstallFileConnector makes Main install the file connector as a program of its own, as a release
// archive does. Otherwise nodes start the one inside nervixd, which has the same code. That is much
// cheaper, because a node computes the checksum of an installed program before each start.
func InstallFileConnector() { installsFile = true }

// Race reports whether nervixd has the race detector, which NERVIX_RACE=1 selects. It then takes
// several times the usual memory.
func Race() bool { return os.Getenv("NERVIX_RACE") == "1" }

// Main builds the programs, runs the tests and removes the programs. If NERVIX_PROGRAMS names a
// directory that `make build` filled, it uses those programs instead.
func Main(m *testing.M) { os.Exit(Test(m)) }

// Test is like Main, but returns the exit code.
func Test(m *testing.M) int {
	folder, err := newProgramDir()
	code := 1
	if err == nil {
		if built, err = build(folder); err == nil {
			code = m.Run()
		}
		os.RemoveAll(folder)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "building the programs under test:", err)
	}
	return code
}

// newProgramDir creates the directory for one package's programs, and returns its path without links.
// It prefers NERVIX_PROGRAMS, where they can be hard links.
func newProgramDir() (string, error) {
	const pattern = "_nervix-e2e-" // the underscore hides it from the pattern ./...
	dir, err := os.MkdirTemp(os.Getenv("NERVIX_PROGRAMS"), pattern)
	if err != nil {
		dir, err = os.MkdirTemp("", pattern)
	}
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(dir)
}

// Built returns the programs that Main built.
func Built() Programs { return built }

// CLI returns the path of the nervix command. Without NERVIX_PROGRAMS, the first call builds it.
var CLI = sync.OnceValues(func() (string, error) {
	if dir := os.Getenv("NERVIX_PROGRAMS"); dir != "" {
		return filepath.Join(dir, "nervix"), nil
	}
	path := filepath.Join(filepath.Dir(built.Daemon), "nervix")
	return path, compile("build", "-o", path, "github.com/nervix-go/nervix/cmd/nervix")
})

func build(folder string) (Programs, error) {
	p := Programs{Daemon: filepath.Join(folder, "nervixd"), Drivers: filepath.Join(folder, "nervix-connectors")}
	if installsFile || soak.On() {
		p.File = filepath.Join(folder, "connectors", "file")
	}
	if err := os.Mkdir(filepath.Join(folder, "connectors"), 0o755); err != nil {
		return p, err
	}
	const module = "github.com/nervix-go/nervix/"
	if ready := os.Getenv("NERVIX_PROGRAMS"); ready != "" {
		return p, linkPrograms(ready, folder, p.File != "")
	}
	daemon := []string{"build", "-o", p.Daemon}
	if Race() {
		daemon = append(daemon, "-race")
	}
	if err := compile(append(daemon, module+"cmd/nervixd")...); err != nil {
		return p, err
	}
	if err := compile("build", "-o", p.Drivers, module+"cmd/nervix-connectors"); err != nil {
		return p, err
	}
	if p.File == "" {
		return p, nil
	}
	if err := compile("build", "-o", p.File, module+"connectors/file"); err != nil {
		return p, err
	}
	text, err := exec.Command(p.File, "--descriptor").Output()
	if err != nil {
		return p, fmt.Errorf("the descriptor of the file connector: %w", err)
	}
	return p, os.WriteFile(p.File+".json", text, 0o644)
}

// linkPrograms links the programs into the directory of one package, because tests recognize their
// processes by the path.
func linkPrograms(from, to string, withFile bool) error {
	connectors, err := os.ReadDir(filepath.Join(from, "connectors"))
	if err != nil {
		return err
	}
	names := []string{"nervixd", "nervix-connectors"}
	for _, entry := range connectors {
		if withFile || strings.TrimSuffix(entry.Name(), ".json") != "file" {
			names = append(names, filepath.Join("connectors", entry.Name()))
		}
	}
	for _, name := range names {
		if err := linkOrCopy(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}

// linkOrCopy creates a hard link to a program, or a copy where the file system refuses that.
func linkOrCopy(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil {
		return err
	}
	if os.Link(from, to) == nil {
		return nil
	}
	program, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, program, 0o755)
}

func compile(arguments ...string) error {
	c := exec.Command("go", arguments...)
	if text, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("go %v: %w\n%s", arguments, err, text)
	}
	return nil
}
