// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// TestMain also serves as the commands of connector verify, since the server comes without a shell.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && (os.Args[1] == "feed" || os.Args[1] == "read") {
		if err := runCommand(os.Args[1], os.Args[2]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	servers.Main(m)
}

func runCommand(name, addr string) error {
	ctx := context.Background()
	db := nodes.Must(openDatabase(addr))
	defer db.release()
	if name == "read" {
		cursor, err := db.Collection("out").Find(ctx, bson.D{})
		for err == nil && cursor.Next(ctx) {
			fmt.Println(cursor.Current.Lookup("payload").StringValue())
		}
		return err
	}
	var documents []bson.D
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		documents = append(documents, parse(lines.Text()))
	}
	_, err := db.Collection("in").InsertMany(ctx, documents)
	return err
}

// parse reads a document in Extended JSON.
func parse(text string) (document bson.D) {
	if err := bson.UnmarshalExtJSON([]byte(text), false, &document); err != nil {
		panic(err)
	}
	return document
}

// program returns the connector that `make build` has put into NERVIX_PROGRAMS, or else builds one.
func program(t testing.TB) string {
	if dir := os.Getenv("NERVIX_PROGRAMS"); dir != "" {
		return filepath.Join(dir, "connectors", "mongodb")
	}
	path := filepath.Join(filepath.Dir(nodes.Built().Daemon), "connectors", "mongodb")
	if _, err := os.Stat(path); err != nil {
		nodes.Pipe(t, "", "go", "build", "-o", path, ".")
		nodes.WriteFile(t, path+".json", nodes.Must(exec.Command(path, "--descriptor").Output()))
	}
	return path
}

// initiate makes a replica set of some servers unless they are one, and returns their hosts for a URL.
func initiate(t testing.TB, members ...*servers.Server) string {
	var hosts []string
	var listed bson.A
	for i, s := range members {
		hosts, listed = append(hosts, s.Addr), append(listed, bson.M{"_id": i, "host": s.Addr})
	}
	client := nodes.Must(mongo.Connect(options.Client().SetHosts(hosts[:1]).SetDirect(true)))
	defer client.Disconnect(t.Context())
	config := bson.M{"_id": "test", "members": listed, "settings": bson.M{"electionTimeoutMillis": 5000}}
	const alreadyInitialized = 23
	err := client.Database("admin").RunCommand(t.Context(), bson.M{"replSetInitiate": config}).Err()
	if !hasCode(err, alreadyInitialized) {
		nodes.NoError(t, err)
	}
	return strings.Join(hosts, ",")
}

// connect returns an empty database that is named after the test.
func connect(t testing.TB, hosts, suffix string) *database {
	name := regexp.MustCompile(`\W`).ReplaceAllString(t.Name(), "_") + suffix
	db := nodes.Must(openDatabase("mongodb://" + hosts + "/" + name + "?replicaSet=test&serverSelectionTimeoutMS=60000"))
	t.Cleanup(db.release)
	nodes.NoError(t, db.Drop(t.Context()))
	return db
}

// fixture is a node whose clients src and dst reach two databases.
type fixture struct {
	*pgclient.Conn
	t        testing.TB
	node     *nodes.Node
	src, dst *database
}

func start(t testing.TB) *fixture { return startOn(t, initiate(t, servers.MongoDB(t))) }

func startOn(t testing.TB, hosts string) *fixture {
	program(t)
	f := &fixture{t: t, src: connect(t, hosts, ""), dst: connect(t, hosts, "_copy"), node: nodes.Start(t, nodes.Options{})}
	f.Conn = pgclient.CreateDatabase(t, f.node, "shop")
	f.Run("CREATE CLIENT src TYPE PLUGIN 'mongodb' CONFIG {'addr' = '" + f.src.addr + "'}")
	f.Run("CREATE CLIENT dst TYPE PLUGIN 'mongodb' CONFIG {'addr' = '" + f.dst.addr + "'}")
	return f
}

// restart starts the node again after it was stopped or killed.
func (f *fixture) restart() {
	f.node = f.node.Restart()
	f.Conn = pgclient.Connect(f.t, pgclient.URL(f.node, "shop"))
}

// command runs a command on the source. It is written in Extended JSON.
func (f *fixture) command(text string) {
	f.t.Helper()
	nodes.NoError(f.t, f.src.RunCommand(f.t.Context(), parse(text)).Err())
}

func (f *fixture) insert(collection string, documents ...string) {
	f.t.Helper()
	f.command(`{"insert":"` + collection + `","documents":[` + strings.Join(documents, ",") + `]}`)
}

// await waits until a function returns a text, and shows the last one otherwise.
func (f *fixture) await(what, want string, get func() string) {
	f.t.Helper()
	var got string
	defer func() {
		if got != want {
			f.t.Logf("%s\ngot  %.2000s\nwant %.2000s", what, got, want)
		}
	}()
	nodes.Eventually(f.t, what, func() bool {
		got = get()
		return got == want
	})
}

func (f *fixture) awaitQuery(sql, want string) {
	f.t.Helper()
	f.await(sql, want, func() string {
		got, err := f.Try(sql)
		if err != nil {
			return err.Error()
		}
		return got
	})
}

// awaitCopy waits until the copy of a collection equals it, with the types of its values.
func (f *fixture) awaitCopy(collection string) {
	f.t.Helper()
	f.await("the copy of "+collection, f.dump(f.src, collection), func() string { return f.dump(f.dst, collection) })
}

// dump returns the documents of a collection as lines of canonical Extended JSON, with sorted fields.
func (f *fixture) dump(db *database, collection string) string {
	ctx := f.t.Context()
	cursor, err := db.Collection(collection).Find(ctx, bson.D{}, options.Find().SetSort(bson.M{idField: 1}))
	var lines []string
	for err == nil && cursor.Next(ctx) {
		lines = append(lines, sortedFields(cursor.Current))
	}
	if err != nil {
		return err.Error()
	}
	return strings.Join(lines, "\n")
}

func sortedFields(document bson.Raw) string {
	var fields []string
	for _, element := range nodes.Must(document.Elements()) {
		fields = append(fields, element.String())
	}
	slices.Sort(fields)
	return strings.Join(fields, " ")
}
