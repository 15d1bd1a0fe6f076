// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/daemon/member"
	"github.com/nervix-go/nervix/internal/daemon/reach"
)

// The size limits of a cluster secret, in bytes.
const (
	minClusterSecret = 32
	maxClusterSecret = 4096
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
		return usage("--seeds HOST,... and --cluster-secret FILE must be used together, and neither may be empty")
	case o.nodes != 1:
		return usage("--seeds cannot be combined with --nodes")
	case o.join != "" && !datadir.HasNode(o.data):
		return usage("--seeds cannot be combined with --join; the seeds issue the invite")
	case o.link == "":
		return usage("--seeds needs --link-listen HOST:PORT, where other nodes reach this one")
	}
	o.seeds.Addresses, err = reach.ParseSeeds(o.seedList, o.link)
	if err != nil {
		return usage(err.Error())
	}
	o.seeds.Secret, err = readClusterSecret(o.secretFile)
	if err != nil {
		return usage("--cluster-secret: " + err.Error())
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

// readClusterSecret returns the content of a file. White space around text is removed, so that a
// final newline makes no difference.
func readClusterSecret(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	secret, err := io.ReadAll(io.LimitReader(f, maxClusterSecret+1))
	if err != nil {
		return nil, err
	}
	if len(secret) <= maxClusterSecret && utf8.Valid(secret) {
		secret = bytes.TrimSpace(secret)
	}
	if len(secret) < minClusterSecret || len(secret) > maxClusterSecret {
		return nil, fmt.Errorf("%s must have %d to %d bytes; create it with `openssl rand -hex 32`",
			path, minClusterSecret, maxClusterSecret)
	}
	return secret, nil
}
