// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
	"github.com/nervix-go/nervix/internal/daemon/installation"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// openPlugins finds the connectors and creates their supervisor. It starts no process.
func (n *Node) openPlugins() error {
	o := n.options
	folder := o.Connectors
	if folder == "" {
		self, err := os.Executable()
		if err != nil {
			return fmt.Errorf("the directory of the connectors cannot be found, use --connectors: %w", err)
		}
		folder = filepath.Join(filepath.Dir(self), "connectors")
	}
	if err := n.openModels(folder); err != nil {
		return err
	}
	installed, problems := supervise.Discover(folder)
	for _, p := range problems {
		o.Log.Warn("a connector cannot be used", "folder", folder, "error", p)
	}
	run, err := n.runFolder()
	if err != nil {
		return err
	}
	data, err := filepath.Abs(o.Data)
	if err != nil {
		return err
	}
	secrets, err := filepath.Abs(cmp.Or(o.Secrets, filepath.Join(data, datadir.SecretsName)))
	if err != nil {
		return err
	}
	if o.Secrets != "" {
		// Connectors recognize a private directory by its inode, so it must exist before they open files.
		// If it cannot be created, reading a secret reports that.
		_ = os.MkdirAll(secrets, 0o700)
	}
	private := append(installation.Programs(folder, installed, o.FileRoot), data, secrets)
	if drivers, err := builtin.DriversPath(); err == nil {
		private = append(private, drivers, filepath.Join(filepath.Dir(drivers), bundled.LakeProgram))
	}
	n.secrets = supervise.NewSecrets(secrets)
	log := n.secrets.Logger(o.Log)
	installed = o.BuiltIn.Beside(installed, folder, log)
	n.openEndpoints(installed, log)
	n.plugins = supervise.New(supervise.Options{
		Connectors: installed, Launcher: supervise.GoPlugin{RunDir: run, Log: log},
		Directory: folder, Equip: o.BuiltIn.Equip, Processes: o.ConnectorProcesses, MemoryLimit: o.ConnectorMemory,
		FileRoot: o.FileRoot, Private: append(private, o.Private...), Secrets: n.secrets, Log: log,
		Upgrading: func() bool { return !n.raft.State().Upgraded() },
	})
	return nil
}

// connectorReadings returns the metrics of the connector processes.
func (n *Node) connectorReadings() (out []observe.Reading) {
	node := n.engine.NodeName()
	for kind, restarts := range n.plugins.Restarts() {
		out = append(out, observe.Reading{
			Metric: observe.ConnectorRestartsTotal, Value: float64(restarts), Labels: []string{kind, node},
		})
	}
	// Two processes have the same labels while an outdated build is still running.
	memory, versions := map[[2]string]int64{}, map[[2]string]bool{}
	for _, c := range n.plugins.Status() {
		if c.PID != 0 {
			memory[[2]string{string(c.Domain), c.Kind}] += c.Memory
		}
		if c.Version != "" {
			versions[[2]string{c.Kind, c.Version}] = true
		}
	}
	for labels, bytes := range memory {
		out = append(out, observe.Reading{
			Metric: observe.ConnectorMemoryBytes, Value: float64(bytes), Labels: []string{labels[0], labels[1], node},
		})
	}
	for labels := range versions {
		out = append(out, observe.Reading{Metric: observe.ConnectorInfo, Value: 1, Labels: []string{labels[0], node, labels[1]}})
	}
	return out
}
