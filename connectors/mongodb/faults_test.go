// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// workload changes the collections a and b at random. Their keys are numbers and texts, which sort apart.
type workload struct {
	*fixture
	random *rand.Rand
	keys   int
}

var workloadCollections = []string{"a", "b"}

func keyOf(n int) any {
	if n%2 == 0 {
		return n
	}
	return fmt.Sprint("k", n)
}

func startWorkload(f *fixture, keys int) *workload {
	w := &workload{f, rand.New(rand.NewPCG(soak.Seed(1), 0)), keys}
	documents := make([]bson.D, keys)
	for n := range documents {
		documents[n] = bson.D{{Key: idField, Value: keyOf(n)}, {Key: "v", Value: n}}
	}
	nodes.Must(f.src.Collection("a").InsertMany(f.t.Context(), documents))
	nodes.Must(f.src.Collection("b").InsertMany(f.t.Context(), documents[:100]))
	f.Run("CREATE MIRROR m FROM PLUGIN src TO PLUGIN dst")
	return w
}

func (w *workload) change() {
	for _, name := range workloadCollections {
		var writes []mongo.WriteModel
		for range 200 {
			key := bson.M{idField: keyOf(w.random.IntN(1 + w.random.IntN(w.keys)))}
			if w.random.IntN(4) == 0 {
				writes = append(writes, mongo.NewDeleteOneModel().SetFilter(key))
			} else {
				update := bson.M{"$set": bson.M{"v": w.random.IntN(1000)}}
				writes = append(writes, mongo.NewUpdateOneModel().SetFilter(key).SetUpdate(update).SetUpsert(true))
			}
		}
		nodes.Eventually(w.t, "the source takes the changes", func() bool {
			_, err := w.src.Collection(name).BulkWrite(w.t.Context(), writes)
			return err == nil
		})
	}
}

// summary returns the count of a collection, and a sum that depends on which key has which value.
func (w *workload) summary(db *database, name string) string {
	cursor, err := db.Collection(name).Find(w.t.Context(), bson.D{})
	count, sum := 0, 0
	for err == nil && cursor.Next(w.t.Context()) {
		id := cursor.Current.Lookup(idField)
		key, isText := id.StringValueOK()
		if !isText {
			key = fmt.Sprint(id.AsInt64())
		}
		count++
		sum += int(key[len(key)-1]) * int(cursor.Current.Lookup("v").AsInt64())
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(count, " ", sum)
}

func (w *workload) awaitEqual() {
	w.t.Helper()
	for _, name := range workloadCollections {
		want := w.summary(w.src, name)
		w.awaitQuery("SELECT count(*) || ' ' || sum(ascii(right(_id, 1)) * v) FROM m_"+name, want)
		w.await("the copy of "+name, want, func() string { return w.summary(w.dst, name) })
	}
}

// In the soak, the first kills hit a snapshot of several pages.
func TestKills(t *testing.T) {
	w := startWorkload(start(t), soak.Count(1000, 3*pageDocuments))
	connector := filepath.Join(filepath.Dir(nodes.Built().Daemon), "connectors", "mongodb")
	for round := range soak.Count(2, 12) {
		w.change()
		if round%2 == 0 {
			nodes.Eventually(t, "the connector runs", func() bool { return len(w.node.ChildrenRunning(connector)) > 0 })
			nodes.SignalAll(w.node.ChildrenRunning(connector), syscall.SIGKILL)
		} else {
			w.node.Kill()
			w.change()
			w.restart()
		}
	}
	w.change()
	w.awaitEqual()
}

func TestFailover(t *testing.T) {
	soak.Only(t, "needs three servers and two elections")
	first := servers.MongoDB(t)
	members := []*servers.Server{first.Another(t), first.Another(t), first.Another(t)}
	w := startWorkload(startOn(t, initiate(t, members...)), 1000)
	for range 2 {
		w.change()
		var hello struct{ Primary string }
		nodes.NoError(t, w.src.RunCommand(t.Context(), bson.M{"hello": 1}).Decode(&hello))
		for _, member := range members {
			if member.Addr == hello.Primary {
				member.Kill(t)
				w.change()
				w.awaitEqual()
				member.Start(t)
			}
		}
	}
	w.change()
	w.awaitEqual()
}

func TestFrozenServer(t *testing.T) {
	soak.Only(t, "waits for the timeouts of the driver")
	server := servers.MongoDB(t)
	f := startOn(t, initiate(t, server))
	f.insert("t", `{"_id":1}`)
	f.Run("CREATE CLIENT plain TYPE PLUGIN 'mongodb' CONFIG {'addr' = 'mongodb://" + server.Addr + "/" + f.src.Name() + "'}")
	f.Run("CREATE MIRROR m FROM PLUGIN plain")
	f.Expect("SELECT count(*) FROM m_t", "1")
	resume := server.Freeze(t)
	nodes.Eventually(t, "queries get a note", func() bool {
		done := nodes.Nervix(t, f.node, t.TempDir(), "--domain", "shop", "-c", "SELECT * FROM m_t")
		return strings.Contains(done.Stdout+done.Stderr, "out of date")
	})
	resume()
	f.insert("t", `{"_id":2}`)
	f.awaitQuery("SELECT count(*) FROM m_t", "2")
}
