// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"

	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// selectionTimeout is how long a request waits for a primary, unless the URL has its own limit.
	selectionTimeout = 10 * time.Second
	// The driver gives up on a frozen server after heartbeatInterval and twice connectTimeout. The URL
	// may set both.
	heartbeatInterval, connectTimeout = 2 * time.Second, 5 * time.Second
	// closeTimeout bounds the requests that only free resources of the server.
	closeTimeout = time.Second
)

// database is the database of a URL. Its client is shared by all users of that URL in the process, because a
// mirror has a sink for each table.
type database struct {
	*mongo.Database
	addr         string
	observations observations
	// users is guarded by databases.
	users int
}

var databases = struct {
	sync.Mutex
	byAddr map[string]*database
}{byAddr: map[string]*database{}}

// openDatabase does not wait for the server. The caller must release the result.
//
// Reads and writes go to the primary and need a majority, whatever the URL says. A failover could otherwise
// undo a row that was already passed on, or a write that was already acknowledged.
func openDatabase(addr string) (*database, error) {
	parsed, err := connstring.ParseAndValidate(addr)
	if err != nil {
		return nil, fmt.Errorf("'addr' cannot be used: %w", err)
	}
	if parsed.Database == "" {
		return nil, sdk.Definitive(errors.New("'addr' names no database; write mongodb://host:port/database"))
	}
	databases.Lock()
	defer databases.Unlock()
	if databases.byAddr[addr] == nil {
		client, err := mongo.Connect(options.Client().
			SetAppName("nervix").SetServerSelectionTimeout(selectionTimeout).
			SetHeartbeatInterval(heartbeatInterval).SetConnectTimeout(connectTimeout).ApplyURI(addr).
			SetReadPreference(readpref.Primary()).SetReadConcern(readconcern.Majority()).
			SetWriteConcern(writeconcern.Majority()))
		if err != nil {
			return nil, fmt.Errorf("'addr' cannot be used: %w", err)
		}
		databases.byAddr[addr] = &database{Database: client.Database(parsed.Database), addr: addr}
	}
	db := databases.byAddr[addr]
	db.users++
	return db, nil
}

// release disconnects after the last user. db may be nil.
func (db *database) release() {
	if db == nil {
		return
	}
	databases.Lock()
	db.users--
	isLast := db.users == 0
	if isLast {
		delete(databases.byAddr, db.addr)
	}
	databases.Unlock()
	if isLast {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		_ = db.Client().Disconnect(ctx) // the server drops what is left by itself
	}
}

// deployment is what a server says about itself.
type deployment struct {
	SetName  string `bson:"setName"`
	Role     string `bson:"msg"`
	Protocol int    `bson:"maxWireVersion"`
	Topology struct {
		Process bson.ObjectID `bson:"processId"`
	} `bson:"topologyVersion"`
}

// protocolOfRelease6 is the first with the events that the source needs.
const protocolOfRelease6 = 17

func (db *database) hello(ctx context.Context) (d deployment, _ error) {
	err := db.RunCommand(ctx, bson.D{{Key: "hello", Value: 1}}).Decode(&d)
	return d, err
}

// checkSource returns an error unless the deployment has change streams.
func (d deployment) checkSource() error {
	switch {
	case d.SetName == "" && d.Role != "isdbgrid":
		return errors.New("the server has no change streams; start it with --replSet, and run rs.initiate()")
	case d.Protocol < protocolOfRelease6:
		return errors.New("the source needs MongoDB 6.0 or later")
	}
	return nil
}

// identity returns descriptor.Catalog.Database. It names the process of the primary, because replica sets in
// different networks can have the same names and hosts.
func (db *database) identity(d deployment) string { return d.Topology.Process.Hex() + "/" + db.Name() }

// hasCode reports whether err is an error of the server with one of some codes.
func hasCode(err error, codes ...int) bool {
	failure, ok := errors.AsType[mongo.ServerError](err)
	return ok && slices.ContainsFunc(codes, failure.HasErrorCode)
}
