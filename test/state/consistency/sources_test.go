// SPDX-License-Identifier: Apache-2.0

package consistency

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// window is the PARALLEL MAX of the sources that set one.
const window = 100

const columns = "id BIGINT NOT NULL, office BIGINT, payer BIGINT, payee BIGINT, amount BIGINT"

// laggingSink delays acknowledgements, so that each fault redelivers rows that the views have applied.
const laggingSink = "CREATE EMITTER lagging FROM transfers TO FILE 'lag' ENCODE JSON FLUSH EACH 500ms MAX BATCH SIZE 1MiB;"

// source is where the table transfers comes from.
type source struct {
	definitions string
	write       func([]transfer) error
	// partitioned means that the offices have no order among each other, and transactional that the
	// transfers of one write must appear together.
	partitioned, transactional bool
	// parallel means that the table can have several subtasks.
	parallel bool
}

type sourceKind func(t *testing.T, root string) *source

func (t transfer) json() string { return string(nodes.Must(json.Marshal(t))) }

// files writes to one file, or to one for each office.
func files(count int) sourceKind {
	return func(t *testing.T, root string) *source {
		path := "in0"
		if count > 1 {
			path = "in*"
		}
		return &source{
			definitions: "CREATE TABLE transfers (" + columns + ") FROM FILE '" + path + "' FOLLOW DECODE JSON;" + laggingSink,
			partitioned: count > 1, parallel: count > 1,
			write: func(transfers []transfer) error {
				for _, one := range transfers {
					nodes.AppendFile(t, filepath.Join(root, fmt.Sprint("in", one.Office%count)), one.json()+"\n")
				}
				return nil
			},
		}
	}
}

var names atomic.Int64

func uniqueName() string { return fmt.Sprint("bank", names.Add(1)) }

// kafka writes each office to its own partition.
func kafka(t *testing.T, _ string) *source {
	broker, topic := servers.Kafka(t).Addr, uniqueName()
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(topic), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	nodes.NoError(t, err)
	t.Cleanup(producer.Close)
	_, err = kadm.NewClient(producer).CreateTopic(t.Context(), offices, 1, nil, topic)
	nodes.NoError(t, err)
	return &source{
		definitions: fmt.Sprintf(`
			CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = '%s', 'auto.offset.reset' = 'earliest'};
			CREATE TABLE transfers (%s) FROM KAFKA k TOPIC '%s' OFFSET BY DOMAIN DECODE JSON;`,
			broker, columns, topic) + laggingSink,
		partitioned: true, parallel: true,
		write: func(transfers []transfer) error {
			var records []*kgo.Record
			for _, one := range transfers {
				records = append(records, &kgo.Record{Partition: int32(one.Office), Value: []byte(one.json())})
			}
			return producer.ProduceSync(context.Background(), records...).FirstErr()
		},
	}
}

// consumerGroup is kafka with two instances that leave their offsets to the broker.
func consumerGroup(t *testing.T, root string) *source {
	s := kafka(t, root)
	s.definitions = strings.Replace(s.definitions, "BY DOMAIN", "BY CONSUMER GROUP '"+uniqueName()+"' INSTANCES 2", 1)
	s.definitions = strings.Replace(s.definitions, "CONFIG {", "CONFIG {'session.timeout.ms' = '6000', ", 1)
	return s
}

// redis writes to a stream, whose records have no numbers.
func redis(t *testing.T, _ string) *source {
	address, key := servers.Redis(t).Addr, uniqueName()
	conn := nodes.Must(net.Dial("tcp", address))
	t.Cleanup(func() { _ = conn.Close() })
	fmt.Fprintf(conn, "CLIENT REPLY OFF\r\nXGROUP CREATE %s bank 0 MKSTREAM\r\n", key)
	return &source{
		definitions: fmt.Sprintf(`CREATE CLIENT r TYPE REDIS CONFIG {'addr' = 'redis://%s'};
			CREATE TABLE transfers (%s) FROM REDIS STREAM r KEY '%s' GROUP 'bank' DECODE JSON;`, address, columns, key),
		write: func(transfers []transfer) (err error) {
			for _, one := range transfers {
				_, err = fmt.Fprintf(conn, "XADD %s * payload '%s'\r\n", key, one.json())
			}
			return err
		},
	}
}

// database is a schema, a publication and a slot with the same name.
type database struct {
	*servers.Server
	conn *pgconn.PgConn
	name string
}

func newDatabase(t *testing.T) *database {
	db := &database{Server: servers.Postgres(t), name: uniqueName()}
	db.conn = nodes.Must(pgconn.Connect(t.Context(), db.URL))
	t.Cleanup(func() { _ = db.conn.Close(context.Background()) })
	nodes.NoError(t, db.exec(fmt.Sprintf(`CREATE SCHEMA %[1]s; SET search_path = %[1]s;
		CREATE TABLE transfers (%s, PRIMARY KEY (id));
		CREATE TABLE payments (id bigint PRIMARY KEY);
		CREATE PUBLICATION %[1]s FOR TABLE transfers, payments`, db.name, columns)))
	return db
}

// exec runs statements as one transaction.
func (db *database) exec(sql string) error { return db.conn.Exec(context.Background(), sql).Close() }

// client defines the client pg, which reaches the server at an address.
func (db *database) client(address string) string {
	return "CREATE CLIENT pg TYPE POSTGRES CONFIG {'addr' = '" + strings.Replace(db.URL, db.Addr, address, 1) + "'};"
}

func (db *database) table(name, columns string) string {
	return fmt.Sprintf(`CREATE TABLE %[1]s (%s, PRIMARY KEY (id))
		FROM POSTGRES pg SLOT '%[3]s' PUBLICATION '%[3]s' SNAPSHOT TABLE '%[3]s.%[1]s' MODE ACK PARALLEL MAX %[4]d;`,
		name, columns, db.name, window)
}

// postgres pays each transfer in its own transaction, so the view unpaid must never have a row.
func postgres(t *testing.T, _ string) *source {
	db := newDatabase(t)
	return &source{
		definitions: db.client(db.Addr) + db.table("transfers", columns) + db.table("payments", "id BIGINT") + `
			CREATE VIEW unpaid AS SELECT t.id, t.amount AS balance
			  FROM transfers t LEFT JOIN payments p ON p.id = t.id WHERE p.id IS NULL;
			CREATE EMITTER unpaid_out FROM unpaid TO FILE 'unpaid' ENCODE JSON;`,
		transactional: true,
		write: func(transfers []transfer) error {
			return db.exec(fmt.Sprintf(`INSERT INTO transfers SELECT * FROM json_populate_recordset(NULL::transfers, '%s');
				INSERT INTO payments SELECT id FROM transfers WHERE id >= %d`,
				nodes.Must(json.Marshal(transfers)), transfers[0].ID))
		},
	}
}
