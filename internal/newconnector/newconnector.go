// SPDX-License-Identifier: Apache-2.0

// Package newconnector writes the project of a new connector, for nervixd connector init.
//
// A project has the files of templates/common and those of its language, without the suffix .tmpl. In them,
// @KIND@ stands for the kind and @SDK@ for the requirement of the SDK.
package newconnector

import (
	"embed"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

//go:embed all:templates
var templates embed.FS

const (
	module       = "github.com/nervix-go/nervix"
	goSDKDir     = "plugins/go"
	pythonSDKDir = "plugins/python"
)

// Project describes a new connector.
type Project struct {
	// Directory must be empty or missing. Its last element is the connector's kind.
	Directory string
	// Language is "go" or "python".
	Language string
	// Checkout is a clone of Nervix whose SDK the project uses. If it is empty, the build downloads the latest.
	Checkout string
}

// Files returns the contents of the project's files by their relative paths. An error says which field of p
// is invalid.
func (p Project) Files() (map[string]string, error) {
	directory, err := filepath.Abs(p.Directory)
	if err != nil {
		return nil, err
	}
	kind := filepath.Base(directory)
	if !descriptor.ValidKind(kind) {
		return nil, fmt.Errorf("%q cannot be the kind of a connector: name the directory with a lower-case letter and "+
			"up to 62 further letters, digits or underscores", kind)
	}
	if entries, _ := os.ReadDir(directory); len(entries) > 0 {
		return nil, fmt.Errorf("%s is not empty: choose another name", p.Directory)
	}
	sdk, err := p.requirement()
	if err != nil {
		return nil, err
	}

	placeholders := strings.NewReplacer("@KIND@", kind, "@SDK@", sdk)
	files := make(map[string]string)
	for _, root := range []string{"templates/common", "templates/" + p.Language} {
		err := fs.WalkDir(templates, root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			text, err := templates.ReadFile(path)
			name := strings.TrimSuffix(strings.TrimPrefix(path, root+"/"), ".tmpl")
			files[name] = strings.TrimSpace(placeholders.Replace(string(text))) + "\n"
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// requirement returns the lines of go.mod or requirements.txt that select the SDK.
func (p Project) requirement() (string, error) {
	const goSDK = module + "/" + goSDKDir
	switch {
	case p.Language != "go" && p.Language != "python":
		return "", fmt.Errorf("--language %q is unknown: use go or python", p.Language)
	case p.Checkout == "" && p.Language == "go":
		// The first build resolves the version. Without this line, it would search the server's module too.
		return "require " + goSDK + " latest", nil
	case p.Checkout == "":
		return "nervix-connector @ git+https://" + module + "#subdirectory=" + pythonSDKDir, nil
	}
	checkout, err := filepath.Abs(p.Checkout)
	if err != nil {
		return "", err
	}
	sdk := filepath.Join(checkout, goSDKDir)
	if p.Language == "python" {
		sdk = filepath.Join(checkout, pythonSDKDir)
	}
	if _, err := os.Stat(sdk); err != nil {
		return "", fmt.Errorf("--checkout %s is not the root of a current clone of Nervix: %w", p.Checkout, err)
	}
	if p.Language == "python" {
		return "nervix-connector @ " + (&url.URL{Scheme: "file", Path: sdk}).String(), nil
	}
	// The second replacement lets the project use packages of the server's module, such as rowsum.
	const lines = "require %[1]s v0.0.0\n\nreplace %[1]s => %[2]q\n\nreplace %[3]s => %[4]q"
	return fmt.Sprintf(lines, goSDK, sdk, module, checkout), nil
}

// Write creates files below a directory.
func Write(directory string, files map[string]string) error {
	for name, text := range files {
		path := filepath.Join(directory, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			return err
		}
	}
	return nil
}
