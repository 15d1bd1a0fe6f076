// SPDX-License-Identifier: Apache-2.0

package main

import (
	"log/slog"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/daemon/member"
	"github.com/nervix-go/nervix/internal/daemon/reach"
	"github.com/nervix-go/nervix/internal/daemon/server"
	"github.com/nervix-go/nervix/internal/process"
)

// seedOptions are the flags with which nodes form a cluster without invites.
type seedOptions struct {
	seedList   []string
	secretFile string
	seeds      member.Seeds // set by prepareSeeds
}

func (o *seedOptions) flags(f *pflag.FlagSet) {
	f.StringSliceVar(&o.seedList, "seeds", nil,
		"link addresses `HOST[:PORT],...` of the voters; an empty node joins them, or founds a cluster with them")
	f.StringVar(&o.secretFile, "cluster-secret", "",
		"`FILE` with at least 32 random bytes, the same on all nodes; required with --seeds")
}

// prepareSeeds validates the flags and reads the secret. It must follow prepareCluster.
func (o *serveOptions) prepareSeeds(log *slog.Logger) (err error) {
	switch {
	case !o.given.Changed("seeds") && o.secretFile == "":
		return nil
	case len(o.seedList) == 0 || o.secretFile == "":
		return process.Usage("--seeds HOST,... and --cluster-secret FILE must be used together, and neither may be empty")
	case o.nodes != 1:
		return process.Usage("--seeds cannot be combined with --nodes")
	case o.join != "" && !datadir.HasNode(o.data):
		return process.Usage("--seeds cannot be combined with --join; the seeds issue the invite")
	case o.link == "":
		return process.Usage("--seeds needs --link-listen HOST:PORT, where other nodes reach this one")
	}
	o.seeds.Addresses, err = reach.ParseSeeds(o.seedList, o.link)
	if err != nil {
		return process.Usage(err.Error())
	}
	o.seeds.Secret, err = server.ReadClusterSecret(o.secretFile)
	if err != nil {
		return process.Usage("--cluster-secret: " + err.Error())
	}
	path, err := filepath.Abs(o.secretFile)
	if err != nil {
		return err
	}
	o.private = append(o.private, path) // pipelines must not read it

	secrets := o.secrets
	if secrets == "" {
		secrets = filepath.Join(o.data, datadir.SecretsName)
	}
	secrets, err = filepath.Abs(secrets)
	if secrets == filepath.Dir(path) {
		log.Warn("--cluster-secret is in the directory of --secrets, where pipelines can use it; move it elsewhere")
	}
	return err
}
